# yaml-language-server: $schema=schema.json
#
# Nodes with little CPU time or memory, beside careless clients. The log of the run says for how long
# each node was suspended, and how much memory it has used.

playbook: 1
about: Overloaded nodes get slower, keep their memory limit, and lose no record

cluster:
  settings:
    storage.wal-ring-bytes: 64MiB

topics:
  # Frozen consumers take the first topic by name.
  bulk: {partitions: 3, replication-factor: 3}
  orders: {partitions: 6, replication-factor: 3}
  wide: {partitions: 1000, replication-factor: 3}

workloads:
  bulk-writers: {produce: bulk, rate: 10/s, value-size: 64KiB}
  writers: {produce: orders, rate: 100/s}
  readers: {consume: orders, group: readers}

phases:
  cpu:
    lasts: 40s
    steps:
      - {at: 2s, limit-cpu: all, to: 25%, for: 35s}
      - {at: 5s, careless-clients: flood, for: 15s}
      - {at: 21s, careless-clients: reconnect, for: 15s}

  memory:
    lasts: 60s
    steps:
      - {at: 0s, limit-memory: all, to: 256MiB, for: 50s}
      - {at: 15s, careless-clients: invent-groups, for: 20s}
      - {at: 36s, careless-clients: freeze, for: 10s}

  calm:
    lasts: 10s

expect:
  longest-pause: 10s
