# yaml-language-server: $schema=schema.json
#
# All nodes at once, three times: in order, by kill -9, and again while they recover.

playbook: 1
about: A cluster that was switched off as a whole comes back with every record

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

phases:
  all nodes end:
    lasts: 2m
    steps:
      - at: 10s
        restart: all
      - at: 40s
        kill: all
        for: 5s
      # The second one meets nodes that read their logs.
      - at: 70s
        kill: all
        for: 1s
      - at: 75s
        kill: all
        for: 1s

  calm:
    lasts: 20s
