# A leader loads a partition and needs the producer state of a segment whose first replica is paused.
# The leader must ask the next replica, or the partition serves nothing for 10 seconds.
seed: 20813
lasts-ms: 37000
cluster:
  nodes: 4
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 8192
  metadata-ring-kib: 256
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '5000'
    bucket.tail-ms: '10000'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '0'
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
    walrus.rollover.leader: keep
- name: payments
  partitions: 1
  replicas: 2
  config:
    local.retention.ms: '1'
    remote.storage.enable: 'true'
    retention.ms: '-1'
    segment.bytes: '32768'
    segment.ms: '5000'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  acks: all
  in-flight: 1
  compression: none
  pause-ms: 100
  gives-up-ms: 1500
- name: producer-2
  topic: payments
  kind: producer
  idempotent: false
  acks: all
  in-flight: 5
  compression: zstd
  pause-ms: 60
- name: consumer-3
  topic: orders
  kind: consumer
  fetching:
    isolation: committed
    version: 17
    partition-bytes: 2048
    epochs: false
    sessions: false
  pause-ms: 200
  reread-ms: 3000
- name: copier-4
  topic: orders
  kind: group
  protocol: consumer
  members: 2
  fetching:
    isolation: committed
    version: 12
    partition-bytes: 2048
    epochs: true
    sessions: true
    rack: c
  commit-ms: 2000
  commits-epochs: true
  churn-ms: 15000
  copy:
    to: payments
    protocol: v2
    abort-percent: 20
- name: group-5
  topic: orders
  kind: group
  protocol: consumer
  members: 1
  fetching:
    isolation: uncommitted
    version: 11
    partition-bytes: 2048
    epochs: false
    sessions: true
    rack: a
  commit-ms: 200
  commits-epochs: true
- name: group-6
  topic: orders
  kind: group
  protocol: classic
  members: 1
  fetching:
    isolation: committed
    version: 12
    partition-bytes: 2048
    epochs: true
    sessions: false
  commit-ms: 200
  commits-epochs: true
events:
- at-ms: 7795
  fault:
    kind: empty-drive
    target:
      who: node
      position: 3
    for-ms: 588
- at-ms: 7795
  trigger:
    on: fenced
    after-ms: 0
    aims: true
  fault:
    kind: slow-links
    target:
      who: controller
    delay-ms: 600
    for-ms: 4106
- at-ms: 8271
  fault:
    kind: flip-bit
    target:
      who: leader
      topic: orders
      partition: 2
    file: state
    seed: 83011
    for-ms: 9287
- at-ms: 8278
  scene:
    kind: nodes-down
- at-ms: 8536
  trigger:
    on: sealed
    after-ms: 3
    aims: false
  fault:
    kind: cut-link
    target:
      who: controller
    other: 2
    direction: incoming
    for-ms: 627
- at-ms: 9617
  fault:
    kind: kill
    target:
      who: node
      position: 1
    for-ms: 2602
    again-after-ms:
    - 9
    - 414
- at-ms: 16747
  fault:
    kind: empty-drive
    target:
      who: node
      position: 0
    for-ms: 2367
- at-ms: 16747
  trigger:
    on: registered
    after-ms: 15
    aims: false
  fault:
    kind: slow-links
    target:
      who: transaction-coordinator
      partition: 0
    delay-ms: 5
    for-ms: 259
- at-ms: 16756
  fault:
    kind: starve-thread
    target:
      who: follower
      topic: orders
      partition: 1
      position: 2
    thread: 0
    stall-ms: 150
    for-ms: 3878
    down-ms: 576
    rolls: true
- at-ms: 24716
  fault:
    kind: slow-links
    target:
      who: follower
      topic: orders
      partition: 2
      position: 3
    delay-ms: 120
    for-ms: 1666
- at-ms: 24768
  fault:
    kind: slow-links
    target:
      who: node
      position: 0
    delay-ms: 5
    for-ms: 1835
- at-ms: 24802
  fault:
    kind: slow-links
    target:
      who: group-coordinator
      partition: 0
    delay-ms: 600
    for-ms: 5219
- at-ms: 26270
  operation:
    kind: set-voters
    position: 0
    voters: 4
    for-ms: 366
