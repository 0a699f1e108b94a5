# The snapshot has the first segment of a partition as sealed, and only the tails have its records.
seed: 3115
lasts-ms: 34000
cluster:
  nodes: 1
  racks: []
  workers: 2
  wal-ring-kib: 8192
  bucket: true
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
    repair.delay-ms: '10000'
    repair.mib-per-second: '64'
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
  replicas: 1
  config:
    local.retention.ms: '1'
    remote.storage.enable: 'true'
    retention.ms: '-1'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: false
  acks: all
  in-flight: 5
  compression: none
  pause-ms: 100
  gives-up-ms: 1500
- name: queue-2
  topic: orders
  kind: queue
  workers: 2
  lock-ms: 5000
  release-percent: 0
  reject-percent: 0
  hold-percent: 0
- name: consumer-3
  topic: orders
  kind: consumer
  fetching:
    isolation: committed
    version: 17
    partition-bytes: 65536
    epochs: true
    sessions: true
  pause-ms: 5000
  reread-ms: 10000
- name: transactions-4
  topic: orders
  kind: transactions
  protocol: v1
  timeout-ms: 10000
  in-flight: 5
  compression: snappy
  pause-ms: 100
  long-percent: 10
  abort-percent: 0
  death-percent: 20
events:
- at-ms: 10892
  trigger:
    on: sealed
    after-ms: 4
    aims: true
  fault:
    kind: power-cut
    target:
      who: node
      position: 0
    for-ms: 645
- at-ms: 11143
  fault:
    kind: silent-bucket
    percent: 20
    for-ms: 14309
- at-ms: 12780
  operation:
    kind: other-topic
    name: other-614023
    partitions: 1
    for-ms: 3928
- at-ms: 15270
  fault:
    kind: kill
    target:
      who: node
      position: 0
    for-ms: 1072
    again-after-ms:
    - 149
- at-ms: 15624
  fault:
    kind: starve-thread
    target:
      who: node
      position: 0
    thread: 0
    stall-ms: 30
    for-ms: 4119
    down-ms: 69
    rolls: true
- at-ms: 18760
  trigger:
    on: sealed
    after-ms: 0
    aims: false
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 376
- at-ms: 18844
  fault:
    kind: kill
    target:
      who: node
      position: 0
    for-ms: 922
- at-ms: 19069
  scene:
    kind: skip-object
    script:
      seed: 40523
      steps: 25
      partitions: 3
      replicas: 1
      keeping: tiered
      segment-bytes: 1024
      ballast-mib: 0
    harm: flipped-bit
