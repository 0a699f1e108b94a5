# A leader and the controller are not heard, and then they hear nothing. Clients reach all nodes.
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
  fault: { kind: isolate, target: { who: leader, topic: orders, partition: 0 }, direction: outgoing, for-ms: 6000 }
- at-ms: 10000
  fault: { kind: isolate, target: { who: controller }, direction: outgoing, for-ms: 6000 }
- at-ms: 19000
  fault: { kind: isolate, target: { who: leader, topic: orders, partition: 0 }, direction: incoming, for-ms: 6000 }
- at-ms: 28000
  fault: { kind: isolate, target: { who: controller }, direction: incoming, for-ms: 6000 }
