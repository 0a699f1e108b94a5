# A fenced leader votes on the end of its segment and restarts, and the other replica has lost its disk.
# The controller must ask the restarted node to confirm the end, or the partition stays without a leader.
seed: 20547
lasts-ms: 38000
cluster:
  nodes: 3
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 8192
  metadata-ring-kib: 256
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '10000'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
    groups.spent-records-max: '100000'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '0'
    storage.direct-writes: 'false'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 1
  replicas: 3
  config:
    retention.ms: '-1'
    walrus.rollover.leader: rotate
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  acks: all
  in-flight: 5
  compression: snappy
  pause-ms: 60
- name: consumer-2
  topic: orders
  kind: consumer
  fetching:
    isolation: uncommitted
    version: 16
    partition-bytes: 1048576
    epochs: true
    sessions: true
    rack: b
  pause-ms: 100
  reread-ms: 3000
- name: group-3
  topic: orders
  kind: group
  protocol: classic
  members: 3
  fetching:
    isolation: committed
    version: 17
    partition-bytes: 2048
    epochs: true
    sessions: false
    rack: a
  commit-ms: 200
  commits-epochs: true
  churn-ms: 6000
- name: consumer-4
  topic: orders
  kind: consumer
  fetching:
    isolation: committed
    version: 17
    partition-bytes: 65536
    epochs: true
    sessions: true
    rack: c
  pause-ms: 200
  reread-ms: 3000
events:
- at-ms: 14981
  fault:
    kind: lose-drive
    target:
      who: node
      position: 0
    after-ms: 632
    afterwards: returns
- at-ms: 32456
  fault:
    kind: lose-drive
    target:
      who: leader
      topic: orders
      partition: 1
    after-ms: 1454
    afterwards: removed
- at-ms: 33547
  trigger:
    on: sealed
    after-ms: 17
    aims: true
  fault:
    kind: pause
    target:
      who: controller
    for-ms: 9959
- at-ms: 37723
  fault:
    kind: failing-writes
    target:
      who: node
      position: 1
    percent: 20
    for-ms: 705
- at-ms: 37731
  fault:
    kind: full-drive
    target:
      who: controller
    free-mib: 270
    for-ms: 5604
- at-ms: 37740
  fault:
    kind: failing-writes
    target:
      who: group-coordinator
      partition: 0
    percent: 100
    for-ms: 691
- at-ms: 37746
  fault:
    kind: full-drive
    target:
      who: group-coordinator
      partition: 0
    free-mib: 32
    for-ms: 12409
- at-ms: 37763
  scene:
    kind: nodes-down
- at-ms: 38042
  fault:
    kind: full-drive
    target:
      who: transaction-coordinator
      partition: 1
    free-mib: 200
    for-ms: 1170
- at-ms: 39735
  operation:
    kind: elect-leaders
    topic: orders
- at-ms: 39965
  fault:
    kind: pause
    target:
      who: all
    for-ms: 1469
