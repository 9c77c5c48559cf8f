# Three nodes and HAProxy on one host, for evaluation. This cluster survives the loss of a node
# but not of the host. In production, run each node on its own host.
#
#     docker compose up --detach --wait
#
# See "Three nodes with Docker Compose" in docs/operate/containers.md.

x-environment: &environment
  KMSD_API_NAME: kms.example.com
  KMSD_API_PROXY_PROTOCOL: 172.30.80.10/32
  # The host's disk holds three audit logs and six copies, each up to this size.
  KMSD_AUDIT_KEEP: 400d,2GiB
  # All volumes share one disk here. In production, keep the seal key on a separate medium.
  KMSD_SEAL_ON_SAME_DISK: "true"
  # Backups share that disk too, so "kmsd status" warns. In production, use s3://BUCKET/PREFIX.
  KMSD_BACKUP_DIR: /var/backups/kmsd

x-node: &node
  build: ../..
  depends_on: &after-bootstrap
    bootstrap: {condition: service_completed_successfully}
  restart: unless-stopped
  stop_grace_period: 60s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    core: 0
    nofile: 65536

services:
  # Creates the cluster at the first start, and does nothing later.
  bootstrap:
    build: {context: ../.., target: compose-bootstrap}
    network_mode: none
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      <<: *environment
      ACCOUNT: ${KMSD_ACCOUNT:-123456789012}
    volumes:
      - handover:/handover
      - ca:/ca
      - kms1-data:/kms1/data
      - kms1-seal:/kms1/seal
      - kms2-data:/kms2/data
      - kms2-seal:/kms2/seal
      - kms3-data:/kms3/data
      - kms3-seal:/kms3/seal

  kms1:
    <<: *node
    environment:
      <<: *environment
      KMSD_NAME: kms1
      KMSD_CLUSTER_ADVERTISE: kms1.example.com:9500
    volumes: ["kms1-data:/var/lib/kmsd", "kms1-seal:/media/kmsd-seal", "backups:/var/backups/kmsd"]
    networks:
      cluster:
        ipv4_address: 172.30.80.11
        aliases: [kms1.example.com]

  kms2:
    <<: *node
    environment:
      <<: *environment
      KMSD_NAME: kms2
      KMSD_CLUSTER_ADVERTISE: kms2.example.com:9500
    volumes: ["kms2-data:/var/lib/kmsd", "kms2-seal:/media/kmsd-seal", "backups:/var/backups/kmsd"]
    networks:
      cluster:
        ipv4_address: 172.30.80.12
        aliases: [kms2.example.com]

  kms3:
    <<: *node
    environment:
      <<: *environment
      KMSD_NAME: kms3
      KMSD_CLUSTER_ADVERTISE: kms3.example.com:9500
    volumes: ["kms3-data:/var/lib/kmsd", "kms3-seal:/media/kmsd-seal", "backups:/var/backups/kmsd"]
    networks:
      cluster:
        ipv4_address: 172.30.80.13
        aliases: [kms3.example.com]

  haproxy:
    image: haproxy:2.6
    depends_on: *after-bootstrap
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    command: ["haproxy", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]
    volumes:
      - ../haproxy/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
      - ca:/etc/haproxy:ro,nocopy
    # These entries also resolve the names of nodes that are not running.
    extra_hosts:
      - "kms1.example.com:172.30.80.11"
      - "kms2.example.com:172.30.80.12"
      - "kms3.example.com:172.30.80.13"
    ports: ["443:443"]
    networks:
      cluster:
        ipv4_address: 172.30.80.10

networks:
  cluster:
    ipam:
      config: [{subnet: 172.30.80.0/24}]

volumes:
  backups:
  ca:
  handover:
  kms1-data:
  kms1-seal:
  kms2-data:
  kms2-seal:
  kms3-data:
  kms3-seal:
