# yaml-language-server: $schema=schema.json
#
# Leaders end in all the ways in which a process can end. The budgets say how long clients may wait.

playbook: 1
about: Another replica leads within seconds when a leader dies, hangs or is stopped

topics:
  orders:
    partitions: 6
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

phases:
  leaders:
    lasts: 2m
    steps:
      - at: 5s
        kill: leader of orders/0
        for: 10s
      # A node that hangs keeps its connections: only its silence shows that something is wrong.
      - at: 35s
        pause: leader of orders/0
        for: 15s
      # In order: the node hands its partitions over before it ends.
      - at: 70s
        restart: leader of orders/0

  controllers:
    lasts: 2m
    steps:
      - at: 5s
        kill: controller
        for: 10s
      - at: 35s
        pause: controller
        for: 15s
      - at: 70s
        transfer-controller:

  calm:
    lasts: 20s

expect:
  longest-pause: 30s
  recovery: 60s
