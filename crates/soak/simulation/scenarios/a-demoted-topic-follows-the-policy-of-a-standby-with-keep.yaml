# The source stops compacting just before a switch to a standby with `keep`, which has not copied that yet.
# The demoted site must still take the next change of the policy.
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
        standby: small
        steps:
        - { kind: stop-compacting }
        - { kind: switch, pause-ms: 0 }
        - { kind: start-compacting }
        - { kind: switch, pause-ms: 0 }
