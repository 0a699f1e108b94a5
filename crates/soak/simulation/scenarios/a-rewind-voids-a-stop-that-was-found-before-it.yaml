# An operator rewinds a demoted partition while its leader compares the last batch with the source.
# The difference that the leader finds is in the removed records, so it must not stop the mirror.
# The faults only set the timing.
seed: 25444
lasts-ms: 34000
cluster:
  nodes: 5
  racks:
  - a
  - b
  - c
  workers: 2
  wal-ring-kib: 8192
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '10000'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100'
    repair.delay-ms: '2000'
    repair.mib-per-second: '64'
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
  partitions: 2
  replicas: 3
  config:
    retention.ms: '-1'
    segment.ms: '2000'
    walrus.rollover.leader: rotate
- name: payments
  partitions: 3
  replicas: 3
  config:
    min.insync.replicas: '2'
    retention.ms: '-1'
    segment.bytes: '4096'
    walrus.rollover.leader: keep
workloads:
- name: transactions-1
  topic: orders
  kind: transactions
  protocol: v2
  timeout-ms: 3000
  in-flight: 5
  compression: zstd
  pause-ms: 200
  long-percent: 10
  abort-percent: 20
  death-percent: 5
- name: transactions-2
  topic: payments
  kind: transactions
  protocol: v1
  timeout-ms: 3000
  in-flight: 5
  compression: none
  pause-ms: 60
  long-percent: 40
  abort-percent: 0
  death-percent: 0
- name: copier-3
  topic: orders
  kind: group
  protocol: classic
  members: 2
  fetching:
    isolation: committed
    version: 11
    partition-bytes: 65536
    epochs: false
    sessions: true
    rack: c
  commit-ms: 200
  commits-epochs: false
  churn-ms: 15000
  copy:
    to: payments
    protocol: v2
    abort-percent: 20
events:
- at-ms: 16990
  fault:
    kind: empty-drive
    target:
      who: node
      position: 4
    for-ms: 2876
- at-ms: 16990
  trigger:
    on: registered
    after-ms: 0
    aims: false
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 2259
- at-ms: 17009
  trigger:
    on: segment-changed
    after-ms: 2
    aims: false
  fault:
    kind: bridge
    target:
      who: leader
      topic: payments
      partition: 2
    for-ms: 12903
- at-ms: 17117
  trigger:
    on: sealed
    after-ms: 0
    aims: true
  fault:
    kind: bridge
    target:
      who: group-coordinator
      partition: 2
    for-ms: 1965
- at-ms: 20349
  fault:
    kind: empty-drive
    target:
      who: controller
    for-ms: 745
- at-ms: 27141
  fault:
    kind: failing-bucket
    percent: 2
    for-ms: 2876
- at-ms: 27141
  trigger:
    on: fenced
    after-ms: 11
    aims: true
  fault:
    kind: bridge
    target:
      who: group-coordinator
      partition: 0
    for-ms: 556
- at-ms: 27315
  trigger:
    on: sealed
    after-ms: 2
    aims: false
  fault:
    kind: bridge
    target:
      who: leader
      topic: payments
      partition: 2
    for-ms: 2340
- at-ms: 27317
  fault:
    kind: failing-bucket
    percent: 100
    for-ms: 2525
- at-ms: 27584
  fault:
    kind: slow-drive
    target:
      who: group-coordinator
      partition: 2
    delay-ms: 10
    for-ms: 859
- at-ms: 29168
  fault:
    kind: failing-bucket
    percent: 2
    for-ms: 3007
- at-ms: 29581
  operation:
    kind: set-voters
    position: 0
    voters: 5
    for-ms: 12827
- at-ms: 30060
  scene:
    kind: link
    link:
      nodes: 3
      story:
        kind: journey
        starts-at: main
        partitions: 2
        out: failover-while-down
        links-back: true
      troubles:
      - after-ms: 4759
        for-ms: 2610
        kind: cut
      - after-ms: 4146
        for-ms: 1549
        kind: slow
        delay-ms: 200
- at-ms: 32112
  fault:
    kind: slow-drive
    target:
      who: node
      position: 1
    delay-ms: 250
    for-ms: 1502
