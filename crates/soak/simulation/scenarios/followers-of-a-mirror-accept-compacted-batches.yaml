# A link begins after its source has compacted the topic. The mirror has several replicas, which get
# batches with fewer records than offsets.
seed: 35
lasts-ms: 10000
cluster:
  nodes: 1
  racks: []
  workers: 2
  wal-ring-kib: 8192
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '10000'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100000'
    repair.delay-ms: '10000'
    repair.mib-per-second: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100000'
topics:
- name: payments
  partitions: 1
  replicas: 1
  config:
    cleanup.policy: compact
    delete.retention.ms: '86400000'
    min.cleanable.dirty.ratio: '0.01'
    retention.ms: '-1'
    segment.bytes: '4096'
    segment.ms: '2000'
workloads:
- name: producer-2
  topic: payments
  kind: producer
  idempotent: true
  in-flight: 5
  compression: none
  pause-ms: 60
events:
- at-ms: 6000
  scene:
    kind: link
    link:
      nodes: 3
      story:
        kind: mirror
        pauses-ms:
        - 2000
      troubles: []
