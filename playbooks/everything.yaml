# yaml-language-server: $schema=schema.json
#
# Features that hold alone may fail together. Each round starts a new cluster with about half of the
# features, and lets about half of the events happen to it. The features meet in the topic orders.
#
#   walrusctl playbook run playbooks/everything.yaml            # until every pair is reached
#   walrusctl playbook run playbooks/everything.yaml --for 2h
#
# A new feature is one more entry of `features`, or of `settings` if no counter shows its effect.

playbook: 1
about: Random combinations of all features lose no record and stop no client, whatever happens

cluster:
  racks: [a, b, c]
  settings:
    storage.wal-ring-bytes: 64MiB
    # By themselves, nodes use these two only under a heavy load or on a large machine.
    raft.replication-connections: 2
    compaction.threads: 2
    segments.check-ms: 500
    groups.offsets-partitions: 3
    groups.initial-delay-ms: 0
    groups.consumer-session-ms: 10000
    groups.consumer-heartbeat-ms: 1000
    transactions.partitions: 3
    # A round has a bucket if one of its features or events needs it.
    bucket.tail-ms: 2000

topics:
  orders: {partitions: 3, replication-factor: 3}

workloads:
  writers: {produce: orders, rate: 20/s, keys: 900}
  readers:
    consume: orders
    # As in most applications: after a truncation the client moves by itself. It checks its
    # position when its metadata changes.
    client-config: &consumer
      auto.offset.reset: earliest
      topic.metadata.refresh.interval.ms: 7000

expect:
  progress: 90s
  recovery: 2m

rounds:
  lasts: 10m
  limit: 90m

  features:
    transactions:
      workloads:
        transactors:
          produce: orders
          rate: 15/s
          keys: 900
          transaction: 400ms
          aborts: 30%
          client-config: {transaction.timeout.ms: 10000}
        uncommitted-readers:
          consume: orders
          client-config: {<<: *consumer, isolation.level: read_uncommitted}
      shown-by:
        - committed transactions of transactors
        - aborted transactions of transactors
        - reads of readers

    dying producers:
      workloads:
        dying:
          produce: orders
          rate: 10/s
          keys: 900
          transaction: 400ms
          deaths: 34%
          client-config: {transaction.timeout.ms: 5000}
      shown-by: deaths of dying

    exactly-once copies:
      topics:
        copies: {partitions: 3, replication-factor: 3}
      workloads:
        copiers:
          consume: orders
          group: copiers
          clients: 2
          copy-to: copies
          aborts: 15%
          deaths: 5%
          client-config: &member
            <<: *consumer
            session.timeout.ms: 10000
            heartbeat.interval.ms: 1000
            transaction.timeout.ms: 10000
        copy-readers: {consume: copies, client-config: *consumer}
      shown-by: [committed transactions of copiers, reads of copy-readers]

    compaction:
      topics:
        orders:
          config:
            cleanup.policy: compact
            segment.ms: 2000
            min.cleanable.dirty.ratio: 0.01
            delete.retention.ms: 10000
      workloads:
        writers: {tombstones: 20%}
        rereaders: &rereaders {consume: orders, reread: 3s, client-config: *consumer}
      shown-by: [compactions, tombstones of readers]

    tiering:
      not-with: compaction
      cluster:
        bucket: folder
        settings: {bucket.cache-bytes: 128MiB}
      topics:
        orders:
          config: {remote.storage.enable: true, local.retention.ms: 1, segment.ms: 2000}
      workloads:
        rereaders: *rereaders
      shown-by: reads that waited for the bucket

    client.rack:
      workloads:
        readers: &rack {client-config: {client.rack: c}}
        laggards: *rack
        copiers: *rack
        classic-members: *rack
        consumer-members: *rack
        streams-members: *rack
        java-member: *rack
        franz-go-member: *rack
        rack-readers:
          consume: orders
          client-config: {<<: *consumer, client.rack: b}
      shown-by: reads from followers of rack-readers

    classic groups:
      workloads:
        classic-members:
          {consume: orders, group: classic, clients: 2, churn: 9s, client-config: *member}
      shown-by: commits of classic-members

    consumer protocol:
      workloads:
        consumer-members:
          consume: orders
          group: consumer
          clients: 2
          churn: 9s
          client-config: {<<: *consumer, group.protocol: consumer}
      shown-by: commits of consumer-members

    Streams groups:
      workloads:
        streams-members:
          consume: orders
          group: streams
          clients: 2
          churn: 9s
          client-config: {<<: *consumer, group.protocol: streams}
      shown-by: commits of streams-members

    no idempotence:
      workloads:
        plain-writers: {produce: orders, rate: 10/s, keys: 900, acks: all, compression: lz4}
      shown-by: acknowledgements of plain-writers

    quotas:
      cluster:
        quotas:
          limited: {producer_byte_rate: 1800, consumer_byte_rate: 32KiB}
      topics:
        # With one partition the producer is always throttled, and keeps up by larger batches.
        metered: {replication-factor: 3}
      workloads:
        limited-writers:
          {produce: metered, rate: 20/s, value-size: 32, client-config: {client.id: limited}}
        limited-readers:
          {consume: orders, client-config: {<<: *consumer, client.id: limited}}
      shown-by: throttled requests

    # The ledger and the tests between nodes run in every round. These clients fill the ledger.
    rejections:
      workloads:
        newcomers: {consume: orders, group: newcomers, churn: 5s, client-config: *member}
      shown-by: [rejections, commits of newcomers]

    TLS and logins:
      # The runner cannot restore secured nodes.
      not-with: restore
      cluster: {secured: true}
      workloads:
        # Each pass has new connections.
        rereaders: *rereaders
      shown-by: logins

    lag:
      workloads:
        laggards: {consume: orders, lag: 7s, client-config: *consumer}
      shown-by: late reads of laggards

    quiet:
      quiet: 3s
      shown-by: withheld records of writers

    mirrors:
      # A restore ends the link. After a recovery it copies again what the plan has cut off.
      not-with: [restore, recover]
      cluster: {mirror: mirrored}
      topics:
        mirrored:
          partitions: 3
          config:
            cleanup.policy: compact
            segment.ms: 2000
            min.cleanable.dirty.ratio: 0.01
            # A forwarded batch that the source compacts before it is copied stays unacknowledged.
            min.compaction.lag.ms: 20000
      workloads:
        forwarders: {produce: mirrored, rate: 10/s, keys: 90}
        mirror-members: {consume: mirrored, group: mirror, client-config: *member}
      shown-by: [acknowledgements of forwarders, commits of mirror-members]

    schemas:
      # These two may lose the newest schemas, and their plans do not name them.
      not-with: [restore, recover]
      cluster: {schemas: true}
      topics:
        # The records of orders have no ids, so each is counted, and none may be refused.
        orders: {config: {walrus.value.schema.validation: warn}}
      shown-by: records that failed validation

    schema ids:
      topics:
        typed:
          partitions: 3
          replication-factor: 3
          config: {walrus.value.schema.validation: payload}
      workloads:
        typed-writers: {produce: typed, rate: 20/s, new-schema: 1s}
        typed-readers: {consume: typed, resolve-schemas: true, client-config: *consumer}
      shown-by:
        - registered schemas of typed-writers
        - acknowledgements of typed-writers
        - resolved schemas of typed-readers

    queues:
      cluster:
        settings: {groups.dead-letter-auto-create: true}
      workloads:
        workers:
          consume: orders
          queue: workers
          clients: 4
          client-config:
            share.record.lock.duration.ms: 2000
            walrus.share.redelivery.delay.ms: 20
            errors.deadletterqueue.topic.name: dlq.workers
            errors.deadletterqueue.copy.record.enable: true
      shown-by: [commits of workers, redeliveries of workers]

    # These two are left out unless their programs are installed: tests/interop/playbooks/libraries.
    Java:
      workloads:
        java-writer: {produce: orders, library: java, rate: 10/s, keys: 900}
        java-member:
          consume: orders
          library: java
          group: java
          churn: 30s
          client-config: &other
            metadata.max.age.ms: 7000
            session.timeout.ms: 10000
            heartbeat.interval.ms: 1000
      shown-by: [acknowledgements of java-writer, commits of java-member]

    franz-go:
      workloads:
        franz-go-writer: {produce: orders, library: franz-go, rate: 10/s, keys: 900}
        franz-go-member:
          {consume: orders, library: franz-go, group: franz-go, churn: 9s, client-config: *other}
      shown-by: [acknowledgements of franz-go-writer, commits of franz-go-member]

  settings:
    tiny segments:
      topics:
        orders: {config: {segment.bytes: 4096, segment.ms: 2000}}
    # A segment loses its write quorum with either of its replicas.
    two replicas:
      # The checker expects the survivor of a recovery to have every segment.
      not-with: recover
      topics:
        orders: {replication-factor: 2}
    # Two in each zone, so placement and repair have a choice.
    six nodes:
      not-with: recover
      cluster: {nodes: 6}
    # No feature, because nothing can show it before an upgrade is finished. The report counts them.
    manifests:
      cluster:
        bucket: folder
        settings: {bucket.cache-bytes: 128MiB}
      topics:
        archive:
          replication-factor: 3
          config: {remote.storage.enable: true, local.retention.ms: 1, segment.bytes: 1024}
      workloads:
        archivers: {produce: archive, rate: 5/s, value-size: 1024}
        archive-readers: {consume: archive, reread: 10s, client-config: *consumer}
    # The producer loads every partition, and reaches each of them every 10 s.
    thousands of partitions:
      topics:
        wide: {partitions: 2000, replication-factor: 3}
      workloads:
        wide-writers: {produce: wide, rate: 200/s, value-size: 32}
    leaders rotate:
      topics:
        orders: {config: {walrus.rollover.leader: rotate}}
    no balance:
      cluster:
        settings: {balance.enabled: false}
    leaders in one zone:
      topics:
        orders: {config: {walrus.leader.racks: b}}
    leaders stay:
      not-with: leaders rotate
      topics:
        orders: {config: {walrus.rollover.leader: keep}}

  events:
    kill: {kill: leader of orders/0, for: 3s}
    pause: {pause: leader of orders/1, for: 4s}
    lost zone: {isolate: rack b, for: 4s}
    unreachable: {unreachable: controller, for: 25s}
    drain: {drain: leader of orders/2, for: 3s}
    roll: {rollover: 100/s}
    setting: {configure: segments.entries-max, to: 10, for: 4s}
    pinned leaders: {move-leaders: orders}
    rolling restart: {rolling-restart: all}
    join: {join: }
    removal: {replace: node 1}
    full disk: {full-disk: leader of orders/0, for: 4s}
    CPU limit: {limit-cpu: all, to: 25%, for: 8s}
    memory limit: {limit-memory: leader of orders/0, to: 256MiB, for: 10s}
    careless clients: {careless-clients: reconnect, for: 8s}
    frozen consumers: {careless-clients: freeze, for: 8s}
    more disks: {add-disk: all}
    replaced disk: {replace-disk: leader of orders/0}
    # These two cut every topic.
    restore: {restore: latest}
    recover: {recover: random, for: 3s}
    # Each of the others has a topic of its own, and a witness.
    fork: {fork: , like: orders}
    undelete: {undelete: , like: orders}
    unsafe seal: {unsafe-seal: }
    lost segment: {lose-segment: }
    lost disk: {lose-disk: }
    skipped object: {bucket-skip: }
    link failover: {link-failover: }
    planned switch: {link-switch: }
    second failure: {second-failure: }
    damaged state: {damage: state, like: orders}
    damaged index: {damage: index, like: orders}
    damaged records: {damage: records, like: orders}
    deleted files: {damage: files, like: orders}
    damaged object: {damage: object, like: orders}
