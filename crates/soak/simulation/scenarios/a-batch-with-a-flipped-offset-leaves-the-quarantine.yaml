# A bit flips in the offset of a batch, which then looks like an intact one beyond the end of its segment.
seed: 10
lasts-ms: 12000
cluster:
  nodes: 3
  racks:
  - a
  - b
  - c
  workers: 2
  wal-ring-kib: 16384
  metadata-ring-kib: 128
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '500'
    compaction.threads: '1'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100000'
    raft.replication-connections: '2'
    repair.delay-ms: '10000'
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
    segment.ms: '2000'
- name: payments
  partitions: 1
  replicas: 2
  config:
    cleanup.policy: compact
    delete.retention.ms: '86400000'
    min.cleanable.dirty.ratio: '0.01'
    retention.ms: '-1'
    segment.ms: '2000'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: true
  acks: all
  in-flight: 5
  compression: none
  pause-ms: 100
- name: producer-2
  topic: payments
  kind: producer
  idempotent: true
  acks: all
  in-flight: 5
  compression: none
  pause-ms: 200
  gives-up-ms: 8000
  large-mib: 20
- name: group-3
  topic: orders
  kind: group
  protocol: classic
  members: 3
  fetching:
    isolation: uncommitted
    version: 17
    partition-bytes: 1048576
    epochs: true
    sessions: false
    rack: c
  commit-ms: 500
  commits-epochs: true
- name: consumer-4
  topic: payments
  kind: consumer
  fetching:
    isolation: committed
    version: 16
    partition-bytes: 1048576
    epochs: true
    sessions: true
    rack: b
  pause-ms: 200
  reread-ms: 3000
- name: group-5
  topic: orders
  kind: group
  protocol: classic
  members: 1
  fetching:
    isolation: committed
    version: 17
    partition-bytes: 65536
    epochs: true
    sessions: false
    rack: c
  commit-ms: 2000
  commits-epochs: true
  churn-ms: 6000
- name: producer-6
  topic: payments
  kind: producer
  idempotent: false
  acks: leader
  in-flight: 5
  compression: none
  pause-ms: 100
- name: inspector-7
  topic: payments
  kind: inspector
events:
- at-ms: 235
  fault:
    kind: damage-replica
    target:
      who: leader
      topic: orders
      partition: 0
    damage:
      files: open-segment
      harm: flipped-bit
      seed: 501965
    for-ms: 4133
    down-ms: 100
