{{/*
The node's settings. They are variables, so that "kubectl exec … kmsd status" finds them too. None
depends on the number of replicas: scaling must not restart the pods that hold the quorum.
TMPDIR is for the commands that read a kept copy of the state, because /tmp is read-only.
*/}}
{{- define "kmsd.env" -}}
{{- $name := include "kmsd.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- if and .Values.seal.existingSecret .Values.seal.kmsKey }}{{ fail "set only one of seal.existingSecret and seal.kmsKey" }}{{ end -}}
{{- if regexMatch ":[^/]*$" .Values.image.repository }}{{ fail "image.repository must not include a tag: set image.tag" }}{{ end -}}
{{- if and .Values.nonVoters (ne (int .Values.replicas) 3) }}{{ fail "nonVoters requires 3 replicas" }}{{ end -}}
{{- range .Values.sites -}}
{{- if and (eq (int $.Values.replicas) 5) (gt (len (uniq $.Values.sites)) 2) (lt (len (without $.Values.sites .)) (sub (len $.Values.sites) 2)) -}}
{{- fail "with three sites, none may have more than two of five voters" -}}
{{- end -}}
{{- end -}}
{{- $account := .Values.account | default "" -}}
{{- $env := dict
  "KMSD_DATA" "/var/lib/kmsd/node"
  "TMPDIR" "/var/lib/kmsd"
  "KMSD_CLUSTER_ADVERTISE" (printf "$(KMSD_NAME).%s-peers.%s.svc.%s:9500" $name $namespace .Values.clusterDomain)
  "KMSD_CLUSTER_HOLD_VERSION" .Values.holdVersion
  "KMSD_METRICS_LISTEN" ":9600"
  "KMSD_AUDIT_KEEP" (join "," .Values.audit.keep)
  "KMSD_POD_SERVICE_ACCOUNT" $name
  "KMSD_POD_TOKEN_FILE" "/var/run/secrets/kmsd/token"
  "KMSD_POD_ACCOUNT" (ternary $account (int64 $account) (kindIs "string" $account))
  "KMSD_POD_SITES" (join "," .Values.sites)
  "KMSD_POD_NON_VOTERS" (not (empty .Values.nonVoters))
  "KMSD_POD_SEAL_SECRET" (include "kmsd.sealSecret" .)
  "KMSD_POD_CREATE_SEAL" (include "kmsd.createsSeal" .)
  "KMSD_SEAL" (ternary "file:/media/kmsd-seal/seal.key" (printf "awskms:%s" .Values.seal.kmsKey) (empty .Values.seal.kmsKey))
  "KMSD_BACKUP_DIR" (include "kmsd.backupDir" .)
-}}
{{- if .Values.bootstrap -}}
{{- $hint := "set recoveryRecipient to the public key that \"kmsd kubernetes identity recovery.txt\" prints" -}}
{{- $_ := set $env "KMSD_POD_RECIPIENT" (required $hint .Values.recoveryRecipient) -}}
{{- end -}}
{{- $service := printf "%s.%s" $name $namespace -}}
{{- $own := list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) "localhost" -}}
{{- $names := concat $own .Values.tls.names | join "," -}}
{{- if .Values.tls.existingSecret -}}
{{- range .Values.extraEnv }}{{ if eq .name "KMSD_KMIP_LISTEN" }}{{ $_ := set $env "KMSD_KMIP_NAME" $names }}{{ end }}{{ end -}}
{{- if and .Values.tls.names (not (hasKey $env "KMSD_KMIP_NAME")) -}}
{{- fail "with tls.existingSecret, tls.names applies only to KMIP, and needs KMSD_KMIP_LISTEN in extraEnv" -}}
{{- end -}}
{{- $_ := set $env "KMSD_TLS_CERT" "/etc/kmsd/tls/tls.crt" -}}
{{- $_ := set $env "KMSD_TLS_KEY" "/etc/kmsd/tls/tls.key" -}}
{{- else -}}
{{- $_ := set $env "KMSD_API_NAME" $names -}}
{{- end -}}
{{- include "kmsd.checkBackups" . -}}
{{- range .Values.extraEnv }}{{ $_ := unset $env .name }}{{ end -}}
- name: KMSD_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
{{- range $key, $value := $env }}
{{- if $value }}
- name: {{ $key }}
  value: {{ $value | quote }}
{{- end }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}
