# The manual for this chart is docs/operate/helm.md.

# Name of the resources. Default: the release name, followed by -sluice unless it contains that word.
fullnameOverride: ''

# Build the image from cluster/Dockerfile and push it to your registry.
image:
  repository: sluice
  tag: ''
  digest: ''
  pullPolicy: ''
  pullSecrets: []

brokers:
  replicas: 3
  # Broker processes per pod (broker.processes). Raise `resources` by the same factor.
  processes: 1
  # Kubernetes does not allow changing these in an existing StatefulSet.
  persistence:
    # Volumes per pod, each of this size. The first also holds the metadata.
    count: 1
    size: 100Gi
    # Empty selects the default storage class.
    storageClass: ''
    annotations: {}
  resources:
    requests:
      cpu: '1'
      memory: 2Gi
    limits:
      memory: 4Gi
  # One pod per Kubernetes node: required, preferred or none.
  antiAffinity: required
  nodeSelector: {}
  nodeAffinity: {}
  tolerations: []

controllers:
  # Number of voters in the metadata quorum.
  replicas: 3
  # false: the first broker pods are also the controllers. true: controllers have separate pods. Fixed at installation.
  dedicated: false
  # The remaining values apply only to dedicated controllers.
  persistence:
    size: 10Gi
    storageClass: ''
    annotations: {}
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
    limits:
      memory: 2Gi
  antiAffinity: required
  nodeSelector: {}
  nodeAffinity: {}
  tolerations: []

# Settings of every node, such as `log.retention.ms: 86400000`. They are stored in a ConfigMap: use extraEnv for secrets.
config: {}

# Sets broker.rack from a label of the Kubernetes node, and spreads the pods over the label's values.
racks:
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

# TLS between the nodes, and the default for every client listener. For a running cluster, see securingRound.
tls:
  enabled: false
  # A Secret with the keys tls.crt, tls.key and ca.crt.
  secretName: ''
  # A ConfigMap with the trusted CAs, for a Secret without ca.crt.
  ca:
    configMapName: ''
    key: ca.crt

# Turns off SASL and ACLs, which gives every client that reaches a pod full access.
allowAnonymous: false

# ACLs, SASL/SCRAM between the nodes, and the default for every client listener. For a running cluster, see securingRound.
sasl:
  # A Secret with the keys username and password. Nodes authenticate to each other as this super user.
  # Default: the Secret NAME-admin, with a password that the first pod generates.
  secretName: ''
  # Additional super users, such as User:operator.
  superUsers: []

# The setting security.exceptions, such as [public-metrics] or [plaintext-credentials].
securityExceptions: []

# Turns on TLS and SASL in a running cluster without downtime: upgrade with 1, 2 and 3 in turn, and keep 3.
securingRound: 0

# Additional listeners for clients inside Kubernetes. Only name and port are required.
#   - name: apps
#     port: 7097
#     # Default: true if tls.enabled or secretName is set.
#     tls: true
#     # A Secret with the keys tls.crt and tls.key. Default: tls.secretName.
#     secretName: apps-tls
#     # sasl, certificate or none. Default: sasl, unless allowAnonymous is set.
#     authentication: sasl
#     # SCRAM-SHA-256, SCRAM-SHA-512, PLAIN or OAUTHBEARER. Default: sasl.enabled.mechanisms in config.
#     mechanisms: [PLAIN]
listeners: []

# A listener for clients outside Kubernetes, with one Service per broker and one for bootstrapping.
# It also takes tls, secretName, authentication and mechanisms, like an entry of listeners.
external:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # Advertised host, in which {id} is the node ID. Default: the address of the load balancer or of the Kubernetes node.
  host: ''
  # Port of the Services.
  port: 7094
  # Node port of the bootstrap Service. Broker N gets this port + 1 + N. 0 lets Kubernetes choose.
  firstNodePort: 0
  # Annotations of the Services. In a value, {id} is the node ID or the word bootstrap.
  annotations: {}
  # The externalTrafficPolicy. Local keeps the address of the client, for ACLs, quotas and networkPolicy.external.
  trafficPolicy: ''
  # Fixed addresses by node ID, such as { bootstrap: 192.0.2.10, '0': 192.0.2.11 }.
  loadBalancerIPs: {}
  loadBalancerClass: ''
  # CIDR blocks that may connect to the load balancers. Empty allows all.
  loadBalancerSourceRanges: []
  # Allows the listener without SASL, which gives every client that reaches it full access.
  allowAnonymous: false

# For tiered storage, backups and Iceberg tables.
objectStore:
  # s3://BUCKET/PREFIX
  url: ''
  endpoint: ''
  region: ''
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Leave it empty to use the role of the pod.
  secretName: ''

# A Job that runs `sluice apply` after each installation, upgrade and rollback, unless resources is empty.
apply:
  # The content of the file: topics, users, acls and so on.
  resources: {}
  # Such as [--prune, --scope=shop-, --yes].
  options: []
  # For the passwords that resources refers to as ${env:NAME}.
  extraEnv: []
  podAnnotations: {}

# A Deployment that replaces the pods after a change: those that are down first, and a healthy one only while all others are ready.
rollout:
  # false leaves this to Kubernetes, which stops a healthy pod even while another is down.
  enabled: true
  # How long a pod must have been ready before the next one stops. Keep it above the time for which DNS records are cached.
  minReadySeconds: 35
  podAnnotations: {}

podDisruptionBudget:
  enabled: true

# Restricts incoming connections. Each list holds NetworkPolicy peers, and an empty list allows none.
networkPolicy:
  enabled: false
  # The client port and the HTTP port. Default: all pods of the namespace.
  clients:
    - podSelector: {}
  # The HTTP port only.
  monitoring: []
  # The external listener.
  external:
    - ipBlock: { cidr: 0.0.0.0/0 }
    - ipBlock: { cidr: '::/0' }

# These two need the Prometheus Operator. `labels` must match the selectors of your Prometheus resource.
podMonitor:
  enabled: false
  interval: 30s
  # A Secret with the keys username and password, of a user that may describe the cluster.
  secretName: ''
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# A Job that fails an upgrade or rollback that would remove replicas or voters, change a fixed value, or stop the nodes with an invalid setting.
upgradeCheck:
  enabled: true
  podAnnotations: {}

serviceAccount:
  # The name of an account for the nodes that you have created. Default: the chart creates one.
  existing: ''
  annotations: {}

# Address that the nodes bind. Use '[::]' in an IPv6 cluster, or $(POD_IP) for the pod's IPv4 address only.
listenAddress: 0.0.0.0

# Labels of all resources and pods.
commonLabels: {}
podLabels: {}
podAnnotations:
  prometheus.io/scrape: 'true'
  prometheus.io/port: '7080'
priorityClassName: ''
# SIGTERM moves leadership away first.
terminationGracePeriodSeconds: 40
# Omits the default user and group IDs below. Helm detects OpenShift, so this is needed only with helm template.
openShift: false
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# Added to every node's pod, in the syntax of Kubernetes.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
sidecars: []
