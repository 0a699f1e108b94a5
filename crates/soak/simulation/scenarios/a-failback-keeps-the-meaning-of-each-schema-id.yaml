# Both sites register other schemas as the same version while they are cut apart, and both work the queue.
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
    registry.port: '8081'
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
    kind: link
    link:
      nodes: 1
      troubles: []
      story:
        kind: application
        starts-at: second
        partitions: 1
        standby: full
        steps:
        - kind: disaster
          outage: down
          at-new-site: [{ kind: write-with, schema: 1 }, { kind: work-queue }]
          at-old-site: [{ kind: write-with, schema: 2 }, { kind: work-queue }, { kind: grant, user: 1 }]
        - { kind: switch, pause-ms: 0 }
