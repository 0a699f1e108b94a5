# An isolated coordinator cannot commit the write of a queue, and must not show its start offset.
seed: 62
lasts-ms: 28000
cluster:
  nodes: 4
  racks: []
  workers: 1
  wal-ring-kib: 16384
  metadata-ring-kib: 128
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '2000'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100'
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
  partitions: 1
  replicas: 3
  config:
    retention.ms: '-1'
    segment.bytes: '32768'
    segment.ms: '5000'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  in-flight: 1
  compression: none
  pause-ms: 200
  gives-up-ms: 1500
  large-mib: 20
- name: consumer-2
  topic: orders
  kind: consumer
  fetching:
    isolation: committed
    version: 13
    partition-bytes: 65536
    epochs: false
    sessions: false
  pause-ms: 200
  reread-ms: 10000
- name: producer-3
  topic: orders
  kind: producer
  idempotent: true
  in-flight: 2
  compression: none
  pause-ms: 200
  large-mib: 20
- name: queue-4
  topic: orders
  kind: queue
  workers: 1
  lock-ms: 2000
  release-percent: 10
  reject-percent: 0
  hold-percent: 0
events:
- at-ms: 4898
  scene:
    kind: give-up-disk
    script:
      seed: 264610
      steps: 12
      partitions: 1
      replicas: 1
      keeping: compacted
      segment-bytes: 1024
      ballast-mib: 0
- at-ms: 5167
  fault:
    kind: slow-links
    target:
      who: node
      position: 3
    delay-ms: 30
    for-ms: 2158
- at-ms: 5174
  operation:
    kind: transfer-raft
    position: 1
- at-ms: 5186
  operation:
    kind: transfer-raft
    position: 0
- at-ms: 7605
  fault:
    kind: stop
    target:
      who: leader
      topic: orders
      partition: 0
    for-ms: 11731
- at-ms: 10331
  scene:
    kind: grow-metadata
    seed: 259705
    newcomer: joins
- at-ms: 13302
  fault:
    kind: isolate
    target:
      who: group-coordinator
      partition: 2
    direction: outgoing
    for-ms: 5799
- at-ms: 17587
  fault:
    kind: isolate
    target:
      who: group-coordinator
      partition: 2
    direction: incoming
    for-ms: 10561
- at-ms: 18560
  operation:
    kind: move-leader
    topic: orders
    partition: 0
    position: 3
- at-ms: 20498
  fault:
    kind: stop
    target:
      who: leader
      topic: orders
      partition: 2
    for-ms: 588
- at-ms: 20510
  fault:
    kind: isolate
    target:
      who: node
      position: 3
    direction: incoming
    for-ms: 4569
- at-ms: 21204
  fault:
    kind: cut-clients
    target:
      who: node
      position: 2
    direction: incoming
    for-ms: 219
