# The write-ahead log of the metadata has a bad sector, and the node is recovered.
seed: 30402
lasts-ms: 1000
cluster:
  nodes: 1
  racks: []
  workers: 1
  wal-ring-kib: 16384
  metadata-ring-kib: 256
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '5000'
    bucket.tail-ms: '2000'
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
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'false'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '2'
    transactions.spent-records-max: '100'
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
      seed: 456610
      steps: 16
      partitions: 1
      replicas: 1
      keeping: plain
      ballast-mib: 0
    plan:
      nodes: 1
      rest-ms: 0
      busy-steps: 0
      strikes:
      - after-ms: 0
        node: 0
        damage:
          files: metadata
          all: true
          harm: missing
          seed: 354892
        meanwhile: power-cut
        down-ms: 1500
      - after-ms: 0
        node: 0
        damage:
          files: write-ahead-log
          harm: unreadable-sector
          seed: 426651
        meanwhile: power-cut
        down-ms: 4000
      - after-ms: 268
        node: 0
        damage:
          files: open-segment
          all: true
          harm: missing
          seed: 180982
        meanwhile: killed
        down-ms: 100
