{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "kmsd.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kmsd.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 9500, protocol: TCP}
        - {port: 9500, protocol: UDP}
        - {port: 9700, protocol: TCP}
      from:
        - podSelector:
            matchLabels:
              {{- include "kmsd.selector" . | nindent 14 }}
    - ports:
        - {port: 9400, protocol: TCP}
        {{- range .Values.service.extraPorts }}
        - {port: {{ .port }}, protocol: TCP}
        {{- end }}
      {{- with .Values.networkPolicy.apiFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports:
        - {port: 9600, protocol: TCP}
      {{- with .Values.networkPolicy.metricsFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
