# A removal changes the replicas of many sealed segments. The list of changes is larger than one entry
# of the small metadata ring, so the controller must propose it in parts.
seed: 22441
lasts-ms: 34000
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
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '500'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
    groups.spent-records-max: '100'
    repair.delay-ms: '2000'
    repair.mib-per-second: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
    transactions.spent-records-max: '100'
topics:
- name: orders
  partitions: 3
  replicas: 3
  config:
    min.insync.replicas: '2'
    retention.ms: '-1'
    segment.ms: '2000'
    walrus.rollover.leader: keep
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
    walrus.rollover.leader: rotate
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: false
  acks: all
  in-flight: 5
  compression: gzip
  pause-ms: 60
- name: producer-2
  topic: payments
  kind: producer
  idempotent: true
  acks: all
  in-flight: 2
  compression: none
  pause-ms: 200
  large-mib: 20
- name: group-3
  topic: orders
  kind: group
  protocol: classic
  members: 2
  fetching:
    isolation: committed
    version: 16
    partition-bytes: 65536
    epochs: false
    sessions: false
  commit-ms: 500
  commits-epochs: true
  churn-ms: 6000
- name: producer-4
  topic: orders
  kind: producer
  idempotent: true
  acks: all
  in-flight: 1
  compression: none
  pause-ms: 200
  gives-up-ms: 1500
  large-mib: 20
- name: consumer-5
  topic: payments
  kind: consumer
  fetching:
    isolation: uncommitted
    version: 12
    partition-bytes: 65536
    epochs: true
    sessions: true
  pause-ms: 200
  reread-ms: 3000
- name: letters-6
  topic: payments
  kind: dead-letters
- name: administrator-7
  topic: payments
  kind: administrator
events:
- at-ms: 5636
  fault:
    kind: failing-flushes
    target:
      who: node
      position: 1
    percent: 20
    for-ms: 14246
- at-ms: 13137
  fault:
    kind: reset-connections
    target:
      who: node
      position: 2
- at-ms: 18088
  fault:
    kind: reset-connections
    target:
      who: transaction-coordinator
      partition: 0
- at-ms: 18567
  fault:
    kind: reset-connections
    target:
      who: transaction-coordinator
      partition: 1
- at-ms: 18567
  trigger:
    on: registered
    after-ms: 3
    aims: true
  fault:
    kind: reset-connections
    target:
      who: follower
      topic: orders
      partition: 2
      position: 1
- at-ms: 19593
  operation:
    kind: rollover
- at-ms: 21291
  fault:
    kind: empty-drive
    target:
      who: node
      position: 2
    for-ms: 1024
- at-ms: 23091
  fault:
    kind: empty-drive
    target:
      who: leader
      topic: payments
      partition: 0
    for-ms: 1332
- at-ms: 23091
  trigger:
    on: new-controller
    after-ms: 0
    aims: true
  fault:
    kind: starve-thread
    target:
      who: group-coordinator
      partition: 1
    thread: 0
    stall-ms: 150
    for-ms: 4332
    down-ms: 672
    rolls: true
- at-ms: 24461
  fault:
    kind: failing-flushes
    target:
      who: controller
    percent: 20
    for-ms: 2501
- at-ms: 27436
  scene:
    kind: retention
    script:
      seed: 669507
      steps: 40
      partitions: 1
      replicas: 3
      keeping: plain
      segment-bytes: 1024
      ballast-mib: 0
    limit:
      by: time
      ms: 604800000
    recreates: false
