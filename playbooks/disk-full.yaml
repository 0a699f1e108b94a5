# yaml-language-server: $schema=schema.json
#
# Disks that are full, slow or broken. A full node takes no records and serves what it has; a node whose
# flush failed ends, because nobody knows what its disk holds.

playbook: 1
about: Partitions move away from disks that fail, and no acknowledged record is lost

topics:
  orders:
    partitions: 6
    replication-factor: 3
    config:
      min.insync.replicas: 2

workloads:
  writers:
    produce: orders
    rate: 300/s
  readers:
    consume: orders
    group: readers

phases:
  disks:
    lasts: 3m
    steps:
      - at: 5s
        full-disk: leader of orders/0
        for: 30s
      - at: 60s
        slow-disk: leader of orders/0
        by: 200ms
        for: 30s
      - at: 120s
        failing-disk: leader of orders/0
        for: 10s

  calm:
    lasts: 30s
