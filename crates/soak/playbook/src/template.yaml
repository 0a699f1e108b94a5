# yaml-language-server: $schema=schema.json
#
# A playbook: load, faults and what must hold. Start with:
#
#   walrusctl playbook validate FILE    mistakes, with their lines
#   walrusctl playbook explain FILE     what will happen, and when
#   walrusctl playbook run FILE         the run, and its verdict
#
# An editor completes keys if the file that the first line names lies beside this one:
#
#   walrusctl playbook schema >schema.json

playbook: 1
about: A leader dies and a node is cut off; nothing that was acknowledged is lost

# ${rate} stands for the value. Another value for one run: --set rate=5000
vars:
  rate: 1000

# Nodes that the run starts on this machine, and removes afterwards.
# A running cluster instead: `context: NAME`, or `--against NAME` on the command line.
cluster:
  nodes: 3

topics:
  orders:
    partitions: 6
    replication-factor: 3

# What clients do, all the time. Every record is checked: sent, acknowledged, read.
workloads:
  writers:
    produce: orders
    rate: ${rate}/s
    value-size: 100 to 1KiB
  readers:
    consume: orders
    group: readers
    clients: 2

# One after the other. Times of steps count from the beginning of their phase.
phases:
  warm-up:
    lasts: 10s

  leader dies:
    lasts: 40s
    steps:
      - at: 5s
        kill: leader of orders/0
        for: 10s

  # Faults by chance, with quiet between them. `--seed` repeats the choices of a run.
  storm:
    lasts: 2m
    random:
      quiet: 10s to 20s
      any-of:
        - pause: random
          for: 5s
        - isolate: controller
          for: 10s

  calm:
    lasts: 10s

# Budgets. That no acknowledged record is lost, doubled or reordered must always hold.
expect:
  longest-pause: 15s
  recovery: 30s
