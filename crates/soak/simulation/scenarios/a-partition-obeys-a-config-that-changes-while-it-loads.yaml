# min.insync.replicas is lowered while the restored node still loads the topic's partitions.
# Each of them has to take writes afterwards.
seed: 10138
lasts-ms: 19000
cluster:
  nodes: 4
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 8192
  metadata-ring-kib: 128
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '500'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100000'
    repair.delay-ms: '10000'
    repair.mib-per-second: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100'
topics:
- name: orders
  partitions: 3
  replicas: 3
  config:
    cleanup.policy: compact
    delete.retention.ms: '10000'
    min.cleanable.dirty.ratio: '0.01'
    min.insync.replicas: '2'
    retention.ms: '-1'
    segment.ms: '2000'
    walrus.rollover.leader: keep
workloads:
- name: transactions-1
  topic: orders
  kind: transactions
  protocol: v2
  timeout-ms: 5000
  in-flight: 5
  compression: lz4
  pause-ms: 100
  long-percent: 0
  abort-percent: 0
  death-percent: 5
- name: consumer-2
  topic: orders
  kind: consumer
  fetching:
    isolation: committed
    version: 13
    partition-bytes: 2048
    epochs: true
    sessions: true
  pause-ms: 200
  reread-ms: 10000
- name: inspector-3
  topic: orders
  kind: inspector
- name: letters-4
  topic: orders
  kind: dead-letters
- name: administrator-5
  topic: orders
  kind: administrator
events:
- at-ms: 1410
  fault:
    kind: lose-drive
    target:
      who: leader
      topic: orders
      partition: 2
    after-ms: 3613
    afterwards: removed
- at-ms: 1410
  trigger:
    on: fenced
    after-ms: 1
    aims: false
  fault:
    kind: flap
    target:
      who: node
      position: 0
    every-ms: 1232
    for-ms: 7902
- at-ms: 1427
  fault:
    kind: slow-bucket
    delay-ms: 1000
    for-ms: 309
- at-ms: 4676
  operation:
    kind: set-voters
    position: 1
    voters: 3
    for-ms: 2791
- at-ms: 9312
  fault:
    kind: failing-flushes
    target:
      who: leader
      topic: orders
      partition: 2
    percent: 100
    for-ms: 4202
- at-ms: 9768
  scene:
    kind: retention
    script:
      seed: 339639
      steps: 25
      partitions: 1
      replicas: 2
      keeping: plain
      ballast-mib: 0
    limit:
      by: time
      ms: 604800000
    recreates: true
- at-ms: 15000
  trigger:
    on: sealed
    after-ms: 0
    aims: true
  fault:
    kind: flap
    target:
      who: leader
      topic: orders
      partition: 2
    every-ms: 643
    for-ms: 3975
- at-ms: 15005
  fault:
    kind: isolate
    target:
      who: node
      position: 2
    direction: incoming
    for-ms: 284
