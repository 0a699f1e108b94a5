# A fenced node still has its leases, and the producer has added a partition at the new coordinator.
# The old coordinator must not reject the batch from its outdated state.
seed: 7098
lasts-ms: 15000
cluster:
  nodes: 3
  racks: []
  workers: 1
  wal-ring-kib: 8192
  metadata-ring-kib: 256
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '500'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100000'
    repair.delay-ms: '2000'
    repair.mib-per-second: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '2'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 1
  replicas: 3
  config:
    retention.ms: '-1'
    walrus.rollover.leader: keep
- name: payments
  partitions: 3
  replicas: 3
  config:
    cleanup.policy: compact
    delete.retention.ms: '10000'
    min.cleanable.dirty.ratio: '0.01'
    retention.ms: '-1'
    segment.bytes: '32768'
    segment.ms: '5000'
workloads:
- name: transactions-1
  topic: orders
  kind: transactions
  protocol: v1
  timeout-ms: 10000
  in-flight: 2
  compression: snappy
  pause-ms: 200
  long-percent: 0
  abort-percent: 20
  death-percent: 20
- name: transactions-2
  topic: payments
  kind: transactions
  protocol: v1
  timeout-ms: 5000
  in-flight: 5
  compression: none
  pause-ms: 200
  long-percent: 40
  abort-percent: 50
  death-percent: 20
- name: copier-3
  topic: orders
  kind: group
  protocol: classic
  members: 2
  fetching:
    isolation: committed
    version: 12
    partition-bytes: 65536
    epochs: false
    sessions: false
  commit-ms: 500
  commits-epochs: true
  churn-ms: 15000
  copy:
    to: payments
    protocol: v1
    abort-percent: 0
events:
- at-ms: 2465
  fault:
    kind: cut-link
    target:
      who: leader
      topic: payments
      partition: 2
    other: 0
    direction: both
    for-ms: 6445
- at-ms: 3182
  trigger:
    on: sealed
    after-ms: 0
    aims: true
  fault:
    kind: cut-link
    target:
      who: group-coordinator
      partition: 0
    other: 0
    direction: both
    for-ms: 366
- at-ms: 3185
  trigger:
    on: sealed
    after-ms: 0
    aims: false
  fault:
    kind: cut-link
    target:
      who: node
      position: 1
    other: 2
    direction: both
    for-ms: 568
- at-ms: 9807
  trigger:
    on: sealed
    after-ms: 0
    aims: true
  fault:
    kind: cut-link
    target:
      who: controller
    other: 0
    direction: outgoing
    for-ms: 1867
- at-ms: 10010
  fault:
    kind: cut-link
    target:
      who: controller
    other: 2
    direction: incoming
    for-ms: 884
