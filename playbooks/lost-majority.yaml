# yaml-language-server: $schema=schema.json
#
# Two of three nodes are lost with their data, twice. The checker compares the log with the plan of
# `walrusd recover`: what it names is there, what it cuts off is gone, and consumers skip nothing.

playbook: 1
about: A cluster that has lost its majority comes back as the plan says, and its clients continue

cluster:
  settings:
    segments.bytes-max: 256KiB
    groups.offsets-partitions: 3

topics:
  orders: {partitions: 3, replication-factor: 3}

workloads:
  writers: {produce: orders, rate: 300/s, value-size: 500}
  readers:
    consume: orders
    group: readers
    client-config: {auto.offset.reset: earliest}

phases:
  two disks are lost:
    lasts: 40s
    steps:
      - {at: 15s, recover: n3}

  the survivor was down before:
    lasts: 45s
    steps:
      - {at: 10s, recover: n2, for: 8s}

  calm:
    lasts: 15s
