# A full drive ends the Raft of a node just before its SIGTERM. The node must end with that failure,
# and not spend half of node.stop-ms on rolls that it cannot finish.
seed: 20277
lasts-ms: 34000
cluster:
  nodes: 3
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 16384
  metadata-ring-kib: 256
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '5000'
    bucket.tail-ms: '10000'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
    groups.spent-records-max: '100'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'false'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 3
  replicas: 2
  config:
    retention.ms: '-1'
    segment.ms: '2000'
    walrus.rollover.leader: rotate
- name: payments
  partitions: 1
  replicas: 2
  config:
    retention.ms: '-1'
    segment.bytes: '4096'
    walrus.rollover.leader: rotate
workloads:
- name: transactions-1
  topic: orders
  kind: transactions
  protocol: v2
  timeout-ms: 10000
  in-flight: 5
  compression: none
  pause-ms: 60
  long-percent: 0
  abort-percent: 20
  death-percent: 20
- name: transactions-2
  topic: payments
  kind: transactions
  protocol: v1
  timeout-ms: 10000
  in-flight: 5
  compression: none
  pause-ms: 100
  long-percent: 10
  abort-percent: 50
  death-percent: 20
- name: queue-3
  topic: orders
  kind: queue
  workers: 2
  lock-ms: 2000
  release-percent: 10
  reject-percent: 10
  hold-percent: 0
- name: queue-4
  topic: orders
  kind: queue
  workers: 1
  lock-ms: 2000
  release-percent: 10
  reject-percent: 10
  hold-percent: 3
- name: transactions-5
  topic: orders
  kind: transactions
  protocol: v2
  timeout-ms: 3000
  in-flight: 2
  compression: none
  pause-ms: 60
  long-percent: 0
  abort-percent: 0
  death-percent: 20
- name: transactions-6
  topic: orders
  kind: transactions
  protocol: v2
  timeout-ms: 5000
  in-flight: 2
  compression: zstd
  pause-ms: 60
  long-percent: 40
  abort-percent: 50
  death-percent: 5
events:
- at-ms: 9996
  fault:
    kind: failing-flushes
    target:
      who: group-coordinator
      partition: 2
    percent: 20
    for-ms: 2160
- at-ms: 11020
  operation:
    kind: drain
    target:
      who: follower
      topic: orders
      partition: 1
      position: 1
    for-ms: 10268
- at-ms: 24816
  fault:
    kind: full-drive
    target:
      who: leader
      topic: orders
      partition: 2
    free-mib: 200
    for-ms: 92
- at-ms: 24898
  fault:
    kind: full-drive
    target:
      who: transaction-coordinator
      partition: 1
    free-mib: 32
    for-ms: 902
- at-ms: 24920
  fault:
    kind: full-drive
    target:
      who: rack
      position: 1
    free-mib: 270
    for-ms: 2950
- at-ms: 24920
  scene:
    kind: grow-metadata
    seed: 913780
    newcomer: joins
- at-ms: 24955
  fault:
    kind: full-drive
    target:
      who: node
      position: 1
    free-mib: 0
    for-ms: 445
- at-ms: 25023
  fault:
    kind: failing-flushes
    target:
      who: leader
      topic: orders
      partition: 2
    percent: 2
    for-ms: 4305
- at-ms: 25023
  operation:
    kind: rolling-restart
- at-ms: 26299
  operation:
    kind: drain
    target:
      who: node
      position: 2
    for-ms: 122
