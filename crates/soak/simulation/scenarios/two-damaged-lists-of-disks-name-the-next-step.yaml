# Both disks.json and its copy are truncated.
seed: 60532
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
    failover.lease-ms: '2000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '1'
    groups.spent-records-max: '100'
    repair.delay-ms: '2000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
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
      seed: 712385
      steps: 30
      partitions: 2
      replicas: 1
      keeping: plain
      ballast-mib: 0
    plan:
      nodes: 4
      rest-ms: 300
      busy-steps: 0
      strikes:
      - after-ms: 1966
        node: 2
        damage:
          files: drive
          all: true
          harm: older
          seed: 512967
        meanwhile: killed
        down-ms: 100
      - after-ms: 2550
        node: 2
        damage:
          files: drive
          all: true
          harm: shorter
          seed: 408972
        meanwhile: killed
        down-ms: 100
      removal:
        after-ms: 1208
        node: 1
