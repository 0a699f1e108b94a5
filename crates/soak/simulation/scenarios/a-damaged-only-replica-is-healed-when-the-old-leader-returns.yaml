# A follower is behind, the other has a damaged batch, and the leader is killed. The seal keeps only the damaged
# replica, so the leader must keep its copy.
seed: 3
lasts-ms: 9000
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
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 10, gives-up-ms: 8000 }
events:
- at-ms: 100
  fault: { kind: power-cut, target: { who: follower, topic: orders, partition: 0, position: 1 }, for-ms: 2200 }
- at-ms: 2200
  fault: { kind: flip-wal-bit, target: { who: follower, topic: orders, partition: 0, position: 0 }, seed: 3, for-ms: 20, failover-ms: 10000 }
