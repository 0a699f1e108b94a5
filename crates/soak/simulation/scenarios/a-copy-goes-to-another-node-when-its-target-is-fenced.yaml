# The target of a copy dies. Another node must get the copy before the only replica is lost too.
seed: 22619
lasts-ms: 23000
cluster:
  nodes: 3
  racks: []
  workers: 2
  wal-ring-kib: 8192
  metadata-ring-kib: 256
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '500'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100000'
    repair.delay-ms: '2000'
    repair.mib-per-second: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '0'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 3
  replicas: 2
  config:
    retention.ms: '-1'
    segment.bytes: '32768'
    segment.ms: '5000'
workloads:
- name: transactions-1
  topic: orders
  kind: transactions
  protocol: v2
  timeout-ms: 5000
  in-flight: 5
  compression: none
  pause-ms: 200
  long-percent: 40
  abort-percent: 20
  death-percent: 5
- name: queue-2
  topic: orders
  kind: queue
  workers: 1
  lock-ms: 2000
  release-percent: 0
  reject-percent: 10
  hold-percent: 3
- name: group-3
  topic: orders
  kind: group
  protocol: consumer
  members: 2
  fetching:
    isolation: uncommitted
    version: 17
    partition-bytes: 1048576
    epochs: false
    sessions: true
  commit-ms: 200
  commits-epochs: true
- name: producer-4
  topic: orders
  kind: producer
  idempotent: true
  acks: all
  in-flight: 5
  compression: none
  pause-ms: 100
  gives-up-ms: 8000
- name: producer-5
  topic: orders
  kind: producer
  idempotent: true
  acks: all
  in-flight: 1
  compression: snappy
  pause-ms: 60
  gives-up-ms: 8000
- name: group-6
  topic: orders
  kind: group
  protocol: classic
  members: 3
  fetching:
    isolation: committed
    version: 16
    partition-bytes: 65536
    epochs: true
    sessions: true
  commit-ms: 2000
  commits-epochs: true
  churn-ms: 6000
- name: text-7
  topic: orders
  kind: text
- name: inspector-8
  topic: orders
  kind: inspector
events:
- at-ms: 7631
  scene:
    kind: link
    link:
      nodes: 3
      story:
        kind: journey
        starts-at: main
        partitions: 1
        out: promotion
        links-back: true
        home: promotion
      troubles:
      - after-ms: 107
        for-ms: 3283
        kind: slow
        delay-ms: 200
- at-ms: 8368
  fault:
    kind: lose-machine
    target:
      who: controller
    for-ms: 82
- at-ms: 8368
  trigger:
    on: fenced
    after-ms: 1
    aims: false
  fault:
    kind: power-cut
    target:
      who: controller
    for-ms: 353
- at-ms: 8368
  trigger:
    on: sealed
    after-ms: 0
    aims: false
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 2088
- at-ms: 8372
  operation:
    kind: other-topic
    name: other-163154
    partitions: 1
    for-ms: 9665
- at-ms: 11331
  operation:
    kind: other-topic
    name: other-728825
    partitions: 4
    for-ms: 2989
- at-ms: 12563
  operation:
    kind: elect-leaders
    topic: orders
- at-ms: 12694
  fault:
    kind: kill
    target:
      who: leader
      topic: orders
      partition: 2
    for-ms: 665
    again-after-ms:
    - 3
- at-ms: 12694
  trigger:
    on: new-controller
    after-ms: 2
    aims: false
  fault:
    kind: starve-thread
    target:
      who: node
      position: 2
    thread: 0
    stall-ms: 30
    for-ms: 4602
    down-ms: 1203
- at-ms: 14620
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 157
- at-ms: 14620
  trigger:
    on: new-controller
    after-ms: 0
    aims: true
  fault:
    kind: starve-thread
    target:
      who: transaction-coordinator
      partition: 0
    thread: 0
    stall-ms: 150
    for-ms: 3005
    down-ms: 565
    rolls: true
- at-ms: 14825
  fault:
    kind: power-cut
    target:
      who: group-coordinator
      partition: 0
    for-ms: 1908
    again-after-ms:
    - 19
    - 138
- at-ms: 14825
  trigger:
    on: fenced
    after-ms: 1
    aims: false
  fault:
    kind: kill
    target:
      who: leader
      topic: orders
      partition: 2
    for-ms: 3040
- at-ms: 15769
  fault:
    kind: lose-machine
    target:
      who: group-coordinator
      partition: 2
    for-ms: 7793
- at-ms: 22129
  fault:
    kind: starve-thread
    target:
      who: leader
      topic: orders
      partition: 2
    thread: 2
    stall-ms: 150
    for-ms: 4540
    down-ms: 93
- at-ms: 22657
  fault:
    kind: starve-thread
    target:
      who: leader
      topic: orders
      partition: 1
    thread: 0
    stall-ms: 150
    for-ms: 3961
    down-ms: 99
    rolls: true
