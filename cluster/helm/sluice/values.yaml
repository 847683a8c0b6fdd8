# The manual for this chart is docs/operations/helm.md.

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
  # Kubernetes does not allow changing these two in an existing StatefulSet.
  persistence:
    size: 100Gi
    # Empty selects the default storage class.
    storageClass: ''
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

# TLS on all listeners. Fixed at installation.
tls:
  enabled: false
  # A Secret with the keys tls.crt, tls.key and ca.crt.
  secretName: ''

# SASL/SCRAM on all listeners, and ACLs. Fixed at installation.
sasl:
  enabled: false
  # A Secret with the keys username and password. Nodes authenticate to each other as this super user.
  secretName: ''
  # Additional super users, such as User:operator.
  superUsers: []

# A listener for clients outside Kubernetes, with one Service per broker and one for bootstrapping.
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
  loadBalancerClass: ''
  # CIDR blocks that may connect to the load balancers. Empty allows all.
  loadBalancerSourceRanges: []
  # Allows the listener without SASL, which gives every client that reaches it full access.
  allowAnonymous: false

# For tiered storage and backups.
objectStore:
  # s3://BUCKET/PREFIX
  url: ''
  endpoint: ''
  region: ''
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Leave it empty to use the role of the pod.
  secretName: ''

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
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# A Job that fails an upgrade or rollback that would remove replicas or voters, change a fixed value, or stop the nodes with an invalid setting.
upgradeCheck:
  enabled: true
  podAnnotations: {}

serviceAccount:
  annotations: {}

# Address that the nodes bind. Use '[::]' in an IPv6 cluster, or $(POD_IP) for the pod's IPv4 address only.
listenAddress: 0.0.0.0

podLabels: {}
podAnnotations:
  prometheus.io/scrape: 'true'
  prometheus.io/port: '7080'
priorityClassName: ''
# SIGTERM moves leadership away first.
terminationGracePeriodSeconds: 40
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
