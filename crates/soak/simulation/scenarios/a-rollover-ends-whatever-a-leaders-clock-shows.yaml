# A rollover ends although the wall clock of a leader is an hour behind when it starts.
seed: 6138
lasts-ms: 16000
cluster:
  nodes: 3
  racks: []
  workers: 1
  wal-ring-kib: 16384
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '2000'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100'
    repair.delay-ms: '10000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100'
topics:
- name: orders
  partitions: 2
  replicas: 2
  config:
    retention.ms: '-1'
    segment.bytes: '4096'
- name: payments
  partitions: 3
  replicas: 2
  config:
    local.retention.ms: '1'
    remote.storage.enable: 'true'
    retention.ms: '-1'
    segment.ms: '2000'
workloads:
- name: producer-1
  topic: orders
  kind: producer
  idempotent: false
  acks: all
  in-flight: 2
  compression: none
  pause-ms: 200
events:
- at-ms: 2000
  fault:
    kind: clock-jump
    target:
      who: leader
      topic: payments
      partition: 0
    ahead-ms: -3600000
    for-ms: 3000
- at-ms: 3000
  operation:
    kind: rollover
