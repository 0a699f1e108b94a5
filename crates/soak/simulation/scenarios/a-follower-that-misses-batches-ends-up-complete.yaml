# Writes of a follower fail and its connections are reset, while the partitions are rolled.
seed: 11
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
- { name: orders, partitions: 2, replicas: 3, config: { retention.ms: '-1' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 20 }
events:
- at-ms: 400
  fault: { kind: slow-links, target: { who: leader, topic: orders, partition: 0 }, delay-ms: 10, for-ms: 2500 }
- at-ms: 500
  fault: { kind: failing-writes, target: { who: follower, topic: orders, partition: 0, position: 0 }, percent: 20, for-ms: 500 }
- at-ms: 628
  operation: { kind: rollover-storm, for-ms: 1500 }
- at-ms: 871
  fault: { kind: reset-connections, target: { who: follower, topic: orders, partition: 0, position: 0 } }
- at-ms: 1080
  fault: { kind: reset-connections, target: { who: follower, topic: orders, partition: 0, position: 0 } }
- at-ms: 1742
  fault: { kind: reset-connections, target: { who: follower, topic: orders, partition: 0, position: 0 } }
- at-ms: 2706
  fault: { kind: reset-connections, target: { who: follower, topic: orders, partition: 0, position: 0 } }
