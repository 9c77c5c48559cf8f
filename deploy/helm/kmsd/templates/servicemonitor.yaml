{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "kmsd.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (include "kmsd.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  # The alert rules expect job="kmsd".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "kmsd.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
{{- end }}
