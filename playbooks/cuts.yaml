# yaml-language-server: $schema=schema.json
#
# Each fault cuts a topic of its own, on which a witness has open transactions, groups and share
# groups. lost-replicas.yaml has the cuts that need a cluster without a bucket.

playbook: 1
about: Transactions keep their outcomes and readers their positions when a log is cut

cluster:
  bucket: folder
  settings:
    segments.check-ms: 500
    groups.offsets-partitions: 3
    transactions.partitions: 3

topics:
  orders: {partitions: 3, replication-factor: 3}

workloads:
  writers: {produce: orders, rate: 20/s}
  readers: {consume: orders}

phases:
  calm: {lasts: 5s, until: progress}
  a fork:
    lasts: 10s
    until: progress
    steps: [{at: 0s, fork: }]
  an undelete:
    lasts: 10s
    until: progress
    steps: [{at: 0s, undelete: }]
  an unsafe seal:
    lasts: 10s
    until: progress
    steps: [{at: 0s, unsafe-seal: }]
  a lost object:
    lasts: 10s
    until: progress
    steps: [{at: 0s, bucket-skip: }]
  a damaged object:
    lasts: 10s
    until: progress
    steps: [{at: 0s, damage: object}]
  a lost source:
    lasts: 10s
    until: progress
    steps: [{at: 0s, link-failover: }]
  a switch to a standby and back:
    lasts: 10s
    until: progress
    steps: [{at: 0s, link-switch: }]
