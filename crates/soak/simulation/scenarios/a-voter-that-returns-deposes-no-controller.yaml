# A voter is cut off for longer than openraft's own election timeout.
seed: 1
lasts-ms: 4000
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
  partitions: 1
  replicas: 3
  config:
    retention.ms: '-1'
workloads:
- {name: p, topic: orders, kind: producer, idempotent: true, in-flight: 2, compression: none, pause-ms: 300}
events:
- at-ms: 3000
  fault: {kind: isolate-minority, for-ms: 30000}
