# yaml-language-server: $schema=schema.json
#
# All nodes are lost with their data, four times. The checker compares the log with the plan of each
# restore: what the plan names is there, what it cuts off is gone, and consumers skip nothing.

playbook: 1
about: A cluster that was lost comes back from its bucket as the plan says, and its clients continue

vars:
  bucket: folder
  # With a bucket of your own, use `latest`: the runner damages only its own.
  last: damaged-segment

cluster:
  bucket: ${bucket}
  settings:
    segments.bytes-max: 256KiB
    segments.check-ms: 200
    groups.offsets-partitions: 3
    bucket.tail-ms: 1000
    bucket.snapshot-ms: 2000

topics:
  orders:
    partitions: 3
    replication-factor: 3

workloads:
  writers:
    produce: orders
    rate: 300/s
    value-size: 500
  readers:
    consume: orders
    group: readers
    client-config:
      auto.offset.reset: earliest

phases:
  all nodes are lost:
    lasts: 40s
    steps:
      - at: 20s
        restore: latest

  back to an earlier time:
    lasts: 40s
    steps:
      - at: 10s
        restore: earlier-time
        for: 8s

  the old cluster returns:
    lasts: 40s
    steps:
      - at: 10s
        restore: old-cluster
        for: 20s

  a damaged segment:
    lasts: 40s
    steps:
      - at: 10s
        restore: ${last}

  calm:
    lasts: 20s
