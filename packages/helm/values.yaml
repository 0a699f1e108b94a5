# docs/kubernetes.md explains these values. Unknown keys are rejected.

# Nodes. The first three found the cluster together; further ones join it. 0 only stops them all.
replicas: 3
# To lower replicas, name the nodes that go: [3, 4] for a change from five to three.
removeNodes: []

image:
  # Built from the Dockerfile of this repository and pushed to a registry of yours.
  repository: distributed-walrus-node
  # The chart's appVersion, if empty.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The file of walrusd, as `walrusd config keys` lists it. The nodes restart one by one for a change.
settings:
  node:
    # A node that stops has this long to hand its partitions over.
    stop-ms: 30s
# More than node.stop-ms: then Kubernetes kills the node.
terminationGracePeriodSeconds: 60
# Before that, a pod that the cluster needs goes on serving for up to this time. 0: it stops at once.
stopGateSeconds: 86400

# Topics, users, ACLs, quotas and dynamic settings: the file of `walrusctl apply`.
definition: {}
# The secret with the password of each user: {alice: {secret: alice, key: password}}.
passwords: {}
apply:
  # Also delete what the definition lacks, in the sections that it has.
  prune: false
  # A plan that deletes something fails, and prints the text for this value.
  confirm: ""

# TLS on every port; without certificates nothing is encrypted. Choose one of three sources.
tls:
  # 1. A secret with the files of `walrusctl tls issue node`.
  secret: ""
  # 2. Two secrets with tls.crt, tls.key and ca.crt: what clients see, and what other nodes see.
  server: ""
  peer: ""
  # 3. An issuer of cert-manager, like {name: company, kind: ClusterIssuer}, and further names for
  # the certificate that clients see.
  issuer: {}
  hosts: []
  # A secret with an administrator's tls.crt and tls.key, for walrusctl in the pods and the Jobs.
  # An issuer makes it.
  admin: ""
  # optional: also accept connections without TLS, while a running cluster is secured.
  mode: required
# How clients log in: scram, plain, or both as "scram,plain". Nobody has to, if empty.
login: ""

# A volume for each node. It stays when the node or the release is deleted.
storage:
  size: 20Gi
  # The cluster's default class, if empty.
  className: ""

# The name that clients in Kubernetes get for node 0. service: walrus-0.NAMESPACE.svc, whose address
# never changes. pod: walrus-0.walrus-nodes.NAMESPACE.svc. If empty, it is pod with tls.secret or
# tls.server, whose certificate may lack the other names, and else service.
advertise: ""

# Clients outside of Kubernetes. In host and annotations, {node} is a node's number or "bootstrap".
outside:
  # NodePort or LoadBalancer.
  type: NodePort
  # NodePort: a name that leads to the machines. LoadBalancer: like kafka-{node}.example.org.
  host: ""
  annotations: {}
  # NodePort: node 0 has firstPort, node 1 the next one; there can be ten. bootstrapPort, if it is
  # not 0, leads to any node.
  firstPort: 31090
  bootstrapPort: 0
  # LoadBalancer: the port of each, and the networks that may connect.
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

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# hard: never two nodes on one machine. soft: only where there is no other way.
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

# For the bucket and for oauth.ca, in the forms of a pod: variables, secrets with variables, and files.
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

# With replicas 0: nodes that get a pod with their volume and without walrusd, for walrusd recover.
maintenance: []
# The nodes that a node with an empty volume asks for its cluster. The first three, if empty.
peers: []
