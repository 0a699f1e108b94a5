# The controller is paused just before two leaders send it their rolls.
# They must propose again to the next controller, or their partitions serve nothing for 10 seconds.
seed: 20793
lasts-ms: 17000
cluster:
  nodes: 6
  racks:
  - a
  - b
  - c
  workers: 2
  wal-ring-kib: 8192
  bucket: true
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
    repair.mib-per-second: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '0'
    storage.direct-writes: 'false'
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
    min.insync.replicas: '2'
    retention.ms: '-1'
    segment.ms: '2000'
- name: payments
  partitions: 2
  replicas: 3
  config:
    retention.ms: '-1'
    segment.ms: '2000'
    walrus.rollover.leader: keep
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: false
  acks: all
  in-flight: 5
  compression: snappy
  pause-ms: 60
- name: producer-2
  topic: payments
  kind: producer
  idempotent: false
  acks: all
  in-flight: 5
  compression: none
  pause-ms: 100
- name: group-3
  topic: payments
  kind: group
  protocol: consumer
  members: 3
  fetching:
    isolation: committed
    version: 17
    partition-bytes: 2048
    epochs: false
    sessions: false
    rack: a
  commit-ms: 500
  commits-epochs: true
- name: consumer-4
  topic: payments
  kind: consumer
  fetching:
    isolation: committed
    version: 11
    partition-bytes: 2048
    epochs: true
    sessions: false
    rack: b
  pause-ms: 200
- name: producer-5
  topic: payments
  kind: producer
  idempotent: false
  acks: all
  in-flight: 2
  compression: none
  pause-ms: 60
  gives-up-ms: 1500
events:
- at-ms: 9068
  fault:
    kind: failing-flushes
    target:
      who: leader
      topic: orders
      partition: 1
    percent: 20
    for-ms: 680
- at-ms: 13000
  trigger:
    on: segment-changed
    after-ms: 0
    aims: false
  fault:
    kind: cut-link
    target:
      who: leader
      topic: payments
      partition: 2
    other: 5
    direction: both
    for-ms: 331
- at-ms: 14525
  fault:
    kind: empty-drive
    target:
      who: transaction-coordinator
      partition: 2
    for-ms: 91
- at-ms: 14525
  trigger:
    on: registered
    after-ms: 3
    aims: true
  fault:
    kind: cut-link
    target:
      who: follower
      topic: payments
      partition: 1
      position: 2
    other: 4
    direction: incoming
    for-ms: 5495
- at-ms: 14814
  fault:
    kind: silent-bucket
    percent: 100
    for-ms: 157
- at-ms: 14814
  trigger:
    on: registered
    after-ms: 1
    aims: true
  fault:
    kind: kill
    target:
      who: controller
    for-ms: 1443
    again-after-ms:
    - 441
    - 3
- at-ms: 15236
  scene:
    kind: nodes-down
- at-ms: 15710
  fault:
    kind: failing-flushes
    target:
      who: controller
    percent: 100
    for-ms: 802
- at-ms: 15727
  operation:
    kind: rollover
- at-ms: 15938
  fault:
    kind: empty-drive
    target:
      who: transaction-coordinator
      partition: 1
    for-ms: 14462
- at-ms: 18470
  scene:
    kind: recover
    script:
      seed: 310917
      steps: 25
      partitions: 1
      replicas: 3
      keeping: tiered
      ballast-mib: 0
    missed-steps: 10
