# yaml-language-server: $schema=schema.json
#
# From one walrusd to another without a pause for clients, and back to see whether that works too.
# Without variables both are this version: then it is a rolling restart.
#
#   walrusctl playbook run playbooks/rolling-upgrade.yaml --set old=/opt/walrus-0.1/walrusd

playbook: 1
about: Each node is upgraded in turn while clients work

vars:
  old: walrusd
  new: walrusd

cluster:
  nodes: 3
  walrusd: ${old}

topics:
  orders:
    partitions: 6
    replication-factor: 3

workloads:
  writers:
    produce: orders
    rate: 300/s
  readers:
    consume: orders
    group: readers
    clients: 2

phases:
  old version:
    lasts: 20s

  upgrade:
    lasts: 3m
    steps:
      - at: 0s
        upgrade: all
        to: ${new}

  new version:
    lasts: 30s
    steps:
      - at: 0s
        finish-upgrade:
      - at: 10s
        kill: random
        for: 5s
