# A compacted segment that was given up has no producer state. Health must not blame the disk for that.
seed: 25
lasts-ms: 5000
cluster:
  nodes: 3
  racks: []
  workers: 1
  wal-ring-kib: 16384
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '5000'
    bucket.tail-ms: '10000'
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
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100'
topics:
- name: orders
  partitions: 1
  replicas: 3
  config:
    min.insync.replicas: '2'
    retention.ms: '-1'
    segment.bytes: '4096'
    walrus.rollover.leader: keep
- name: payments
  partitions: 1
  replicas: 3
  config:
    retention.ms: '-1'
    segment.bytes: '32768'
    segment.ms: '5000'
    walrus.rollover.leader: rotate
workloads: []
events:
- at-ms: 1000
  scene:
    kind: give-up-segments
    script:
      seed: 719994
      steps: 40
      partitions: 1
      replicas: 1
      keeping: compacted
      segment-bytes: 4096
      ballast-mib: 0
