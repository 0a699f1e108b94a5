# yaml-language-server: $schema=schema.json
#
# Start here: two minutes, a cluster of its own, one fault of each common kind.
#
#   walrusctl playbook run playbooks/smoke.yaml

playbook: 1
about: A leader dies, a node hangs, another one is cut off; nothing that was acknowledged is lost

cluster:
  nodes: 3

topics:
  orders:
    partitions: 6
    replication-factor: 3
    config:
      # Each acknowledged record is on two disks at least.
      min.insync.replicas: 2

workloads:
  writers:
    produce: orders
    clients: 2
    rate: 200/s
    compression: [none, lz4]
  readers:
    consume: orders
    group: readers
    clients: 2

phases:
  warm-up:
    lasts: 10s

  faults:
    lasts: 90s
    steps:
      # Who leads a partition is looked up when the fault begins.
      - at: 0s
        kill: leader of orders/0
        for: 10s
      - at: 30s
        pause: random
        for: 10s
      - at: 60s
        isolate: controller
        for: 10s

  calm:
    lasts: 20s

expect:
  recovery: 60s
  records: 5000
