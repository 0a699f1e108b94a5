# Topics with one, two and three replicas, in a cluster that grows and whose nodes are stopped and killed.
seed: 1
lasts-ms: 1000
cluster:
  nodes: 1
  racks: []
  workers: 1
  wal-ring-kib: 8192
  bucket: false
  settings:
    failover.lease-ms: '1000'
    groups.offsets-partitions: '1'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '0'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
topics:
- {name: orders, partitions: 1, replicas: 1, config: {}}
workloads: []
events:
- at-ms: 0
  scene: {kind: replica-lists, seed: 1, steps: 4}
