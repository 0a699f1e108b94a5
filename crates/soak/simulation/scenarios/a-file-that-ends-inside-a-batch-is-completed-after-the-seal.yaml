# The write-ahead log loses the entries of an open segment, whose file ends inside a batch.
# After the seal the node must copy the rest from another replica.
seed: 3072
lasts-ms: 23000
cluster:
  nodes: 3
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 16384
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '5000'
    bucket.tail-ms: '500'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
    groups.spent-records-max: '100000'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
    transactions.spent-records-max: '100'
topics:
- name: orders
  partitions: 2
  replicas: 3
  config:
    retention.ms: '-1'
    segment.bytes: '4096'
- name: payments
  partitions: 1
  replicas: 2
  config:
    retention.ms: '-1'
    segment.bytes: '32768'
    segment.ms: '5000'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  acks: all
  in-flight: 5
  compression: none
  pause-ms: 60
  gives-up-ms: 8000
- name: transactions-2
  topic: payments
  kind: transactions
  protocol: v1
  timeout-ms: 10000
  in-flight: 1
  compression: none
  pause-ms: 60
  long-percent: 40
  abort-percent: 50
  death-percent: 20
- name: copier-3
  topic: orders
  kind: group
  protocol: classic
  members: 1
  fetching:
    isolation: committed
    version: 16
    partition-bytes: 2048
    epochs: true
    sessions: false
    rack: c
  commit-ms: 200
  commits-epochs: false
  churn-ms: 15000
  copy:
    to: payments
    protocol: v1
    abort-percent: 20
- name: producer-4
  topic: payments
  kind: producer
  idempotent: true
  acks: all
  in-flight: 5
  compression: none
  pause-ms: 60
  gives-up-ms: 8000
- name: producer-5
  topic: payments
  kind: producer
  idempotent: true
  acks: all
  in-flight: 5
  compression: none
  pause-ms: 100
  gives-up-ms: 1500
- name: text-6
  topic: orders
  kind: text
events:
- at-ms: 2517
  fault:
    kind: flip-wal-bit
    target:
      who: node
      position: 1
    seed: 643092
    for-ms: 300
    failover-ms: 4000
    heads: true
- at-ms: 11255
  fault:
    kind: clock-jump
    target:
      who: node
      position: 1
    ahead-ms: 3600000
    for-ms: 515
- at-ms: 13727
  fault:
    kind: clock-jump
    target:
      who: all
    ahead-ms: -2592000000
    for-ms: 4153
