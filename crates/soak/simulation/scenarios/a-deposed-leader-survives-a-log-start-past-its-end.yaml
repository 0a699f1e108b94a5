# An isolated leader learns in one step that it was replaced and that its successor deleted records.
seed: 95
lasts-ms: 38000
cluster:
  nodes: 3
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 16384
  metadata-ring-kib: 256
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
    groups.spent-records-max: '100'
    repair.delay-ms: '600000'
    repair.mib-per-second: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '0'
    storage.direct-writes: 'false'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 3
  replicas: 3
  config:
    cleanup.policy: compact
    delete.retention.ms: '10000'
    min.cleanable.dirty.ratio: '0.01'
    retention.ms: '-1'
    segment.ms: '2000'
- name: payments
  partitions: 2
  replicas: 3
  config:
    cleanup.policy: compact
    delete.retention.ms: '10000'
    min.cleanable.dirty.ratio: '0.01'
    retention.ms: '-1'
    segment.bytes: '32768'
    segment.ms: '5000'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: false
  in-flight: 5
  compression: none
  pause-ms: 200
  gives-up-ms: 8000
- name: transactions-2
  topic: payments
  kind: transactions
  protocol: v2
  timeout-ms: 5000
  in-flight: 5
  compression: none
  pause-ms: 200
  long-percent: 0
  abort-percent: 20
  death-percent: 5
- name: group-3
  topic: orders
  kind: group
  protocol: classic
  members: 2
  fetching:
    isolation: committed
    version: 13
    partition-bytes: 2048
    epochs: false
    sessions: false
    rack: b
  commit-ms: 200
  commits-epochs: true
- name: transactions-4
  topic: orders
  kind: transactions
  protocol: v1
  timeout-ms: 3000
  in-flight: 5
  compression: none
  pause-ms: 100
  long-percent: 40
  abort-percent: 50
  death-percent: 20
events:
- at-ms: 16773
  fault:
    kind: isolate
    target:
      who: transaction-coordinator
      partition: 2
    direction: both
    for-ms: 8786
- at-ms: 16773
  trigger:
    on: fenced
    after-ms: 0
    aims: false
  fault:
    kind: isolate
    target:
      who: controller
    direction: both
    for-ms: 332
- at-ms: 21956
  trigger:
    on: sealed
    after-ms: 3
    aims: true
  fault:
    kind: isolate
    target:
      who: transaction-coordinator
      partition: 1
    direction: both
    for-ms: 1236
- at-ms: 24350
  fault:
    kind: isolate
    target:
      who: leader
      topic: payments
      partition: 0
    direction: both
    for-ms: 7357
- at-ms: 24350
  trigger:
    on: fenced
    after-ms: 0
    aims: false
  fault:
    kind: isolate
    target:
      who: controller
    direction: both
    for-ms: 4121
- at-ms: 24350
  trigger:
    on: fenced
    after-ms: 2
    aims: false
  fault:
    kind: isolate
    target:
      who: controller
    direction: both
    for-ms: 190
- at-ms: 32163
  fault:
    kind: isolate
    target:
      who: node
      position: 0
    direction: both
    for-ms: 1259
