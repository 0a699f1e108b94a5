# Replicas of a busy partition are shortened, lose a file and get a bad sector, one after the other.
seed: 3
lasts-ms: 4000
cluster:
  nodes: 3
  racks: []
  workers: 1
  wal-ring-kib: 16384
  bucket: false
  settings:
    groups.offsets-partitions: '1'
    repair.delay-ms: '2000'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    transactions.partitions: '2'
topics:
- { name: orders, partitions: 1, replicas: 3, config: { min.insync.replicas: '2', retention.ms: '-1' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 100, gives-up-ms: 8000 }
events:
- at-ms: 1500
  fault: { kind: damage-replica, target: { who: leader, topic: orders, partition: 0 }, damage: { files: open-segment, harm: shorter, seed: 1 }, for-ms: 1500 }
- at-ms: 2000
  fault: { kind: damage-replica, target: { who: follower, topic: orders, partition: 0, position: 0 }, damage: { files: open-segment, harm: missing, seed: 2 }, for-ms: 1500, down-ms: 100 }
- at-ms: 2500
  fault: { kind: damage-replica, target: { who: leader, topic: orders, partition: 0 }, damage: { files: sealed-segment, harm: unreadable-sector, seed: 3 }, for-ms: 500 }
