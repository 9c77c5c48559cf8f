{{- $name := include "kmsd.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "kmsd.metadata" . | nindent 2 }}
spec:
  replicas: {{ add .Values.replicas .Values.nonVoters }}
  serviceName: {{ $name }}-peers
  # No pod is ready without a quorum, so none may wait for another to be ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      {{- include "kmsd.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "kmsd.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      # The variables that Kubernetes derives from a Service's name could override KMSD_ settings.
      enableServiceLinks: false
      # The node drains for 5 seconds, and then takes at most 30 to stop.
      terminationGracePeriodSeconds: 45
      securityContext:
        {{- $fixed := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
        {{- merge $fixed (.Values.podSecurityContext | default dict) | toYaml | nindent 8 }}
      affinity:
        podAntiAffinity:
          {{- $term := dict "topologyKey" .Values.topologyKey "labelSelector" (dict "matchLabels" (include "kmsd.selector" . | fromYaml)) }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
          {{- end }}
        {{- with .Values.nodeAffinity }}
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      {{- range $field := list "nodeSelector" "tolerations" "priorityClassName" "imagePullSecrets" }}
      {{- with get $.Values $field }}
      {{- dict $field . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      containers:
        - name: kmsd
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/kmsd, kubernetes, run]
          env:
            {{- include "kmsd.env" . | nindent 12 }}
          {{- with .Values.envFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: api, containerPort: 9400}
            - {name: cluster, containerPort: 9500}
            - {name: metrics, containerPort: 9600}
            - {name: health, containerPort: 9700}
          # Succeeds while the pod waits for its cluster, its seal or a quorum.
          livenessProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Succeeds while the node serves requests and votes, or serves stale reads while no pod leads.
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 2
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /var/lib/kmsd}
            - {name: seal, mountPath: /media/kmsd-seal}
            {{- $ownProfiles := false }}
            {{- range .Values.extraVolumeMounts }}{{ if eq (clean .mountPath) "/.aws" }}{{ $ownProfiles = true }}{{ end }}{{ end }}
            {{- if not $ownProfiles }}
            - {name: kmsd-login, mountPath: /.aws}
            {{- end }}
            - {name: join-token, mountPath: /var/run/secrets/kmsd, readOnly: true}
            {{- if .Values.tls.existingSecret }}
            - {name: tls, mountPath: /etc/kmsd/tls, readOnly: true}
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - {name: backups, mountPath: /var/backups/kmsd}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        # The pod copies the seal's key here. It never reaches the host's disk.
        - name: seal
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        # "kubectl exec … kmsd login" saves an operator's access key here, until the pod is deleted.
        - name: kmsd-login
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: join-token
          projected:
            sources:
              - serviceAccountToken: {audience: kmsd-join, expirationSeconds: 600, path: token}
        {{- with .Values.tls.existingSecret }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        annotations:
          argocd.argoproj.io/sync-options: Prune=false,Delete=false
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
