# docs/kubernetes.md explains these values.

# Replaces the release name, RELEASE below, in all objects' names. Never change it after the
# installation: the servers would start on new, empty volumes.
fullnameOverride: ""

# 1, 3, 5 or 7. The servers change the membership to match.
replicas: 3
# Stop all servers but keep their data and the membership, for a restore.
stopped: false
# Let servers without data form a new cluster. They do so once per installation, and wait for a
# restore if all volumes are lost later. With false, they also wait after a reinstallation.
bootstrap: true
# How long a surplus server may wait for its removal. Keep it well below the nodes' grace period.
terminationGracePeriodSeconds: 14400

image:
  repository: coxswain
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: [] # Secret names

# Serve etcd's API on port 2379.
etcd: false

# Flags of coxswain serve without the dashes, such as {max-connections: 5000}.
settings: {}

# All data is held in memory. The servers reject writes well below the memory limit.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 2Gi}

storage:
  # Kubernetes does not allow changing these two after the installation.
  size: 10Gi
  className: ""
  # The data directory on each volume, which is mounted at /data.
  dataDir: /data/coxswain

# The Service RELEASE-client, which selects the ready servers.
service:
  type: ClusterIP
  # PreferClose sends clients to a ready server in their own zone, which must then have the capacity
  # for all of them. "" spreads them over all servers. Ignored before Kubernetes 1.31.
  trafficDistribution: ""
  annotations: {}

tls:
  # A Secret with the files of coxswain tls init; by default RELEASE-tls.
  secretName: ""
  # Issue and renew all certificates with cert-manager instead.
  certManager:
    enabled: false
    # The issuer of server and client certificates, such as {kind: ClusterIssuer, name: internal}.
    # It must provide ca.crt. By default the chart creates a CA and the Issuer RELEASE-ca.
    issuerRef: {}
    clusterDomain: cluster.local
    # More names for the server certificate, such as a load balancer's.
    dnsNames: []

superUser:
  # A Secret whose key super-user contains NAME:PASSWORD.
  secretName: ""

backup:
  enabled: false
  every: 1h
  keep: 24 # per server
  # All servers mount one ReadWriteMany claim. By default the chart creates RELEASE-backups, which
  # helm uninstall keeps.
  existingClaim: ""
  size: 20Gi
  className: ""

# Each entry runs cox mirror in the Deployment RELEASE-mirror-KEY, with this cluster as the standby.
mirrors: {}
#  app:
#    enabled: true
#    path: /app
#    from: source.example.org:7181
#    secretName: source # with ca.crt, tls.crt and tls.key for the source; mounted at /source
#    extraArgs: [--from-path, /other]
#    extraEnv: [{name: COX_NAMESPACE, value: pay}]
#    resources: {}

# Only for helm template --show-only; see "Restore" in docs/kubernetes.md.
restore:
  # latest, a file name on the backup volume, or - for standard input.
  file: ""
  # For restore --zxid-above. Quote it in a file, or YAML rounds it.
  zxidAbove: ""
  # For --sequence-gap, which a backup or survivor with sequential nodes needs. It may be 0.
  sequenceGap: ""
  # For restore --revoke and --revive: lists of the rights that the restore pods' logs name, or [all].
  # New volumes need one of them.
  revoke: []
  revive: []
  # The number of the pod from which to recover after quorum loss.
  survivor: 0
  # For members recover --force.
  force: false

# The lists contain NetworkPolicyPeers. Only the servers may reach the Raft port.
networkPolicy:
  enabled: false
  # Who may reach the client ports; by default the release's namespace.
  clients:
    - podSelector: {}
  # More ports for clients, as NetworkPolicyPorts.
  extraPorts: []
  # Who may reach the admin port, such as Prometheus.
  admin: []

monitoring:
  # A PodMonitor and a PrometheusRule for the Prometheus Operator.
  podMonitor: false
  rules: false
  # The PodMonitor also scrapes the queues, as the user prometheus; see docs/metrics.md.
  queues: false
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard: false
  # Labels by which Prometheus selects these objects.
  labels: {}

# required runs each server on a separate node. preferred also fits a smaller test cluster.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
# For files that settings refer to, such as a JAAS file, and for variables such as OTEL_*.
extraVolumes: []
extraVolumeMounts: []
extraEnv: []
