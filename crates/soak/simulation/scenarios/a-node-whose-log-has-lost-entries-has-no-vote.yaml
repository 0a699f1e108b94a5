# A follower is behind, the other loses its newest entries, and the leader is down. The seal must wait for the leader.
# It fails with the planted bug damaged-log-votes.
seed: 3
lasts-ms: 35000
cluster:
  nodes: 5
  racks: []
  workers: 1
  wal-ring-kib: 16384
  bucket: false
  settings:
    failover.lease-ms: '3000'
    groups.offsets-partitions: '1'
    repair.delay-ms: '2000'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    transactions.partitions: '2'
topics:
- { name: orders, partitions: 1, replicas: 3, config: { min.insync.replicas: '2', retention.ms: '-1' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 20, gives-up-ms: 15000 }
events:
- at-ms: 1000
  fault: { kind: flip-wal-bit, target: { who: follower, topic: orders, partition: 0, position: 0 }, seed: 1, for-ms: 20, failover-ms: 7000, heads: true }
- at-ms: 13000
  fault: { kind: flip-wal-bit, target: { who: follower, topic: orders, partition: 0, position: 1 }, seed: 2, for-ms: 20, failover-ms: 7000, heads: true }
- at-ms: 25000
  fault: { kind: flip-wal-bit, target: { who: follower, topic: orders, partition: 0, position: 0 }, seed: 3, for-ms: 20, failover-ms: 7000, heads: true }
