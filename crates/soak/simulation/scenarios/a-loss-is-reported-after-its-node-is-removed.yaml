# An only replica loses records while its node is being removed.
seed: 63294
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
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '10000'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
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
      seed: 413328
      steps: 16
      partitions: 1
      replicas: 1
      keeping: plain
      segment-bytes: 4096
      ballast-mib: 0
    plan:
      nodes: 4
      rest-ms: 8000
      busy-steps: 6
      strikes:
      - after-ms: 1405
        node: 0
        damage:
          files: open-segment
          all: true
          harm: missing
          seed: 521220
        meanwhile: killed
        down-ms: 100
      - after-ms: 469
        node: 3
        damage:
          files: metadata
          harm: misdirected-write
          seed: 315368
        meanwhile: power-cut
        down-ms: 4000
        outage-ms: 100
      removal:
        after-ms: 280
        node: 0
