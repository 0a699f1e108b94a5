# The main thread of a starting node stalls, while the partitions are rolled.
seed: 6
lasts-ms: 3000
cluster:
  nodes: 3
  racks: []
  workers: 2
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
- { name: orders, partitions: 3, replicas: 3, config: { retention.ms: '-1' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 20 }
events:
- at-ms: 1000
  fault: { kind: starve-thread, target: { who: node, position: 2 }, thread: 0, stall-ms: 400, for-ms: 4000, down-ms: 300, rolls: true }
