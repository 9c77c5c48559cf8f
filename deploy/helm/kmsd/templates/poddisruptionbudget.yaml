apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "kmsd.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kmsd.selector" . | nindent 6 }}
