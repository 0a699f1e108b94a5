# yaml-language-server: $schema=schema.json
#
# Nine nodes in three zones. Each zone is away for long enough that open segments leave it. The
# cluster is healthy only when every segment has a replica in each zone again.

playbook: 1
about: Clients continue while each of three zones fails in turn, and its replicas come back with it

cluster:
  nodes: 9
  racks: [a, b, c]
  settings:
    storage.wal-ring-bytes: 64MiB
    storage.hot-tail-bytes: 16MiB
    repair.delay-ms: 5s

topics:
  orders:
    partitions: 18
    replication-factor: 3
    config:
      min.insync.replicas: 2
      segment.ms: 5000

workloads:
  writers:
    produce: orders
    rate: 300/s
  readers:
    consume: orders
    group: readers

phases:
  zone a:
    lasts: 40s
    until: healthy
    steps:
      - {at: 10s, kill: rack a, for: 25s}
  zone b:
    lasts: 35s
    until: healthy
    steps:
      - {at: 5s, kill: rack b, for: 25s}
  zone c:
    lasts: 35s
    until: healthy
    steps:
      - {at: 5s, isolate: rack c, for: 25s}

expect:
  longest-pause: 15s
  recovery: 60s
