seed: 7065
lasts-ms: 1000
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
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100000'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'false'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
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
      seed: 584025
      steps: 30
      partitions: 1
      replicas: 1
      keeping: plain
      ballast-mib: 0
    plan:
      nodes: 1
      rest-ms: 8000
      busy-steps: 0
      strikes:
      - after-ms: 0
        node: 0
        damage:
          files: sealed-segment
          all: true
          harm: missing
          seed: 32159
        meanwhile: killed
        down-ms: 100
      - after-ms: 246
        node: 0
        damage:
          files: sealed-segment
          harm: lost-write
          seed: 32159
        meanwhile: running
        down-ms: 100
