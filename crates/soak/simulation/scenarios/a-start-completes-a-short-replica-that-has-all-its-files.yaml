# A damaged write-ahead log shortens a sealed segment, whose index and state remain. The node stops
# before it has copied the rest, and at its next start the segment is not the newest one.
seed: 20627
lasts-ms: 18000
cluster:
  nodes: 3
  racks:
  - a
  - b
  - c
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
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100'
    repair.delay-ms: '2000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'false'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 3
  replicas: 3
  config:
    retention.ms: '-1'
    segment.ms: '2000'
workloads:
- name: transactions-1
  topic: orders
  kind: transactions
  protocol: v1
  timeout-ms: 10000
  in-flight: 1
  compression: none
  pause-ms: 100
  long-percent: 0
  abort-percent: 20
  death-percent: 20
- name: queue-2
  topic: orders
  kind: queue
  workers: 1
  lock-ms: 5000
  release-percent: 30
  reject-percent: 0
  hold-percent: 0
- name: group-3
  topic: orders
  kind: group
  protocol: consumer
  members: 3
  fetching:
    isolation: committed
    version: 12
    partition-bytes: 1048576
    epochs: true
    sessions: false
  commit-ms: 200
  commits-epochs: false
- name: text-4
  topic: orders
  kind: text
events:
- at-ms: 2638
  fault:
    kind: flip-bit
    target:
      who: leader
      topic: orders
      partition: 2
    file: state
    seed: 293800
    for-ms: 189
- at-ms: 2654
  operation:
    kind: move-leader
    topic: orders
    partition: 0
    position: 1
- at-ms: 2788
  operation:
    kind: move-leader
    topic: orders
    partition: 2
    position: 1
- at-ms: 9519
  fault:
    kind: kill
    target:
      who: controller
    for-ms: 1495
    again-after-ms:
    - 13
- at-ms: 9536
  fault:
    kind: slow-drive
    target:
      who: leader
      topic: orders
      partition: 2
    delay-ms: 50
    for-ms: 1301
- at-ms: 14109
  fault:
    kind: flip-wal-bit
    target:
      who: leader
      topic: orders
      partition: 1
    seed: 789052
    for-ms: 100
    failover-ms: 1500
- at-ms: 15473
  fault:
    kind: flip-wal-bit
    target:
      who: group-coordinator
      partition: 2
    seed: 994383
    for-ms: 300
    failover-ms: 1500
    heads: true
- at-ms: 15473
  trigger:
    on: registered
    after-ms: 0
    aims: false
  fault:
    kind: stop
    target:
      who: rack
      position: 2
    for-ms: 3663
- at-ms: 15526
  fault:
    kind: flip-bit
    target:
      who: follower
      topic: orders
      partition: 0
      position: 1
    file: state
    seed: 708160
    for-ms: 379
- at-ms: 15542
  operation:
    kind: rollover
- at-ms: 16509
  fault:
    kind: slow-drive
    target:
      who: controller
    delay-ms: 10
    for-ms: 3680
