# The demoted site still has the queue loaded when it follows a deletion, and saves the new start.
# That must not count as work of the group there.
seed: 10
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
        standby: late
        link-back-after-ms: 2000
        steps:
        - { kind: delete-records }
        - { kind: switch, pause-ms: 0 }
        - { kind: work, chores: [{ kind: work-queue }, { kind: write }] }
        - { kind: delete-records }
        - { kind: check }
