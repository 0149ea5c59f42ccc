# The members of a new cluster. This number does not change a running cluster: new members
# refuse with status 42 until they are added (see etcdinit.ifRunning).
members: 3

# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

# Names of the objects; by default the release's name, with "etcd" in it.
fullnameOverride: ""

# Distinguishes this cluster from others, also from an earlier one with the same names.
# Default: the members' domain, which has release and namespace.
initialClusterToken: ""

# More keys of etcd's own configuration, but not names, member lists and listen URLs.
config:
  auto-compaction-mode: periodic
  auto-compaction-retention: 1h
  quota-backend-bytes: 2147483648

image:
  # A mirror: replaces the registry in repository.
  registry: ""
  repository: gcr.io/etcd-development/etcd
  tag: v3.6.16
  # sha256:…: pins the image; the tag is then only a label.
  digest: ""
  pullPolicy: IfNotPresent
  # Path of etcd in the image.
  command: /usr/local/bin/etcd

etcdinit:
  image:
    registry: ""
    repository: ghcr.io/etcdinit/etcdinit
    tag: v1.0.0
    digest: ""
    pullPolicy: IfNotPresent
  # One container per member: etcdinit becomes etcd. Saves about a second compared with an init
  # container. Needs an image (above) with both programs.
  exec: false
  # Path of etcdinit in that image.
  command: /usr/local/bin/etcdinit
  # How long a member waits for the others; 0 = no limit. With exec, it restarts each hour.
  timeout: "0"
  # What a member with an empty volume does if its cluster already runs: refuse, join or replace.
  # With join and replace, a sidecar makes the new member a voter when it has all data; it needs
  # Kubernetes 1.29. With exec, no sidecar is needed.
  ifRunning: ""
  # With replace: how long a volume must be seen as lost.
  replaceAfter: ""
  # Of etcd in image, such as 3.6: a member whose etcd cannot read the cluster's data does not join.
  # By default it comes from image.tag. Set it if the tag is no version, or with image.digest.
  etcdVersion: ""
  # A snapshot with which a new cluster starts: an http(s) URL, or a path on one of extraVolumes.
  restoreSnapshot: ""
  # More variables for etcdinit, such as {name: ETCDINIT_LOG_LEVEL, value: debug}.
  env: []
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 128Mi}

imagePullSecrets: []

tls:
  # TLS between members and for clients. Needs one of the two below.
  enabled: false
  # A Secret with ca.crt, tls.crt and tls.key.
  existingSecret: ""
  # A cert-manager Certificate with the right names, from this issuer ({name: …, kind: …}).
  issuerRef: {}

# IPv6 or IPv4 for Services with one family; default: the cluster's setting.
ipFamily: ""

# Members use the addresses of their nodes, one member per node.
hostNetwork: false

persistence:
  size: 8Gi
  # By default the cluster's default class; "-" means no class.
  storageClass: ""
  accessModes: [ReadWriteOnce]
  # What happens to the volumes: Retain or Delete.
  whenDeleted: Retain
  whenScaled: Retain

resources:
  requests: {cpu: 100m, memory: 256Mi}
  # The database is mapped into memory: keep this above quota-backend-bytes.
  limits: {memory: 3Gi}

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

# The user and group of all processes and the group of the volumes. On OpenShift, set runAsUser,
# runAsGroup and fsGroup to null: the platform chooses.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

terminationGracePeriodSeconds: 30
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Replaces the distribution over zones, which is only preferred.
topologySpreadConstraints: []
# Replaces the preferred anti-affinity between members.
affinity: {}
podAnnotations: {}
podLabels: {}
# More volumes of the pods, and their mount points in all containers.
extraVolumes: []
extraVolumeMounts: []

networkPolicy:
  # Allows traffic between peers, from clients to the client port, and to DNS. Needs a network that
  # enforces policies. It allows nothing else: a URL in etcdinit.restoreSnapshot needs another policy for
  # egress to that server.
  enabled: false
  # Who may connect to the client port and to the metrics port: lists of NetworkPolicyPeer; empty: everybody.
  clients: []
  metrics: []

podMonitor:
  # For the Prometheus operator, on the port metrics.
  enabled: false
  labels: {}
  interval: 30s
