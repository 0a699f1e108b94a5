# yaml-language-server: $schema=schema.json
#
# Every partition gets a new segment again and again, while leaders move and retention deletes the old
# ones. Each of these is one command in the metadata.

playbook: 1
about: Thousands of segments are sealed, moved and deleted under load

topics:
  orders:
    partitions: 24
    replication-factor: 3
  # Retention may delete what its readers have not read, so nobody reads it.
  events:
    partitions: 6
    replication-factor: 3

workloads:
  writers:
    produce: orders
    clients: 2
    rate: 500/s
  readers:
    consume: orders
    group: readers
    clients: 2
  events:
    produce: events
    rate: 200/s

phases:
  storm:
    lasts: 2m
    steps:
      - at: 5s
        rollover: 20/s
        for: 1m
      - at: 20s
        move-leaders: orders
      - at: 30s
        retention: events
        to: 10KiB
        for: 30s
      # Leaders die in the middle of their rollovers.
      - at: 40s
        kill: random
        for: 10s
      - at: 70s
        configure: segments.entries-max
        to: 500
        for: 20s

  calm:
    lasts: 20s
