# A restore leaves no __transaction_state, and a producer from before it sends no FindCoordinator.
seed: 3
lasts-ms: 5000
cluster:
  nodes: 3
  racks:
  - a
  - b
  - c
  workers: 2
  wal-ring-kib: 16384
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '500'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100000'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'true'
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
    segment.bytes: '4096'
    segment.ms: '2000'
workloads: []
events:
- at-ms: 1000
  scene:
    kind: restore
    script:
      seed: 131155
      steps: 25
      partitions: 1
      replicas: 3
      keeping: compacted
      segment-bytes: 4096
      ballast-mib: 0
    damage:
      object: snapshot
      harm: lost
