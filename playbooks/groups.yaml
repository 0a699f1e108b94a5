# yaml-language-server: $schema=schema.json
#
# Consumers come and go, and the brokers that coordinate them fail. No partition has two readers in one
# generation, and no committed offset goes back.

playbook: 1
about: Consumer groups keep their offsets through rebalances and lost coordinators

topics:
  orders:
    partitions: 12
    replication-factor: 3

workloads:
  writers:
    produce: orders
    rate: 300/s
  steady:
    consume: orders
    group: steady
    clients: 3
  restless:
    consume: orders
    group: restless
    clients: 4
    churn: 10s

phases:
  rebalances:
    lasts: 30s

  coordinators:
    lasts: 2m
    steps:
      - at: 5s
        kill: coordinator of steady
        for: 10s
      - at: 40s
        pause: coordinator of restless
        for: 15s
      - at: 80s
        restart: coordinator of restless

  calm:
    lasts: 20s
