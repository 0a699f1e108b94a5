# yaml-language-server: $schema=schema.json
#
# The network between nodes fails in all shapes; clients reach every node all the time. Needs network
# namespaces or the runner's proxy: `walrusctl playbook run` says before the run if both are missing.

playbook: 1
about: No record is lost and none has two leaders while nodes cannot reach each other

cluster:
  nodes: 5

topics:
  orders:
    partitions: 10
    replication-factor: 3
    config:
      min.insync.replicas: 2

workloads:
  writers:
    produce: orders
    clients: 2
    rate: 500/s
  readers:
    consume: orders
    group: readers
    clients: 2

phases:
  cuts:
    lasts: 4m
    steps:
      - at: 5s
        isolate: leader of orders/0
        for: 20s
      # Two of five: the other three go on.
      - at: 40s
        isolate: 2 random
        for: 20s
      # The connection of two nodes breaks, and both reach all others.
      - at: 75s
        cut: controller
        for: 20s
      # One way: the node still sends, and receives no answer.
      - at: 110s
        isolate: leader of orders/0
        direction: in
        for: 20s
      - at: 145s
        isolate: controller
        direction: out
        for: 20s
      # Open connections continue, so only new ones show the fault.
      - at: 180s
        unreachable: controller
        for: 25s

  bad lines:
    lasts: 2m 30s
    steps:
      - at: 5s
        delay: random
        by: 100ms
        for: 20s
      - at: 40s
        reset: all
        every: 2s
        for: 20s
      - at: 75s
        throttle: follower of orders/0
        to: 100KiB/s
        for: 20s
      - at: 110s
        loss: leader of orders/0
        share: 2%
        for: 20s

  calm:
    lasts: 30s
