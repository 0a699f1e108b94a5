# yaml-language-server: $schema=schema.json
#
# Each fault happens to a topic of its own, on which a witness has open transactions, groups and
# share groups. There is no bucket, so the replicas are the only copies.

playbook: 1
about: What a running node has is readable, and a partition continues after an accepted loss

cluster:
  settings:
    segments.check-ms: 500
    groups.offsets-partitions: 3
    transactions.partitions: 3

topics:
  orders: {partitions: 3, replication-factor: 3}

workloads:
  writers: {produce: orders, rate: 20/s}
  readers: {consume: orders}

phases:
  calm: {lasts: 5s, until: progress}
  a second failure:
    lasts: 10s
    until: progress
    steps: [{at: 0s, second-failure: }]
  damaged producer state:
    lasts: 10s
    until: progress
    steps: [{at: 0s, damage: state}]
  damaged indexes:
    lasts: 10s
    until: progress
    steps: [{at: 0s, damage: index}]
  damaged records:
    lasts: 10s
    until: progress
    steps: [{at: 0s, damage: records}]
  deleted files:
    lasts: 10s
    until: progress
    steps: [{at: 0s, damage: files}]
  a lost open segment:
    lasts: 10s
    until: progress
    steps: [{at: 0s, unsafe-seal: }]
  a lost disk:
    lasts: 10s
    until: progress
    steps: [{at: 0s, lose-disk: }]
  a lost sealed segment:
    lasts: 10s
    until: progress
    steps: [{at: 0s, lose-segment: }]
