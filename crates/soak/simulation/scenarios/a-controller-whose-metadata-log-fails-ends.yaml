# The drive of the controller fills up completely, so its metadata log fails while it leads.
# The node must end, and not spin.
seed: 130
lasts-ms: 24000
cluster:
  nodes: 4
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 8192
  metadata-ring-kib: 256
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '2000'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100000'
    repair.delay-ms: '600000'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 3
  replicas: 3
  config:
    min.insync.replicas: '2'
    retention.ms: '-1'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  in-flight: 2
  compression: snappy
  pause-ms: 200
  gives-up-ms: 8000
- name: group-2
  topic: orders
  kind: group
  protocol: classic
  members: 2
  fetching:
    isolation: committed
    version: 12
    partition-bytes: 65536
    epochs: false
    sessions: true
    rack: a
  commit-ms: 2000
  commits-epochs: true
- name: producer-3
  topic: orders
  kind: producer
  idempotent: true
  in-flight: 5
  compression: none
  pause-ms: 200
- name: producer-4
  topic: orders
  kind: producer
  idempotent: false
  in-flight: 5
  compression: none
  pause-ms: 200
events:
- at-ms: 1580
  fault:
    kind: empty-drive
    target:
      who: follower
      topic: orders
      partition: 2
      position: 3
    for-ms: 74
- at-ms: 7360
  fault:
    kind: full-drive
    target:
      who: node
      position: 0
    free-mib: 200
    for-ms: 11497
- at-ms: 8505
  fault:
    kind: full-drive
    target:
      who: all
    free-mib: 270
    for-ms: 831
- at-ms: 8570
  fault:
    kind: slow-drive
    target:
      who: group-coordinator
      partition: 0
    delay-ms: 1100
    for-ms: 751
- at-ms: 8572
  fault:
    kind: slow-drive
    target:
      who: all
    delay-ms: 1100
    for-ms: 809
- at-ms: 9433
  fault:
    kind: slow-drive
    target:
      who: rack
      position: 2
    delay-ms: 250
    for-ms: 12611
- at-ms: 10075
  fault:
    kind: lose-drive
    target:
      who: transaction-coordinator
      partition: 2
    after-ms: 14524
    afterwards: removed
- at-ms: 14856
  fault:
    kind: full-drive
    target:
      who: all
    free-mib: 200
    for-ms: 1058
- at-ms: 16381
  fault:
    kind: full-drive
    target:
      who: transaction-coordinator
      partition: 2
    free-mib: 0
    for-ms: 6171
- at-ms: 16737
  fault:
    kind: slow-drive
    target:
      who: leader
      topic: orders
      partition: 2
    delay-ms: 10
    for-ms: 391
- at-ms: 17373
  fault:
    kind: full-drive
    target:
      who: majority
      position: 1
    free-mib: 200
    for-ms: 542
