# Links copy configs every 30 s. Within that time the source stops compacting, and later a config changes
# just before a demotion. The link of the demoted site has its round before the other link.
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
        starts-at: main
        partitions: 1
        standby: full
        link-back-after-ms: 12000
        steps:
        - { kind: stop-compacting }
        - kind: work
          chores: [{ kind: write }, { kind: pause, for-ms: 3000 }, { kind: write }, { kind: pause, for-ms: 3000 }]
        - { kind: check }
        - { kind: work, chores: [{ kind: change-config }] }
        - { kind: switch, pause-ms: 15000 }
