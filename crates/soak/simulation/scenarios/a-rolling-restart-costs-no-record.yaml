# Each node gets SIGTERM in turn, under load.
seed: 1
lasts-ms: 4000
cluster:
  nodes: 3
  racks: []
  workers: 1
  wal-ring-kib: 8192
  bucket: false
  settings:
    groups.offsets-partitions: '1'
    segments.check-ms: '500'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    transactions.partitions: '1'
topics:
- { name: orders, partitions: 3, replicas: 3, config: { min.insync.replicas: '2', retention.ms: '-1', segment.ms: '2000' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 200 }
events:
- at-ms: 1000
  fault: { kind: stop, target: { who: node, position: 0 }, for-ms: 1000 }
- at-ms: 5000
  fault: { kind: stop, target: { who: node, position: 1 }, for-ms: 1000 }
- at-ms: 9000
  fault: { kind: stop, target: { who: node, position: 2 }, for-ms: 1000 }
