# The leader dies while one of its followers is cut off from it.
seed: 1
lasts-ms: 3000
cluster:
  nodes: 3
  racks: []
  workers: 1
  wal-ring-kib: 8192
  bucket: false
  settings:
    failover.lease-ms: '1000'
    groups.offsets-partitions: '1'
    segments.check-ms: '500'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    transactions.partitions: '1'
topics:
- { name: orders, partitions: 1, replicas: 3, config: { retention.ms: '-1' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 20 }
events:
- at-ms: 1000
  fault: { kind: cut-link, target: { who: leader, topic: orders, partition: 0 }, other: 0, direction: both, for-ms: 1000 }
- at-ms: 1500
  fault: { kind: kill, target: { who: leader, topic: orders, partition: 0 }, for-ms: 3000 }
