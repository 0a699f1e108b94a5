# A member with a starved thread writes votes and markers while an uncommitted entry keeps its small ring.
seed: 3489
lasts-ms: 23000
cluster:
  nodes: 1
  racks: []
  workers: 1
  wal-ring-kib: 16384
  metadata-ring-kib: 128
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '5000'
    bucket.tail-ms: '500'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
    groups.spent-records-max: '100000'
    repair.delay-ms: '10000'
    repair.mib-per-second: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '2'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 2
  replicas: 1
  config:
    cleanup.policy: compact
    delete.retention.ms: '86400000'
    min.cleanable.dirty.ratio: '0.01'
    retention.ms: '-1'
    segment.bytes: '32768'
    segment.ms: '5000'
    walrus.rollover.leader: rotate
workloads:
- name: transactions-1
  topic: orders
  kind: transactions
  protocol: v1
  timeout-ms: 5000
  in-flight: 5
  compression: none
  pause-ms: 200
  long-percent: 10
  abort-percent: 50
  death-percent: 0
- name: group-2
  topic: orders
  kind: group
  protocol: consumer
  members: 2
  fetching:
    isolation: uncommitted
    version: 12
    partition-bytes: 65536
    epochs: true
    sessions: false
  commit-ms: 2000
  commits-epochs: false
- name: group-3
  topic: orders
  kind: group
  protocol: consumer
  members: 1
  fetching:
    isolation: committed
    version: 11
    partition-bytes: 1048576
    epochs: true
    sessions: false
  commit-ms: 500
  commits-epochs: true
- name: group-4
  topic: orders
  kind: group
  protocol: consumer
  members: 2
  fetching:
    isolation: committed
    version: 13
    partition-bytes: 65536
    epochs: true
    sessions: true
  commit-ms: 2000
  commits-epochs: true
  churn-ms: 6000
events:
- at-ms: 3369
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 1072
- at-ms: 3369
  trigger:
    on: registered
    after-ms: 0
    aims: false
  fault:
    kind: starve-thread
    target:
      who: node
      position: 0
    thread: 0
    stall-ms: 150
    for-ms: 2442
    down-ms: 76
- at-ms: 3374
  operation:
    kind: join
- at-ms: 3916
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 426
    again-after-ms:
    - 15
    - 197
- at-ms: 3916
  trigger:
    on: registered
    after-ms: 3
    aims: false
  fault:
    kind: starve-thread
    target:
      who: node
      position: 0
    thread: 1
    stall-ms: 150
    for-ms: 4965
    down-ms: 287
    rolls: true
- at-ms: 3924
  trigger:
    on: segment-changed
    after-ms: 3
    aims: false
  fault:
    kind: reset-connections
    target:
      who: all
- at-ms: 4305
  scene:
    kind: link
    link:
      nodes: 1
      story:
        kind: mirror
        pauses-ms:
        - 1777
      troubles:
      - after-ms: 3983
        for-ms: 2343
        kind: power-cut
        position: 0
- at-ms: 5169
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 316
    again-after-ms:
    - 1115
    - 33
- at-ms: 6262
  fault:
    kind: clock-jump
    target:
      who: node
      position: 0
    ahead-ms: -3600000
    for-ms: 2181
- at-ms: 6789
  fault:
    kind: starve-thread
    target:
      who: node
      position: 0
    thread: 0
    stall-ms: 30
    for-ms: 3196
    down-ms: 615
    rolls: true
- at-ms: 6825
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 197
- at-ms: 7119
  fault:
    kind: kill
    target:
      who: node
      position: 0
    for-ms: 671
- at-ms: 10202
  fault:
    kind: clock-jump
    target:
      who: node
      position: 0
    ahead-ms: -2592000000
    for-ms: 5348
- at-ms: 20301
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 406
    again-after-ms:
    - 299
- at-ms: 21071
  operation:
    kind: join
