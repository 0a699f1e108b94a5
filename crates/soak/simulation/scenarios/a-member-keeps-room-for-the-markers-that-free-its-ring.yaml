# A follower gets large entries in quick succession, and the ring of its metadata log is small.
seed: 30
lasts-ms: 28000
cluster:
  nodes: 4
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
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '10000'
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
    segments.pruned-keep-ms: '0'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 1
  replicas: 3
  config:
    retention.ms: '-1'
    segment.ms: '2000'
    walrus.rollover.leader: rotate
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  in-flight: 2
  compression: snappy
  pause-ms: 60
- name: consumer-2
  topic: orders
  kind: consumer
  fetching:
    isolation: committed
    version: 17
    partition-bytes: 1048576
    epochs: true
    sessions: false
  pause-ms: 5000
  reread-ms: 3000
events:
- at-ms: 1793
  fault:
    kind: bridge
    target:
      who: follower
      topic: orders
      partition: 0
      position: 0
    for-ms: 808
- at-ms: 6134
  operation:
    kind: join
- at-ms: 11603
  scene:
    kind: give-up-disk
    script:
      seed: 357612
      steps: 40
      partitions: 1
      replicas: 2
      keeping: plain
      ballast-mib: 6
- at-ms: 18016
  operation:
    kind: drain-leaders
    target:
      who: transaction-coordinator
      partition: 2
    for-ms: 145
- at-ms: 21066
  trigger:
    on: segment-changed
    after-ms: 1
    aims: true
  fault:
    kind: bridge
    target:
      who: follower
      topic: orders
      partition: 1
      position: 2
    for-ms: 299
- at-ms: 21112
  fault:
    kind: power-cut
    target:
      who: leader
      topic: orders
      partition: 2
    for-ms: 1004
    again-after-ms:
    - 170
- at-ms: 21124
  fault:
    kind: cut-link
    target:
      who: node
      position: 1
    other: 1
    direction: incoming
    for-ms: 9364
- at-ms: 21132
  fault:
    kind: bridge
    target:
      who: group-coordinator
      partition: 2
    for-ms: 1409
- at-ms: 21436
  trigger:
    on: sealed
    after-ms: 0
    aims: true
  fault:
    kind: bridge
    target:
      who: leader
      topic: orders
      partition: 0
    for-ms: 612
- at-ms: 21437
  operation:
    kind: join
- at-ms: 21561
  fault:
    kind: cut-link
    target:
      who: node
      position: 1
    other: 3
    direction: both
    for-ms: 191
- at-ms: 21561
  trigger:
    on: fenced
    after-ms: 2
    aims: true
  fault:
    kind: bridge
    target:
      who: transaction-coordinator
      partition: 0
    for-ms: 1416
- at-ms: 21575
  scene:
    kind: grow-metadata
    seed: 944847
    newcomer: joins
- at-ms: 21724
  trigger:
    on: sealed
    after-ms: 14
    aims: true
  fault:
    kind: bridge
    target:
      who: node
      position: 2
    for-ms: 1140
