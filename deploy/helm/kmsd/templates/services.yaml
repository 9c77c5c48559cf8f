apiVersion: v1
kind: Service
metadata:
  {{- include "kmsd.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  externalTrafficPolicy: {{ .Values.service.externalTrafficPolicy | default "Cluster" }}
  {{- end }}
  selector:
    {{- include "kmsd.selector" . | nindent 4 }}
  ports:
    - {name: https, port: {{ .Values.service.port }}, targetPort: api}
    {{- range .Values.service.extraPorts }}
    - {name: {{ quote .name }}, port: {{ .port }}}
    {{- end }}
---
# Gives each pod a DNS name that outlives its IP address. Pods need the names to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kmsd.name" . }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "kmsd.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "kmsd.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: 9500, targetPort: cluster}
    - {name: metrics, port: 9600, targetPort: metrics}
