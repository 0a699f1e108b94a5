# Failovers end in time while a node is isolated in one direction, is paused, or has a hanging drive.
seed: 4
lasts-ms: 100000
cluster:
  nodes: 3
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 8192
  metadata-ring-kib: 128
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '2000'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100'
    repair.delay-ms: '2000'
    repair.mib-per-second: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '0'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 3
  replicas: 2
  config:
    retention.ms: '-1'
    walrus.rollover.leader: keep
- name: payments
  partitions: 2
  replicas: 3
  config:
    cleanup.policy: compact
    delete.retention.ms: '10000'
    min.cleanable.dirty.ratio: '0.01'
    retention.ms: '-1'
    segment.bytes: '4096'
    segment.ms: '2000'
    walrus.rollover.leader: keep
workloads:
- {name: p, topic: orders, kind: producer, idempotent: true, in-flight: 2, compression: none, pause-ms: 300}
events:
- at-ms: 2000
  scene: {kind: nodes-down}
- at-ms: 20000
  scene: {kind: nodes-down}
- at-ms: 38000
  scene: {kind: nodes-down}
- at-ms: 56000
  scene: {kind: nodes-down}
- at-ms: 74000
  scene: {kind: nodes-down}
- at-ms: 92000
  scene: {kind: nodes-down}
