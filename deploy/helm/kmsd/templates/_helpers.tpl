{{- define "kmsd.name" -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-kmsd" .Release.Name) (contains "kmsd" .Release.Name)) -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$" $name) -}}
{{- fail (printf "%s cannot name a StatefulSet and a Service: set fullnameOverride to a DNS label of at most 52 characters" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "kmsd.selector" -}}
app.kubernetes.io/name: kmsd
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "kmsd.labels" -}}
{{ include "kmsd.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "kmsd.metadata" -}}
name: {{ include "kmsd.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "kmsd.labels" . | nindent 2 }}
{{- end -}}

{{/* The Secret with the seal's key, or nothing if another KMS is the seal. */}}
{{- define "kmsd.sealSecret" -}}
{{- if not .Values.seal.kmsKey -}}
{{- .Values.seal.existingSecret | default (printf "%s-seal" (include "kmsd.name" .)) -}}
{{- end -}}
{{- end -}}

{{- define "kmsd.createsSeal" -}}
{{- if not (or .Values.seal.kmsKey .Values.seal.existingSecret) -}}true{{- end -}}
{{- end -}}
