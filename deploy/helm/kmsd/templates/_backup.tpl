{{/* The setting backup.dir, unless extraEnv overrides it. It is empty for "none". */}}
{{- define "kmsd.backupDir" -}}
{{- if .Values.backup.existingClaim -}}
/var/backups/kmsd
{{- else if ne .Values.backup.url "none" -}}
{{- .Values.backup.url | default "" -}}
{{- end -}}
{{- end -}}

{{/*
Fails unless the values name a place for backups, or "none". Helm then changes nothing.
envFrom does not count, because Helm cannot always read its sources, and most have only credentials.
*/}}
{{- define "kmsd.checkBackups" -}}
{{- $backup := .Values.backup -}}
{{- if and $backup.url $backup.existingClaim -}}
{{- fail "set only one of backup.url and backup.existingClaim. To clear backup.url, add --set backup.url=" -}}
{{- end -}}
{{- if eq $backup.existingClaim "none" -}}
{{- fail "backup.existingClaim must name a volume claim. To run without automatic backups, clear it and set backup.url=none" -}}
{{- end -}}
{{- $inExtraEnv := false -}}
{{- range .Values.extraEnv -}}
{{- if eq .name "KMSD_BACKUP_DIR" -}}
{{- $inExtraEnv = true -}}
{{- if or (eq (toString .value) "none") (not (or .value .valueFrom)) -}}
{{- fail "KMSD_BACKUP_DIR in extraEnv must name a directory or a bucket. To run without automatic backups, remove it and set backup.url=none" -}}
{{- end -}}
{{- if eq $backup.url "none" -}}
{{- fail "backup.url is none, but extraEnv has KMSD_BACKUP_DIR. Remove that variable, or add --set backup.url=" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if not (or $backup.url $backup.existingClaim $inExtraEnv) -}}
{{- fail `the cluster would have no automatic backups. Add one of:
  --set backup.url=s3://BUCKET/PREFIX   a bucket, with its credentials in envFrom
  --set backup.existingClaim=CLAIM      a volume claim that all pods can mount
  --set backup.url=none                 no automatic backups` -}}
{{- end -}}
{{- end -}}
