# yaml-language-server: $schema=schema.json
#
# The nodes keep 2 MiB of each partition, and 20 MiB have been written to each when the readers
# start at the beginning. The writers go on meanwhile, and a leader is killed.

playbook: 1
about: A topic of ten times the local retention is read from its beginning while it is written

vars:
  bucket: folder

cluster:
  bucket: ${bucket}
  settings:
    segments.bytes-max: 1MiB
    segments.check-ms: 200
    bucket.cache-bytes: 64MiB

topics:
  orders:
    partitions: 3
    replication-factor: 3
    config:
      remote.storage.enable: true
      local.retention.bytes: 2097152

workloads:
  writers:
    produce: orders
    rate: 400/s
    value-size: 4KiB
  readers:
    consume: orders
    phases: [reading]

phases:
  writing:
    lasts: 40s

  reading:
    lasts: 30s
    steps:
      - at: 1s
        kill: leader of orders/0
        for: 5s
