# yaml-language-server: $schema=schema.json
#
# Each node gets a second disk. A leader, and then the controller, gets a third, which fills,
# fails and is replaced.

playbook: 1
about: A disk that fills, fails or is drained loses no record, and its node continues

cluster:
  settings: {storage.wal-ring-bytes: 128MiB}

topics:
  orders: {partitions: 6, replication-factor: 3}

workloads:
  writers: {produce: orders, rate: 500/s}
  readers: {consume: orders, group: readers}

phases:
  disks:
    lasts: 90s
    steps:
      - {at: 1s, add-disk: all}
      - {at: 10s, replace-disk: leader of orders/0}
      - {at: 50s, replace-disk: controller}
