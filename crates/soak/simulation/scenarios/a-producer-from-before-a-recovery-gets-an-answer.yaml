# A recovery leaves no __transaction_state, and a producer from before it sends no FindCoordinator.
seed: 18
lasts-ms: 5000
cluster:
  nodes: 3
  racks:
  - a
  - b
  - c
  workers: 2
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
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100'
    repair.delay-ms: '2000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'false'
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
    local.retention.ms: '1'
    remote.storage.enable: 'true'
    retention.ms: '-1'
    walrus.rollover.leader: keep
- name: payments
  partitions: 2
  replicas: 3
  config:
    local.retention.ms: '1'
    remote.storage.enable: 'true'
    retention.ms: '-1'
workloads: []
events:
- at-ms: 1000
  scene:
    kind: recover
    script:
      seed: 278950
      steps: 40
      partitions: 1
      replicas: 2
      keeping: compacted
      segment-bytes: 1024
      ballast-mib: 0
    missed-steps: 10
