# The first broker in the link's setting `source` is lost. A demotion sends several requests
# to the source, and responds in time only if they do not each wait for that machine.
seed: 4129
lasts-ms: 20000
cluster:
  nodes: 6
  racks:
  - a
  - b
  - c
  workers: 1
  wal-ring-kib: 8192
  bucket: true
  settings:
    bucket.cache-bytes: 128MiB
    bucket.sample-ms: '10000'
    bucket.snapshot-ms: '60000'
    bucket.tail-ms: '500'
    failover.lease-ms: '1000'
    groups.consumer-heartbeat-ms: '1000'
    groups.consumer-session-ms: '10000'
    groups.dead-letter-auto-create: 'true'
    groups.initial-delay-ms: '0'
    groups.offsets-partitions: '2'
    groups.spent-records-max: '100000'
    repair.delay-ms: '600000'
    repair.mib-per-second: '64'
    segments.check-ms: '500'
    segments.pruned-keep-ms: '5000'
    storage.direct-writes: 'false'
    storage.hot-tail-bytes: 16MiB
    storage.wal-ring-bytes: 64MiB
    topics.auto-create: 'false'
    transactions.partitions: '2'
    transactions.spent-records-max: '100'
topics:
- name: orders
  partitions: 2
  replicas: 2
  config:
    retention.ms: '-1'
    segment.ms: '2000'
    walrus.rollover.leader: rotate
- name: payments
  partitions: 2
  replicas: 3
  config:
    local.retention.ms: '1'
    remote.storage.enable: 'true'
    retention.ms: '-1'
    segment.bytes: '4096'
    walrus.rollover.leader: rotate
workloads: []
events:
- at-ms: 12470
  fault:
    kind: lose-machine
    target:
      who: controller
    for-ms: 853
- at-ms: 12470
  trigger:
    on: registered
    after-ms: 7
    aims: false
  fault:
    kind: power-cut
    target:
      who: all
    for-ms: 4836
- at-ms: 12471
  fault:
    kind: lose-machine
    target:
      who: controller
    for-ms: 1077
- at-ms: 14517
  scene:
    kind: link
    link:
      nodes: 3
      story:
        kind: journey
        starts-at: main
        partitions: 3
        out: promotion
        links-back: true
        home: failover-while-cut-off
      troubles: []
