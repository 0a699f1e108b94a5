# yaml-language-server: $schema=schema.json
#
# The cluster grows, is emptied node by node, and shrinks. `join`, `replace`, `drain` and `remove` take
# as long as the copies of the records take.

playbook: 1
about: Nodes join, are drained, replaced and removed while clients work

topics:
  orders:
    partitions: 6
    replication-factor: 3

workloads:
  writers:
    produce: orders
    rate: 300/s
  readers:
    consume: orders
    group: readers
    clients: 2

phases:
  grow:
    lasts: 90s
    steps:
      - at: 5s
        join:
      - at: 35s
        drain: node 1
        for: 20s
      - at: 70s
        move-leaders: orders

  change:
    lasts: 3m
    steps:
      - at: 5s
        replace: node 2
      - at: 90s
        remove: node 3
      - at: 150s
        transfer-controller:

  calm:
    lasts: 30s
