# A leader loads its partition before the gap of a lost disk is filled. It must know the open transactions.
seed: 108
lasts-ms: 35000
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
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '500'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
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
    delete.retention.ms: '86400000'
    min.cleanable.dirty.ratio: '0.01'
    min.insync.replicas: '2'
    retention.ms: '-1'
    segment.ms: '2000'
    walrus.rollover.leader: rotate
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  in-flight: 1
  compression: zstd
  pause-ms: 60
  gives-up-ms: 8000
- name: consumer-2
  topic: orders
  kind: consumer
  fetching:
    isolation: uncommitted
    version: 16
    partition-bytes: 65536
    epochs: true
    sessions: true
  pause-ms: 200
  reread-ms: 3000
- name: queue-3
  topic: orders
  kind: queue
  workers: 1
  lock-ms: 2000
  release-percent: 0
  reject-percent: 10
  hold-percent: 0
- name: producer-4
  topic: orders
  kind: producer
  idempotent: true
  in-flight: 5
  compression: none
  pause-ms: 200
events:
- at-ms: 10610
  fault:
    kind: flap
    target:
      who: controller
    every-ms: 728
    for-ms: 6273
- at-ms: 10688
  fault:
    kind: stop
    target:
      who: group-coordinator
      partition: 2
    for-ms: 133
- at-ms: 11784
  fault:
    kind: empty-drive
    target:
      who: leader
      topic: orders
      partition: 2
    for-ms: 684
- at-ms: 21825
  scene:
    kind: give-up-disk
    script:
      seed: 298555
      steps: 25
      partitions: 3
      replicas: 1
      keeping: plain
      ballast-mib: 0
- at-ms: 31701
  fault:
    kind: stop
    target:
      who: node
      position: 1
    for-ms: 1234
- at-ms: 32039
  operation:
    kind: rollover-storm
    for-ms: 3658
