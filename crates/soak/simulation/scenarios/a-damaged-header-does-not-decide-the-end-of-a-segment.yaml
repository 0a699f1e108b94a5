seed: 7044
lasts-ms: 1000
cluster:
  nodes: 1
  racks: []
  workers: 2
  wal-ring-kib: 16384
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '500'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
    groups.spent-records-max: '100'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '2'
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
      seed: 543482
      steps: 16
      partitions: 2
      replicas: 2
      keeping: plain
      ballast-mib: 0
    plan:
      nodes: 3
      rest-ms: 0
      busy-steps: 6
      strikes:
      - after-ms: 3627
        node: 2
        damage:
          files: open-segment
          harm: flipped-last-bit
          seed: 383802
        meanwhile: killed
        down-ms: 100
