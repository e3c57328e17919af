# docs/operate/kubernetes.md explains how to install, scale, back up and repair.

image:
  # `make image` or `docker build` makes the image. Push it to your registry, and name it here.
  repository: quorate
  # Default: the version of the chart.
  tag: ""
  # sha256:..., which replaces the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Number of pods. A change restarts none of the others.
replicas: 3
# Number of pods that found the cluster and always vote: 1, 3, 5 or 7. It cannot be changed later.
initialMembers: 3
# Role of the pods beyond those: follower (votes while it runs; 7 pods at most) or observer.
joinAs: follower

# Your own module, with which a new cluster starts instead of the one inside the program:
# docs/extend/own-cluster.md. Only the founding reads the file, so a change swaps nothing.
module:
  # A ConfigMap whose entry `key` is the component file, of at most 1 MiB.
  existingConfigMap: ""
  key: module.wasm
  # Or the path of the file in the image, or in one of extraVolumes.
  path: ""

# The names of the pods are registered in the cluster, so these two cannot be changed later.
fullnameOverride: ""
clusterDomain: cluster.local

# Without existingSecret, the chart generates these two secrets once and keeps them. That needs
# `helm install`: with `helm template`, and so with Argo CD, you must name Secrets of your own.
rootPassword:
  # The first password of root. Later, only SET PASSWORD changes it.
  existingSecret: ""
  key: password
clusterSecret:
  # Admits frontends and encrypts their connections. At least 32 random characters.
  existingSecret: ""
  key: cluster.secret

# Clients must come from these networks, and log in. The default has all private networks.
trustedNetworks: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 100.64.0.0/10, "fc00::/7"]
# Names by which HTTP clients call the cluster besides those of its Service and the two URLs below.
httpHosts: []

# Networks of the proxies whose X-Forwarded-For counts, such as the pods of the Ingress controller.
trustedProxies: []
# The addresses that clients use through a proxy, such as https://lake.example.com/catalog.
# The first one leads to the HTTP port of any module.
publicCatalogUrl: ""
publicConsoleUrl: ""
# Leads each of these two addresses that is set to its port. Needs trustedProxies.
ingress:
  enabled: false
  className: ""
  annotations: {}
  # A Secret with the certificate for addresses with https. Empty: that of the controller.
  tlsSecret: ""

# The frontends' own keys and endpoints of object stores. A change needs no restart.
storageKeys:
  # Such as {AWS_REGION: eu-central-1, AWS_ACCESS_KEY_ID: ..., AWS_SECRET_ACCESS_KEY: ...}
  values: {}
  # Or a Secret whose entry `key` has lines NAME=value, and [store URL] for each further store.
  existingSecret: ""
  key: storage.keys
  # Allows keys from the metadata service of the cloud, which workload identity on GKE needs.
  fromMetadata: false

# Keys that engines get with tables: docs/use/storage.md. A change needs no restart.
engineKeys:
  # The text of the file.
  text: ""
  # Or a Secret whose entry `key` has that text.
  existingSecret: ""
  key: engine.keys

# The services that modules and webhooks call: docs/reference/settings.md. A change needs no
# restart. `webhooks` is another name of this value, whose default `key` is webhooks.conf.
receivers:
  # The text of the file.
  text: ""
  # Or a Secret whose entry `key` has that text.
  existingSecret: ""
  key: receivers.conf

# Permits clients without TLS, and a root without a password.
insecure: false

# TLS for clients. By default the chart generates a CA once, with which each pod issues and renews
# its own certificate.
tls:
  # A Secret with ca.crt and ca.key, instead of the generated one. `helm template` needs this one or
  # the next.
  caSecret: ""
  # A Secret with tls.crt and tls.key, as cert-manager writes it. A renewal needs no restart.
  existingSecret: ""
  # Its entry with the CA, for commands in the pods and for Prometheus. Empty for a public CA.
  caKey: ca.crt
  # With existingSecret: refuses clients without TLS also with `insecure`, except at the port of
  # probes and metrics.
  require: true
  # A Secret with ca.crt. A certificate of that CA logs in as the user that it names, also as root.
  clientCASecret: ""

backups:
  # Such as s3://bucket/backups. Empty: no backups. ADMIN SET FRONTEND CONFIG overrides all three.
  location: ""
  intervalSeconds: 3600
  keep: 48

# More keys of fe.conf, such as {sys_log_level: debug}. Clusters with IPv6 need bind_address: "::".
config: {}

# Time for which a stopping pod is not ready and still serves, so that clients move to the others.
# At most 60.
stopDelaySeconds: 5

# Runs no frontends. The pods only wait with their volumes, for commands such as `quorate recover`.
repair: false

persistence:
  # Kubernetes lets neither be changed here later. To grow the volumes, edit their claims.
  size: 10Gi
  storageClass: ""

# The defaults follow the limit of memory. A limit of processor time would delay heartbeats.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 2Gi}

service:
  type: ClusterIP
  annotations: {}
  loadBalancerSourceRanges: []

# Opens the port between frontends only for the pods of this release.
networkPolicy:
  enabled: true
  # Peers that may reach the other ports, such as [{podSelector: {}}]. Empty: all.
  clients: []

metrics:
  # Lets everybody who reaches a pod read /metrics without a login.
  public: false
  # These two need the Prometheus Operator.
  serviceMonitor:
    enabled: false
    # A Secret whose entry `token` has the answer to CREATE TOKEN. Not needed with `public`.
    tokenSecret: ""
    interval: 15s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}

serviceAccount:
  # Default: one that the chart creates.
  existing: ""
  # Such as the role for web identity.
  annotations: {}

# required: pods wait until each has a node of its own. preferred: they share nodes if they must.
spreadOverNodes: preferred
# Replace the chart's rules for nodes and zones.
affinity: {}
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}

# On OpenShift, set the three numbers to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
