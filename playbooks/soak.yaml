# yaml-language-server: $schema=schema.json
#
# Mixed load and mixed faults for as long as you like:
#
#   walrusctl playbook run playbooks/soak.yaml --set duration=2h
#   SOAK_LONG_DURATION_SEC=7200 make soak-test-long

playbook: 1
about: All kinds of clients work while nodes, connections and disks fail

vars:
  duration: 5m

topics:
  orders:
    partitions: 6
    replication-factor: 3
  # Few keys get most records, so that some partitions are busy and others idle.
  clicks:
    partitions: 12
    replication-factor: 3

workloads:
  orders:
    produce: orders
    clients: 2
    rate: 300/s
    compression: all
  clicks:
    produce: clicks
    rate: 500/s
    value-size: 32 to 10KiB
    skew: 1.1
  billing:
    consume: orders
    group: billing
    clients: 3
  # A member leaves and another one joins, which makes the group share its partitions again.
  analysis:
    consume: clicks
    group: analysis
    clients: 3
    churn: 30s
  jobs:
    text: jobs
    clients: 2
    rate: 10/s

phases:
  faults:
    lasts: ${duration}
    random:
      quiet: 10s to 20s
      any-of:
        - kill: random
          for: 10s
        - restart: random
        - pause: random
          for: 15s
        - isolate: random
          for: 15s
        - delay: random
          by: 50ms
          for: 20s
        - slow-disk: random
          by: 20ms
          for: 20s
        - rollover: 10/s

  calm:
    lasts: 30s
