# Records are rare, so most partitions of the session are idle when one arrives.
seed: 1
lasts-ms: 6000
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
- { name: orders, partitions: 8, replicas: 1, config: { retention.ms: '-1' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 1000 }
- { name: consumer-2, topic: orders, kind: consumer, fetching: { isolation: committed, version: 12, partition-bytes: 65536, epochs: true, sessions: true }, pause-ms: 10 }
events: []
