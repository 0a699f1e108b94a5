# A lost node has the only replica of an uploaded segment. The repair copies it from the bucket.
seed: 22951
lasts-ms: 35000
cluster:
  nodes: 4
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 16384
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '10000'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
    groups.spent-records-max: '100'
    repair.delay-ms: '600000'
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
  partitions: 1
  replicas: 2
  config:
    local.retention.ms: '1'
    remote.storage.enable: 'true'
    retention.ms: '-1'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  acks: all
  in-flight: 1
  compression: none
  pause-ms: 60
- name: queue-2
  topic: orders
  kind: queue
  workers: 1
  lock-ms: 5000
  release-percent: 30
  reject-percent: 10
  hold-percent: 0
- name: producer-3
  topic: orders
  kind: producer
  idempotent: false
  acks: all
  in-flight: 2
  compression: none
  pause-ms: 200
  gives-up-ms: 8000
  large-mib: 20
- name: group-4
  topic: orders
  kind: group
  protocol: consumer
  members: 2
  fetching:
    isolation: committed
    version: 12
    partition-bytes: 65536
    epochs: true
    sessions: true
  commit-ms: 200
  commits-epochs: true
- name: producer-5
  topic: orders
  kind: producer
  idempotent: false
  acks: none
  in-flight: 1
  compression: none
  pause-ms: 100
  gives-up-ms: 1500
events:
- at-ms: 11635
  fault:
    kind: slow-bucket
    delay-ms: 1000
    for-ms: 74
- at-ms: 31339
  fault:
    kind: flap
    target:
      who: group-coordinator
      partition: 2
    every-ms: 1442
    for-ms: 3748
- at-ms: 33969
  fault:
    kind: flap
    target:
      who: node
      position: 3
    every-ms: 1332
    for-ms: 9122
- at-ms: 36168
  fault:
    kind: empty-drive
    target:
      who: leader
      topic: orders
      partition: 2
    for-ms: 11027
- at-ms: 36168
  trigger:
    on: registered
    after-ms: 9
    aims: true
  fault:
    kind: flap
    target:
      who: controller
    every-ms: 1125
    for-ms: 5398
- at-ms: 36475
  fault:
    kind: empty-drive
    target:
      who: controller
    for-ms: 2810
