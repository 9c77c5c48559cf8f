# docs/operate/kubernetes.md describes the installation. Never put a secret in these values: Helm
# stores them in the release.

# The public key of the recovery identity, which "kmsd kubernetes identity" prints. A new cluster
# encrypts its backups and its root credential to it. Changing it later has no effect.
recoveryRecipient: ""
# The 12-digit ID of a new cluster's operator account, in quotes if it begins with 0. Default: random.
account: ""
# Create a cluster if none has ever existed under this name in the namespace. With false, the pods
# only join a cluster or wait for a restore.
bootstrap: true

# 3 or 5.
replicas: 3
# Pods that serve clients but never vote, in addition to 3 replicas: 0, 1 or 2. They are for a second site.
nonVoters: 0
# The site of each pod, in the order of their numbers, such as [east, east, east, west]. It does not place them.
sites: []
# Keep the cluster version during an upgrade, so that you can still roll back.
holdVersion: false

image:
  repository: kmsd
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Set at most one of these. By default, the first pod creates the Secret NAME-seal, once.
seal:
  # Your own Secret, whose item seal.key has 32 random bytes.
  existingSecret: ""
  # A key in AWS KMS or in another kmsd cluster, as in the setting "seal: awskms:KEY".
  kmsKey: ""

# Where automatic backups go. Set exactly one of these.
backup:
  # s3://BUCKET/PREFIX, or "none" to run without automatic backups.
  url: ""
  # A PersistentVolumeClaim that all pods can mount (ReadWriteMany).
  existingClaim: ""

# Kubernetes does not allow these to change after the installation.
persistence:
  # Four times the size in audit.keep (seven times with five pods), plus 20 GiB.
  size: 30Gi
  # Default: the cluster's default class.
  storageClass: ""

audit:
  # 2GiB holds 400 days at 40 requests per minute, or three days at 100 per second.
  keep: [400d, 2GiB]

tls:
  # A Secret of type kubernetes.io/tls for the API. Default: certificates from kmsd's API CA.
  existingSecret: ""
  # More names for the certificates from the API and KMIP CAs. The Service's names are always included.
  names: []

service:
  type: ClusterIP
  # For NodePort and LoadBalancer. Local keeps the client's address for aws:SourceIp and the audit log.
  externalTrafficPolicy: Cluster
  port: 443
  # Other listeners that extraEnv turns on, such as {name: kmip, port: 5696}. The network policy
  # treats them like the API.
  extraPorts: []
  annotations: {}

serviceAccount:
  # For example, the role with which the pods reach a bucket or AWS KMS.
  annotations: {}

networkPolicy:
  enabled: true
  # Who may reach the API and the metrics, as NetworkPolicy peers. An empty list allows everyone.
  apiFrom: []
  metricsFrom: []

serviceMonitor:
  # Requires the Prometheus Operator.
  enabled: false
  interval: 30s
  labels: {}

# "required" gives each pod its own topologyKey value. "preferred" lets pods share one, so that a
# single failure can lose the quorum: use it only for trials.
antiAffinity: required
topologyKey: kubernetes.io/hostname
nodeAffinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# There is no CPU limit, because a throttled node misses heartbeats.
resources:
  requests:
    cpu: 250m
    memory: 1Gi
  limits:
    memory: 4Gi

# On OpenShift, set the three IDs to null.
podSecurityContext:
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532

clusterDomain: cluster.local
# The name of the StatefulSet and the Service. Default: the release's name, followed by "-kmsd"
# unless it contains "kmsd".
fullnameOverride: ""

# Other node settings (KMSD_…) and the AWS SDK's variables, in the format of a container's fields.
extraEnv: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []
