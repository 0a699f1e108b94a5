# A node fails to flush the name of a new snapshot, starts again, and purges its log up to that
# snapshot. The power cut that follows must not take the snapshot away.
seed: 25689
lasts-ms: 14000
cluster:
  nodes: 3
  racks: []
  workers: 1
  wal-ring-kib: 16384
  metadata-ring-kib: 128
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '5000'
    bucket.tail-ms: '2000'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100000'
    repair.delay-ms: '10000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 1
  replicas: 2
  config:
    retention.ms: '-1'
    segment.bytes: '4096'
    walrus.rollover.leader: keep
- name: payments
  partitions: 2
  replicas: 3
  config:
    retention.ms: '-1'
    segment.bytes: '4096'
workloads:
- name: transactions-1
  topic: orders
  kind: transactions
  protocol: v2
  timeout-ms: 3000
  in-flight: 5
  compression: gzip
  pause-ms: 100
  long-percent: 40
  abort-percent: 0
  death-percent: 5
- name: transactions-2
  topic: payments
  kind: transactions
  protocol: v2
  timeout-ms: 5000
  in-flight: 2
  compression: none
  pause-ms: 200
  long-percent: 40
  abort-percent: 20
  death-percent: 20
- name: group-3
  topic: orders
  kind: group
  protocol: consumer
  members: 1
  fetching:
    isolation: committed
    version: 17
    partition-bytes: 65536
    epochs: false
    sessions: true
  commit-ms: 2000
  commits-epochs: false
- name: queue-4
  topic: payments
  kind: queue
  workers: 1
  lock-ms: 2000
  release-percent: 0
  reject-percent: 10
  hold-percent: 0
- name: group-5
  topic: orders
  kind: group
  protocol: classic
  members: 2
  fetching:
    isolation: uncommitted
    version: 12
    partition-bytes: 1048576
    epochs: false
    sessions: false
  commit-ms: 2000
  commits-epochs: true
  churn-ms: 6000
- name: producer-6
  topic: orders
  kind: producer
  idempotent: false
  acks: leader
  in-flight: 1
  compression: none
  pause-ms: 100
- name: inspector-7
  topic: payments
  kind: inspector
- name: letters-8
  topic: orders
  kind: dead-letters
events:
- at-ms: 7439
  operation:
    kind: join
- at-ms: 8270
  fault:
    kind: failing-flushes
    target:
      who: controller
    percent: 100
    for-ms: 1052
- at-ms: 10012
  trigger:
    on: sealed
    after-ms: 0
    aims: false
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 7356
