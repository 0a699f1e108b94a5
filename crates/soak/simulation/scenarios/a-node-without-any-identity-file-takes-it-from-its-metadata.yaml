# Every file that has the identity of a single node is truncated.
seed: 63181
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
    bucket.snapshot-ms: '1000'
    bucket.tail-ms: '500'
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
    groups.spent-records-max: '100000'
    repair.delay-ms: '10000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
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
      seed: 254320
      steps: 16
      partitions: 1
      replicas: 1
      keeping: plain
      ballast-mib: 0
    plan:
      nodes: 1
      rest-ms: 300
      busy-steps: 0
      strikes:
      - after-ms: 402
        node: 0
        damage:
          files: drive
          all: true
          harm: shorter
          seed: 981737
        meanwhile: power-cut
        down-ms: 100
