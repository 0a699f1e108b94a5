# Nodes. The first three found the cluster together; further ones join it.
# Before you lower it: walrusctl node remove, for each node that goes.
replicas: 3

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

# TLS on every port, with certificates from secrets; without them nothing is encrypted. Either one
# secret has the files of `walrusctl tls issue node`, or two come from cert-manager, with the keys
# tls.crt, tls.key and ca.crt: docs/packages.md.
tls:
  secret: ""
  # What clients and operators see, and what other nodes see. Give both.
  server: ""
  peer: ""
  # optional: also accept connections without TLS, while a running cluster is secured.
  mode: required
# How clients log in: scram, plain, or both as "scram,plain". Nobody has to, if empty.
login: ""

# A volume for each node. It stays when the node or the release is deleted.
storage:
  size: 20Gi
  # The cluster's default class, if empty.
  className: ""

# Clients outside of Kubernetes: a name or address that leads to its machines. Node 0 has the port
# firstPort, node 1 the next one; there can be ten.
outside:
  host: ""
  firstPort: 31090

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# hard: never two nodes on one machine. soft: only where there is no other way.
antiAffinity: soft
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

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
