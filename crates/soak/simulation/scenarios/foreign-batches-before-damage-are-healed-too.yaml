# A misdirected write leaves batches that look intact, and the right ones do not fit behind them.
seed: 60700
lasts-ms: 1000
cluster:
  nodes: 1
  racks: []
  workers: 2
  wal-ring-kib: 8192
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
    groups.offsets-partitions: '3'
    groups.spent-records-max: '100000'
    repair.delay-ms: '600000'
    repair.mib-per-second: '1'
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
      seed: 131240
      steps: 16
      partitions: 1
      replicas: 1
      keeping: plain
      ballast-mib: 0
    plan:
      nodes: 1
      bucket: true
      rest-ms: 300
      busy-steps: 0
      strikes:
      - after-ms: 63
        node: 0
        damage:
          files: internal-segment
          harm: misdirected-write
          seed: 554942
        meanwhile: running
        down-ms: 4000
