# n5 is away while n1 gets a new data directory. n1 becomes the controller, and n5 has to accept it.
seed: 10382
lasts-ms: 28000
cluster:
  nodes: 5
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 8192
  bucket: false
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
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100'
    repair.delay-ms: '2000'
    repair.mib-per-second: '64'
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
  partitions: 2
  replicas: 3
  config:
    retention.ms: '-1'
    segment.ms: '2000'
    walrus.rollover.leader: keep
- name: payments
  partitions: 1
  replicas: 2
  config:
    cleanup.policy: compact
    delete.retention.ms: '86400000'
    min.cleanable.dirty.ratio: '0.01'
    retention.ms: '-1'
    segment.ms: '2000'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  acks: all
  in-flight: 5
  compression: none
  pause-ms: 200
  gives-up-ms: 8000
- name: producer-2
  topic: payments
  kind: producer
  idempotent: true
  acks: all
  in-flight: 2
  compression: lz4
  pause-ms: 200
  gives-up-ms: 1500
- name: consumer-3
  topic: orders
  kind: consumer
  fetching:
    isolation: committed
    version: 16
    partition-bytes: 2048
    epochs: true
    sessions: false
    rack: b
  pause-ms: 5000
  reread-ms: 3000
events:
- at-ms: 1841
  fault:
    kind: empty-drive
    target:
      who: follower
      topic: payments
      partition: 0
      position: 3
    for-ms: 1493
- at-ms: 1848
  fault:
    kind: empty-drive
    target:
      who: controller
    for-ms: 842
- at-ms: 1857
  operation:
    kind: remove
    target:
      who: transaction-coordinator
      partition: 0
- at-ms: 3299
  operation:
    kind: remove
    target:
      who: node
      position: 4
- at-ms: 4253
  fault:
    kind: kill
    target:
      who: leader
      topic: payments
      partition: 1
    for-ms: 8800
- at-ms: 4393
  fault:
    kind: power-cut
    target:
      who: follower
      topic: orders
      partition: 1
      position: 2
    for-ms: 7826
    again-after-ms:
    - 30
- at-ms: 5231
  operation:
    kind: cancel-drain
    target:
      who: follower
      topic: payments
      partition: 0
      position: 3
    after-ms: 247
- at-ms: 9268
  trigger:
    on: segment-changed
    after-ms: 3
    aims: false
  fault:
    kind: starve-thread
    target:
      who: transaction-coordinator
      partition: 0
    thread: 2
    stall-ms: 30
    for-ms: 4443
    down-ms: 81
