seed: 5676
lasts-ms: 1000
cluster:
  nodes: 1
  racks: []
  workers: 1
  wal-ring-kib: 16384
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '2000'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100'
    repair.delay-ms: '2000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '0'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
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
      seed: 806322
      steps: 30
      partitions: 2
      replicas: 3
      keeping: plain
      ballast-mib: 0
    plan:
      nodes: 3
      rest-ms: 300
      busy-steps: 0
      strikes:
      - after-ms: 3126
        node: 1
        damage:
          files: sealed-segment
          all: true
          harm: missing
          seed: 705438
        meanwhile: killed
        down-ms: 1500
      - after-ms: 361
        node: 2
        damage:
          files: open-segment
          harm: misdirected-write
          seed: 619390
        meanwhile: stopped
        down-ms: 1500
