{{/* The setting backup.dir, unless extraEnv overrides it. It is empty for "none". */}}
{{- define "kmsd.backupDir" -}}
{{- if .Values.backup.existingClaim -}}
/var/backups/kmsd
{{- else if ne .Values.backup.url "none" -}}
{{- .Values.backup.url | default "" -}}
{{- end -}}
{{- end -}}

{{/* Fails unless the values name a place for backups, or "none". Helm then changes nothing. */}}
{{- define "kmsd.checkBackups" -}}
{{- $backup := .Values.backup -}}
{{- if and $backup.url $backup.existingClaim -}}
{{- fail "set only one of backup.url and backup.existingClaim. To clear backup.url, add --set backup.url=" -}}
{{- end -}}
{{- if eq $backup.existingClaim "none" -}}
{{- fail "backup.existingClaim must name a volume claim. To run without automatic backups, clear it and set backup.url=none" -}}
{{- end -}}
{{- range .Values.extraEnv -}}
{{- if eq .name "KMSD_BACKUP_DIR" -}}
{{- if or (eq (toString .value) "none") (not (or .value .valueFrom)) -}}
{{- fail "KMSD_BACKUP_DIR in extraEnv must name a directory or a bucket. To run without automatic backups, remove it and set backup.url=none" -}}
{{- end -}}
{{- if eq $backup.url "none" -}}
{{- fail "backup.url is none, but extraEnv has KMSD_BACKUP_DIR. Remove that variable, or add --set backup.url=" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if not (or $backup.url $backup.existingClaim (include "kmsd.envMaySetBackupDir" .)) -}}
{{- fail `the cluster would have no automatic backups. Add one of:
  --set backup.url=s3://BUCKET/PREFIX   a bucket, with its credentials in envFrom
  --set backup.existingClaim=CLAIM      a volume claim that all pods can mount
  --set backup.url=none                 no automatic backups` -}}
{{- end -}}
{{- end -}}

{{/*
Not empty if the operator's own variables set backup.dir, or may do so where Helm cannot see it: in a
configuration file, or in a source of envFrom that lookup does not find, as under "helm template".
*/}}
{{- define "kmsd.envMaySetBackupDir" -}}
{{- $variables := list "KMSD_BACKUP_DIR" "KMSD_CONFIG" -}}
{{- range .Values.extraEnv }}{{ if has .name $variables }}true{{ end }}{{ end -}}
{{- range .Values.envFrom -}}
{{- $prefix := .prefix | default "" -}}
{{- $kind := ternary "ConfigMap" "Secret" (empty .secretRef) -}}
{{- $source := lookup "v1" $kind $.Release.Namespace (or .secretRef .configMapRef).name -}}
{{- if not $source }}true{{ end -}}
{{- range $key, $_ := $source.data }}{{ if has (print $prefix $key) $variables }}true{{ end }}{{ end -}}
{{- end -}}
{{- end -}}
