# yaml-language-server: $schema=schema.json
#
# One node after the other is restarted or killed while clients work.

playbook: 1
about: Clients continue while single nodes end and come back

# Another length for one run: --set duration=10m
vars:
  duration: 2m

topics:
  orders:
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

phases:
  # The faults are drawn by the seed, with quiet before each one.
  restarts:
    lasts: ${duration}
    random:
      quiet: 5s to 10s
      any-of:
        - restart: random
        - kill: random
          for: 10s

  calm:
    lasts: 20s
