# A bit flips in the batch that has taken the offsets of lost records. They cannot be given up again.
seed: 7002379
lasts-ms: 1000
cluster:
  nodes: 1
  racks: []
  workers: 2
  wal-ring-kib: 8192
  metadata-ring-kib: 128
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
    repair.delay-ms: '10000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '86400000'
    storage.direct-writes: 'true'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '3'
    transactions.spent-records-max: '100000'
topics:
- { name: orders, partitions: 1, replicas: 1, config: {} }
workloads: []
events:
- at-ms: 0
  scene:
    kind: damage-files
    script: { seed: 703500, steps: 16, partitions: 2, replicas: 1, keeping: plain, segment-bytes: 4096 }
    plan:
      nodes: 1
      rest-ms: 8000
      busy-steps: 0
      strikes:
      - { after-ms: 0, node: 0, damage: { files: open-segment, harm: older, seed: 248025 }, meanwhile: running, down-ms: 1500 }
      - { after-ms: 5721, node: 0, damage: { files: open-segment, harm: flipped-bit, seed: 248025 }, meanwhile: running, down-ms: 4000 }
      - { after-ms: 0, node: 0, damage: { files: open-segment, harm: lost-write, seed: 248025 }, meanwhile: power-cut, down-ms: 100 }
