# A client commits for a new group each time.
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
    kind: overload
    script: { seed: 1, steps: 0, partitions: 64, replicas: 3, keeping: plain }
    strain: { by: careless-client, habit: invent-groups }
