# The only replica lacks the file of its open segment after a clean stop.
seed: 1
lasts-ms: 1000
cluster:
  nodes: 1
  racks: []
  workers: 1
  wal-ring-kib: 8192
  bucket: false
  settings:
    groups.offsets-partitions: '1'
    segments.check-ms: '500'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '1'
topics:
- { name: orders, partitions: 1, replicas: 1, config: {} }
workloads: []
events:
- at-ms: 0
  scene:
    kind: damage-files
    script: { seed: 1, steps: 16, partitions: 1, replicas: 1, keeping: plain }
    plan:
      nodes: 1
      rest-ms: 8000
      busy-steps: 0
      strikes:
      - { after-ms: 0, node: 0, damage: { files: open-segment, harm: missing, seed: 1 }, meanwhile: stopped, down-ms: 100 }
