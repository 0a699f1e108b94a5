# docs/kubernetes.md explains these values. Unknown keys are rejected.

# Number of nodes. The first three create the cluster, and the others join it.
# 0 stops all nodes without removing them.
replicas: 3
# To lower replicas, list the nodes to remove: [3, 4] for a change from five to three.
removeNodes: []

image:
  # Built from the Dockerfile of this repository and pushed to a registry of yours.
  repository: distributed-walrus-node
  # The chart's appVersion, if empty.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Settings of walrusd; `walrusd config keys` lists them. A change restarts the nodes one by one.
settings:
  node:
    # A node that stops has this long to hand its partitions over.
    stop-ms: 30s
# Kubernetes kills a stopping node after this time. Keep it longer than node.stop-ms.
terminationGracePeriodSeconds: 60
# If the cluster needs a pod, the pod continues to serve for up to this time before it begins to stop.
# With 0 the pod stops at once.
stopGateSeconds: 86400

# Topics, users, ACLs, quotas and dynamic settings: the file of `walrusctl apply`.
definition: {}
# The secret with the password of each user: {alice: {secret: alice, key: password}}.
passwords: {}
apply:
  # Also delete objects that are not in the definition, but only in sections that it contains.
  prune: false
  # A plan that deletes something fails and prints a confirmation text. Put that text here.
  confirm: ""

# TLS on every port; without certificates nothing is encrypted. Choose one of three sources.
tls:
  # 1. A secret with the files of `walrusctl tls issue node`.
  secret: ""
  # 2. Two secrets with tls.crt, tls.key and ca.crt: server for clients, peer for other nodes.
  server: ""
  peer: ""
  # 3. An issuer of cert-manager, like {name: company, kind: ClusterIssuer}, and further names for
  # the certificate that clients see.
  issuer: {}
  hosts: []
  # A secret with an administrator's tls.crt and tls.key, for walrusctl in the pods and the Jobs.
  # With tls.issuer, this secret is created for you.
  admin: ""
  # optional: also accept connections without TLS, while a running cluster is secured.
  mode: required
# How clients log in: scram, plain, oauthbearer, or several as "scram,plain". If empty, no login is needed.
login: ""

# A volume for each node. It stays when the node or the release is deleted.
storage:
  size: 20Gi
  # The cluster's default class, if empty.
  className: ""

# The host name that each node advertises to clients in Kubernetes. For node 0:
#   service: walrus-0.NAMESPACE.svc, whose address never changes
#   pod:     walrus-0.walrus-nodes.NAMESPACE.svc
# Empty means service. With tls.secret or tls.server, empty means pod, because your certificate may
# lack the service names.
advertise: ""

# Clients outside of Kubernetes. In host and annotations, {node} is a node's number or "bootstrap".
outside:
  # NodePort or LoadBalancer.
  type: NodePort
  # NodePort: a host name of the Kubernetes machines. LoadBalancer: like kafka-{node}.example.org.
  host: ""
  annotations: {}
  # NodePort: node 0 has firstPort, node 1 the next one; ten nodes at most. bootstrapPort, if it
  # is not 0, connects to any node.
  firstPort: 31090
  bootstrapPort: 0
  # LoadBalancer: the port of each load balancer, and the networks that may connect.
  port: 9094
  sourceRanges: []

# Resources of the Prometheus operator.
monitoring:
  podMonitor: false
  alerts: false
  # The labels by which your Prometheus selects them.
  labels: {}
  # With TLS: a secret whose key "token" has a token of the role viewer.
  tokenSecret: ""

# The web console.
console:
  enabled: false
  # With TLS: names by which browsers reach it, besides those in the certificate of the nodes.
  hosts: []
  # With TLS: the address under which an ingress serves it, like https://tools.example.org/walrus,
  # and the networks of that ingress, whose X-Forwarded-For names the visitor.
  url: ""
  trustedProxies: []
  # It offers single sign-on if settings.oauth has a client-id. For a client of its own, give its id,
  # and a secret whose key "secret" has that client's secret.
  clientId: ""
  clientSecret: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# hard: never two nodes on one machine. soft: share a machine only if necessary.
antiAffinity: soft
# hard: nodes are spread evenly over the zones, and none starts without a rack. soft: where possible.
zones: soft
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# For the pods of the hooks, for example to keep the sidecar of a service mesh out of them.
jobs:
  podAnnotations: {}
  podLabels: {}

# Leave user and groups to OpenShift, instead of 10001.
openShift: false
# Fields that replace those of the pods' security context.
podSecurityContext: {}

# For the bucket and for oauth.ca, as in a pod spec: variables, secrets with variables, and files.
env: []
envFrom: []
volumes: []
volumeMounts: []
# An existing account, for the workload identity of a cloud. The namespace's default one, if empty.
serviceAccountName: ""

# With OnDelete you delete each pod, for example through walrusctl cluster restart.
updateStrategy: RollingUpdate

# Only nodes of this release reach the peer port. It needs a network plugin that knows network
# policies.
networkPolicy: true

# With replicas 0: nodes that get an idle pod with their volume, in which to run walrusd recover.
maintenance: []
# The nodes that a node with an empty volume asks for its cluster. The first three, if empty.
peers: []
