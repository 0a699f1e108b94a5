# The tails in the bucket have only the first of the batches on a page with a bad sector.
seed: 40098
lasts-ms: 1000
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
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '500'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100000'
    repair.delay-ms: '10000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'false'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100000'
topics:
- name: orders
  partitions: 1
  replicas: 1
  config: {}
workloads: []
events:
- at-ms: 0
  scene:
    kind: damage-files
    script:
      seed: 294306
      steps: 16
      partitions: 1
      replicas: 1
      keeping: compacted
      ballast-mib: 0
    plan:
      nodes: 1
      bucket: true
      rest-ms: 300
      busy-steps: 6
      strikes:
      - after-ms: 233
        node: 0
        damage:
          files: open-segment
          harm: unreadable-sector
          seed: 816620
        meanwhile: stopped
        down-ms: 100
