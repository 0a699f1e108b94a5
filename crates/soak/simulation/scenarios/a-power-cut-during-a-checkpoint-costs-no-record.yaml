# Large batches fill the write-ahead log of the only replica again and again, on a slow drive.
seed: 2
lasts-ms: 3000
cluster:
  nodes: 1
  racks: []
  workers: 1
  wal-ring-kib: 8192
  bucket: false
  settings:
    failover.lease-ms: '1000'
    groups.offsets-partitions: '1'
    segments.check-ms: '500'
    storage.direct-writes: 'false'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    transactions.partitions: '1'
topics:
- { name: orders, partitions: 3, replicas: 1, config: { retention.ms: '-1' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 20, large-mib: 48 }
events:
- at-ms: 0
  fault: { kind: slow-drive, target: { who: node, position: 0 }, delay-ms: 10, for-ms: 12000 }
- at-ms: 1187
  fault: { kind: power-cut, target: { who: node, position: 0 }, for-ms: 100 }
- at-ms: 4173
  fault: { kind: power-cut, target: { who: node, position: 0 }, for-ms: 100 }
- at-ms: 7739
  fault: { kind: power-cut, target: { who: node, position: 0 }, for-ms: 100 }
- at-ms: 10346
  fault: { kind: power-cut, target: { who: node, position: 0 }, for-ms: 100 }
