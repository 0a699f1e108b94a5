# yaml-language-server: $schema=schema.json
#
# As much as the machine can do. `unlimited` sends the next record as soon as the brokers take it;
# every other rate is kept whether or not they keep up.

playbook: 1
about: A minute at full speed, every record checked

topics:
  orders:
    partitions: 12
    replication-factor: 3

workloads:
  writers:
    produce: orders
    clients: 4
    rate: unlimited
    value-size: 1KiB
  readers:
    consume: orders
    clients: 2

phases:
  load:
    lasts: 1m
