# yaml-language-server: $schema=schema.json
#
# Many small topics instead of a large one. Each is created, written, read and deleted.

playbook: 1
about: A hundred topics at a time come and go beside steady load

topics:
  orders:
    partitions: 3
    replication-factor: 3

workloads:
  tenants:
    churn-topics: tenant
    topics: 100
    lifetime: 30s
  writers:
    produce: orders
    rate: 200/s
  readers:
    consume: orders

phases:
  load:
    lasts: 90s
