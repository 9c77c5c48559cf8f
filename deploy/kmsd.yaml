# Example configuration for a kmsd node. "kmsd setup" writes one like it, or uses yours.
# Only cluster.advertise differs between nodes.
# docs/reference/configuration.md describes every setting, and "kmsd config check" prints the
# effective values.

data: /var/lib/kmsd

# "kmsd setup", "kmsd init" and "kmsd join" create this file. Keep it on a different medium than
# the data directory: anyone who has both can read every key.
seal: file:/media/kmsd-seal/seal.key

cluster:
  listen: :9500 # TCP and UDP, open to the other nodes only
  advertise: kms1.example.com:9500

api:
  listen: [":9400"]
  name: [kms.example.com] # the load balancer's DNS name
  # The load balancers that are trusted to report client addresses.
  proxy-protocol: [10.0.0.10/32]

# The leader writes a backup daily and within five minutes of each change. Backups on a local
# disk are lost with the host, and "kmsd status" warns about them. Mount a network file system
# here, or use a bucket: s3://BUCKET/PREFIX.
backup:
  dir: /var/backups/kmsd

# Prometheus scrapes http://127.0.0.1:9600/metrics.
metrics:
  listen: 127.0.0.1:9600

# Audit log retention. The size limit keeps the logs from filling the disks of all nodes at once.
# 20GiB holds 400 days at 8 requests per second and requires a 100 GiB volume. For other sizes,
# see docs/operate/install.md.
audit:
  keep: [400d, 20GiB]

# Must be longer than the load balancer takes to detect that /readyz is failing.
drain: 5s
