# yaml-language-server: $schema=schema.json
#
# A night: an hour for each family of faults, then all together. Each fault is drawn by the seed and
# followed by quiet, in which the cluster has to recover.
#
#   walrusctl playbook run playbooks/soak-8h.yaml
#   walrusctl playbook run playbooks/soak-8h.yaml --set hour=5m    the same in 40 minutes

playbook: 1
about: Eight hours of faults of all kinds lose nothing that was acknowledged

vars:
  hour: 1h

cluster:
  nodes: 5

topics:
  orders:
    partitions: 12
    replication-factor: 3
    config:
      min.insync.replicas: 2

workloads:
  writers:
    produce: orders
    clients: 3
    rate: 500/s
    value-size: 100 to 2KiB
    compression: all
  readers:
    consume: orders
    group: readers
    clients: 3
    churn: 5m
  jobs:
    text: jobs
    clients: 2
    rate: 10/s
  tenants:
    churn-topics: tenant
    lifetime: 2m

phases:
  # `&processes` names the list, `*processes` repeats it below.
  processes:
    lasts: ${hour}
    random:
      quiet: 20s to 1m
      any-of: &processes
        - {kill: random, for: 20s}
        - {kill: 2 random, for: 10s}
        - {kill: all, for: 5s}
        - {pause: random, for: 30s}
        - {restart: controller}
        - {rolling-restart: all}

  network:
    lasts: ${hour}
    random:
      quiet: 20s to 1m
      any-of: &network
        - {isolate: random, for: 30s}
        - {isolate: leader of orders/0, direction: in, for: 30s}
        - {isolate: controller, direction: out, for: 30s}
        - {cut: random, for: 1m}
        - {delay: random, by: 100ms, for: 1m}
        - {reset: all, every: 5s, for: 30s}
        - {loss: random, share: 2%, for: 1m}
        - {throttle: random, to: 200KiB/s, for: 1m}

  disks and clocks:
    lasts: ${hour}
    random:
      quiet: 20s to 1m
      any-of: &disks
        - {slow-disk: random, by: 100ms, for: 1m}
        - {full-disk: random, for: 1m}
        - {failing-disk: random, for: 20s}
        - {clock: random, by: 1h, for: 1m}
        - {clock: random, by: -1h, for: 1m}

  membership:
    lasts: ${hour}
    random:
      quiet: 1m to 2m
      any-of: &membership
        - {drain: random, for: 1m}
        - {replace: random}
        - {rollover: 20/s, for: 30s}
        - {move-leaders: orders}
        - {transfer-controller: }

  everything:
    lasts: ${hour}
    random: &everything
      quiet: 20s to 2m
      # A list in the list counts with each of its faults.
      any-of: [*processes, *network, *disks, *membership]

  everything again:
    lasts: ${hour}
    random: *everything

  faster:
    lasts: ${hour}
    random:
      quiet: 5s to 20s
      any-of: [*processes, *network, *disks]

  calm:
    lasts: ${hour}
