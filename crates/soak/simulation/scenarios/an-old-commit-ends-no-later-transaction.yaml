# The log of the coordinator loses everything after a decision to commit, and that producer has a later transaction open.
seed: 7004931
lasts-ms: 1000
cluster:
  nodes: 1
  racks: []
  workers: 1
  wal-ring-kib: 8192
  metadata-ring-kib: 128
  bucket: false
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '5000'
    bucket.tail-ms: '2000'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '0'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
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
      seed: 920295
      steps: 30
      partitions: 1
      replicas: 1
      keeping: plain
      ballast-mib: 0
    plan:
      nodes: 1
      bucket: true
      rest-ms: 8000
      busy-steps: 0
      strikes:
      - after-ms: 0
        node: 0
        damage:
          files: internal-segment
          harm: flipped-last-bit
          seed: 545769
        meanwhile: killed
        down-ms: 1500
      - after-ms: 0
        node: 0
        damage:
          files: internal-segment
          harm: older
          seed: 545769
        meanwhile: killed
        down-ms: 1500
      - after-ms: 844
        node: 0
        damage:
          files: internal-segment
          harm: shorter
          seed: 545769
        meanwhile: killed
        down-ms: 4000
