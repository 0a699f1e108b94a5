# One of two replicas stops responding and a thread of the leader stalls, during rolls.
seed: 103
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
- { name: orders, partitions: 1, replicas: 2, config: { retention.ms: '-1', min.insync.replicas: '1', segment.bytes: '4096' } }
workloads:
- { name: producer-1, topic: orders, kind: producer, idempotent: true, in-flight: 5, compression: none, pause-ms: 300 }
events:
- at-ms: 400
  fault: { kind: starve-thread, target: { who: leader, topic: orders, partition: 0 }, thread: 4, stall-ms: 150, for-ms: 4000 }
- at-ms: 500
  operation: { kind: rollover-storm, for-ms: 3000 }
- at-ms: 1493
  fault: { kind: hanging-drive, target: { who: follower, topic: orders, partition: 0, position: 0 }, for-ms: 2500 }
