# A new controller needs a member that lacks more entries than the ring of its log holds.
seed: 99
lasts-ms: 44000
cluster:
  nodes: 1
  racks: []
  workers: 2
  wal-ring-kib: 16384
  metadata-ring-kib: 256
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '2000'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 2
  replicas: 1
  config:
    retention.ms: '-1'
    walrus.rollover.leader: rotate
- name: payments
  partitions: 2
  replicas: 1
  config:
    retention.ms: '-1'
    segment.bytes: '4096'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: false
  in-flight: 5
  compression: none
  pause-ms: 100
- name: producer-2
  topic: payments
  kind: producer
  idempotent: true
  in-flight: 2
  compression: snappy
  pause-ms: 100
- name: queue-3
  topic: orders
  kind: queue
  workers: 2
  lock-ms: 2000
  release-percent: 30
  reject-percent: 0
  hold-percent: 0
- name: consumer-4
  topic: payments
  kind: consumer
  fetching:
    isolation: committed
    version: 12
    partition-bytes: 1048576
    epochs: true
    sessions: false
  pause-ms: 5000
  reread-ms: 10000
- name: group-5
  topic: payments
  kind: group
  protocol: consumer
  members: 2
  fetching:
    isolation: committed
    version: 11
    partition-bytes: 65536
    epochs: true
    sessions: true
  commit-ms: 2000
  commits-epochs: true
  churn-ms: 6000
- name: consumer-6
  topic: orders
  kind: consumer
  fetching:
    isolation: committed
    version: 11
    partition-bytes: 1048576
    epochs: true
    sessions: false
  pause-ms: 200
  reread-ms: 3000
events:
- at-ms: 2413
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 111
    again-after-ms:
    - 0
- at-ms: 6815
  scene:
    kind: grow-metadata
    seed: 428694
    newcomer: returns
- at-ms: 9307
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 363
- at-ms: 9358
  scene:
    kind: uncut
    script:
      seed: 637746
      steps: 12
      partitions: 2
      replicas: 2
      keeping: plain
      ballast-mib: 0
- at-ms: 10118
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 1167
    again-after-ms:
    - 538
- at-ms: 10240
  fault:
    kind: kill
    target:
      who: node
      position: 0
    for-ms: 683
- at-ms: 16882
  fault:
    kind: stop
    target:
      who: node
      position: 0
    for-ms: 962
- at-ms: 18734
  operation:
    kind: rolling-restart
- at-ms: 19313
  fault:
    kind: stop
    target:
      who: node
      position: 0
    for-ms: 1102
- at-ms: 26137
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 683
    again-after-ms:
    - 181
    - 86
- at-ms: 26732
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 1155
    again-after-ms:
    - 3
- at-ms: 27063
  fault:
    kind: power-cut
    target:
      who: node
      position: 0
    for-ms: 240
    again-after-ms:
    - 2
- at-ms: 42546
  fault:
    kind: power-cut
    target:
      who: node
      position: 0
    for-ms: 285
    again-after-ms:
    - 132
    - 8
- at-ms: 43155
  fault:
    kind: kill
    target:
      who: node
      position: 0
    for-ms: 464
- at-ms: 43440
  fault:
    kind: power-cut
    target:
      who: node
      position: 0
    for-ms: 1055
