# A group has committed offsets of the records that the seal gives up.
seed: 5
lasts-ms: 1000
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
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    transactions.partitions: '1'
topics:
- { name: orders, partitions: 1, replicas: 1, config: { retention.ms: '-1' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 500 }
events:
- at-ms: 0
  scene: { kind: unsafe-seal, script: { seed: 5, steps: 25, partitions: 1, replicas: 1, keeping: plain } }
