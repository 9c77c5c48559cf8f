{{- $name := include "kmsd.name" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "kmsd.metadata" . | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
# The pods create the cluster's ConfigMap and the seal's Secret themselves. Neither is part of the
# release, so no upgrade, rollback or uninstall touches them. RBAC cannot limit "create" by name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "kmsd.metadata" . | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $name }}-cluster, {{ $name }}-leader]
    verbs: [get, patch]
  {{- if include "kmsd.createsSeal" . }}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  {{- end }}
  {{- with include "kmsd.sealSecret" . }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ quote . }}]
    verbs: [get]
  {{- end }}
  - apiGroups: [""]
    resources: [pods]
    resourceNames:
      {{- range until 5 }}
      - {{ $name }}-{{ . }}
      {{- end }}
    verbs: [get]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "kmsd.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace | quote }}
