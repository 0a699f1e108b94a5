# yaml-language-server: $schema=schema.json
#
# No faults: queues by the text protocol beside Kafka clients.

playbook: 1
about: What is written at one node is read at any other one, in order

topics:
  orders:
    partitions: 3
    replication-factor: 3

workloads:
  # PUT and GET by the text protocol, which creates its topic.
  queue:
    text: logs
    clients: 4
    rate: 20/s
  writers:
    produce: orders
    rate: 200/s
  readers:
    consume: orders

phases:
  load:
    lasts: 1m
