# yaml-language-server: $schema=schema.json
#
# Segments of 200 records: each partition moves to a new segment every few seconds, and mostly to
# another leader.

playbook: 1
about: Records are read in order across hundreds of segments

topics:
  orders:
    partitions: 3
    replication-factor: 3
    config:
      walrus.segment.entries: 200
      # The next replica leads the next segment.
      walrus.rollover.leader: rotate

workloads:
  writers:
    produce: orders
    clients: 3
    rate: 300/s
  readers:
    consume: orders
    group: readers
    clients: 3

phases:
  load:
    lasts: 1m
