//! The class of every setting of Kafka's broker.
//!
//! `kafka_settings.txt` lists Kafka's names with their classes, and a test compares it with these
//! tables. A name that ends with a dot stands for all names that begin with it.

use super::{reasons, values};

#[derive(Debug, Clone, Copy)]
pub(super) enum Class {
    /// It becomes settings of the node.
    Translated,
    /// Without it no record is less safe, and nobody gets more access. It is left out for this
    /// reason.
    Harmless(&'static str),
    /// It protects something, and Walrus has nothing in its place.
    Promise(&'static Promise),
    /// A promise about access by TLS, SASL or ACLs, which `secured` and `security.rs` keep or reject.
    Security,
}

/// What a promise protects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    Durability,
    Deletion,
    Access,
}

impl Subject {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Durability => "durability",
            Self::Deletion => "deletion",
            Self::Access => "access",
        }
    }
}

/// The values of a promise that ask for nothing that Walrus does not do anyway.
#[derive(Debug, Clone, Copy)]
pub(super) enum KeptIf {
    Unset,
    Is(&'static str),
    AtLeast(i64),
    AtMost(i64),
}

#[derive(Debug)]
pub(super) struct Promise {
    name: &'static str,
    pub(super) subject: Subject,
    kept_if: KeptIf,
    /// What Walrus does instead.
    pub(super) why: &'static str,
    pub(super) next: &'static str,
}

impl Promise {
    pub(super) fn is_kept(&self, value: &str) -> bool {
        match self.kept_if {
            KeptIf::Unset => false,
            KeptIf::Is(kept) => value.eq_ignore_ascii_case(kept),
            KeptIf::AtLeast(least) => value.parse().is_ok_and(|number: i64| number >= least),
            KeptIf::AtMost(most) => value.parse().is_ok_and(|number: i64| number <= most),
        }
    }
}

const COMPACTION_RUNS: &str =
    "compaction always runs, and deletes records of topics whose cleanup.policy has compact";
const NO_COMPACT: &str = "remove it, and take compact out of the cleanup.policy of topics that must \
                          keep all records";
const NO_POLICY: &str = "Walrus loads no Java classes, so it would accept what this policy forbids";
const USE_ACLS: &str = "remove it, and limit these requests with ACLs (docs/security.md)";

const PROMISES: &[Promise] = &[
    Promise {
        name: "log.cleaner.enable",
        subject: Subject::Deletion,
        kept_if: KeptIf::Is("true"),
        why: COMPACTION_RUNS,
        next: NO_COMPACT,
    },
    Promise {
        name: "log.cleaner.threads",
        subject: Subject::Deletion,
        kept_if: KeptIf::AtLeast(1),
        why: COMPACTION_RUNS,
        next: NO_COMPACT,
    },
    Promise {
        name: "group.share.delivery.count.limit",
        subject: Subject::Deletion,
        kept_if: KeptIf::AtMost(5),
        why: "a share group gives a record up after 5 deliveries, unless it has its own limit",
        next: "remove it, and set share.delivery.count.limit for each group",
    },
    Promise {
        name: "cordoned.log.dirs",
        subject: Subject::Durability,
        kept_if: KeptIf::Unset,
        why: "a node that starts with these directories puts new records into them",
        next: "remove it, and use walrusctl disk drain",
    },
    Promise {
        name: "confluent.log.placement.constraints",
        subject: Subject::Durability,
        kept_if: KeptIf::Unset,
        why: "Walrus spreads replicas over the racks by its own rules",
        next: "remove it; docs/placement.md has these rules",
    },
    Promise {
        name: "create.topic.policy.class.name",
        subject: Subject::Access,
        kept_if: KeptIf::Unset,
        why: NO_POLICY,
        next: USE_ACLS,
    },
    Promise {
        name: "alter.config.policy.class.name",
        subject: Subject::Access,
        kept_if: KeptIf::Unset,
        why: NO_POLICY,
        next: USE_ACLS,
    },
];

/// A limit of 0 for one listener closes that listener.
const LISTENER_LIMIT: Promise = Promise {
    name: "listener.name.",
    subject: Subject::Access,
    kept_if: KeptIf::AtLeast(1),
    why: "Walrus limits the connections of all listeners together",
    next: "remove the listener",
};

/// The direction in which a number can change without losing protection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Safer {
    Greater,
    Less,
}

/// Translated settings that are promises too.
const GUARDED: &[(Subject, Safer, &[&str])] = &[
    (
        Subject::Durability,
        Safer::Greater,
        &[
            "default.replication.factor",
            "min.insync.replicas",
            "offsets.topic.replication.factor",
            "transaction.state.log.replication.factor",
            "transaction.state.log.min.isr",
            "share.coordinator.state.topic.replication.factor",
            "share.coordinator.state.topic.min.isr",
            "producer.id.expiration.ms",
        ],
    ),
    (
        Subject::Deletion,
        Safer::Greater,
        &[
            "delete.topic.enable",
            "log.cleanup.policy",
            "log.retention.",
            "log.local.retention.",
            "log.cleaner.delete.retention.ms",
            "log.cleaner.min.compaction.lag.ms",
            "offsets.retention.",
            "transactional.id.expiration.ms",
        ],
    ),
    (
        Subject::Deletion,
        Safer::Less,
        &["log.cleaner.max.compaction.lag.ms", "log.message.timestamp."],
    ),
    (
        Subject::Access,
        Safer::Less,
        &[
            "auto.create.topics.enable",
            "max.connections",
            "max.connections.",
            "max.connection.creation.rate",
            "connections.max.reauth.ms",
            "allow.everyone.if.no.acl.found",
        ],
    ),
];

/// Settings that are translated into something of another shape.
const RESHAPED: &[&str] = &[
    "listeners",
    "listener.security.protocol.map",
    "advertised.listeners",
    "host.name",
    "port",
    "advertised.host.name",
    "advertised.port",
    "inter.broker.listener.name",
    "security.inter.broker.protocol",
    "process.roles",
    "controller.listener.names",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
    "zookeeper.connect",
    "config.providers",
    "config.providers.",
    "authorizer.class.name",
    "sasl.enabled.mechanisms",
    "ssl.client.auth",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.min.isr",
    "log.message.timestamp.difference.max.ms",
];

/// The harmless settings, and why they are left out. The first match counts.
const HARMLESS: &[(&[&str], &str)] = &[
    (&["share.coordinator."], "the coordinator of a share group stores its state"),
    (&["log.flush."], "Walrus flushes every record to disk before it acknowledges it"),
    (&["offsets.commit.required.acks"], "a commit always waits for the replicas"),
    (
        &[
            "num.network.threads",
            "num.io.threads",
            "num.replica.",
            "num.recovery.threads.per.data.dir",
            "background.threads",
            "queued.max.requests",
            "delete.records.purgatory.",
            "fetch.purgatory.",
            "producer.purgatory.",
            "share.fetch.purgatory.",
        ],
        "Walrus sizes its threads and queues by itself",
    ),
    (
        &[
            "fetch.max.bytes",
            "max.incremental.fetch.session.cache.slots",
            "max.request.partition.size.limit",
            "max.decompressed.message.bytes",
            "telemetry.max.bytes",
        ],
        "Walrus has its own limits for the memory of requests and responses",
    ),
    (&["socket."], "Walrus has no settings for sockets"),
    (
        &[
            "replica.fetch.",
            "replica.socket.",
            "replica.lag.",
            "replica.high.watermark.",
            "follower.fetch.",
        ],
        "leaders send records to their followers, which do not fetch",
    ),
    (&["replica.selector.class"], "Walrus loads no Java classes; see node.rack"),
    (
        &["unclean.leader.election.", "eligible.leader.replicas.enable"],
        "a replica that may lack acknowledged records never becomes the leader by itself",
    ),
    (&["controlled.shutdown."], "a node always hands over its partitions before it stops"),
    (&["leader.imbalance."], "Walrus balances leaders by its own rules"),
    (&["log.cleaner."], "the section compaction has the settings of compaction"),
    (
        &["log.segment.delete.delay.ms"],
        "segments.pruned-keep-ms decides how long the files of deleted segments stay",
    ),
    (
        &[
            "log.index.",
            "log.preallocate",
            "log.roll.jitter.",
            "log.initial.task.delay.ms",
            "log.dir.failure.timeout.ms",
            "metadata.log.",
            "metadata.max.",
            "internal.metadata.",
            "offsets.load.buffer.size",
            "offsets.topic.compression.codec",
            "offsets.topic.segment.bytes",
            "transaction.state.log.load.buffer.size",
            "transaction.state.log.segment.bytes",
        ],
        "Walrus stores records and metadata in another way",
    ),
    (
        &["compression.", "log.message.downconversion.enable"],
        "Walrus stores and returns batches as their producers have sent them",
    ),
    (
        &["remote.", "log.remote."],
        "Walrus has its own tiered storage, and rejects tiered topics until the cluster has a \
         bucket; see walrusctl bucket --help",
    ),
    (
        &["inter.broker.protocol.version", "log.message.format.version", "unstable."],
        "Walrus has its own feature levels",
    ),
    (
        &["group.coordinator.", "group.consumer.", "group.share.", "group.streams."],
        "all kinds of groups are always enabled, and Walrus does not have this setting of them",
    ),
    (
        &["transaction.partition.verification.enable"],
        "the coordinator always confirms a transaction before its first batch",
    ),
    (
        &["transaction.two.phase.commit.enable"],
        "Walrus rejects producers that ask for a two-phase commit",
    ),
    (
        &[
            "add.partitions.to.txn.",
            "transaction.abort.timed.out.transaction.cleanup.interval.ms",
            "transaction.remove.expired.transaction.cleanup.interval.ms",
            "producer.id.expiration.check.interval.ms",
            "connection.failed.authentication.delay.ms",
        ],
        "Walrus chooses this interval itself",
    ),
    (
        &[
            "quota.window.",
            "controller.quota.",
            "replication.quota.",
            "alter.log.dirs.replication.quota.",
            "client.quota.callback.class",
            "quota.producer.default",
            "quota.consumer.default",
        ],
        "Walrus measures rates by itself, and applies only the quotas of walrusctl quota",
    ),
    (&["zookeeper."], "Walrus stores no metadata in ZooKeeper"),
    (&["password.encoder."], "Walrus stores no passwords in dynamic configs"),
    (
        &[
            "controller.",
            "broker.heartbeat.",
            "broker.session.",
            "initial.controllers",
            "initial.broker.registration.timeout.ms",
            "server.max.startup.time.ms",
            "request.timeout.ms",
        ],
        "the section failover has the timeouts of the cluster, and voters are chosen automatically",
    ),
    (&["control.plane.listener.name"], "nodes reach each other at their peer ports"),
    (&["early.start.listeners"], "no listener serves clients before the node knows the ACLs"),
    (&["broker.id.generation.enable", "reserved.broker.max.id"], "Walrus generates no ids"),
    (
        &["metric.reporters", "metrics.", "kafka.metrics.", "auto.include.jmx.reporter"],
        "Walrus loads no Java classes; the admin port serves /metrics for Prometheus",
    ),
];

/// `None` for a name that Kafka's broker does not know, and ignores too.
pub(super) fn of(name: &str) -> Option<Class> {
    if is_among(name, RESHAPED) || values::is_translated(name) {
        return Some(Class::Translated);
    }
    if let Some(promise) = PROMISES.iter().find(|promise| promise.name == name) {
        return Some(Class::Promise(promise));
    }
    let is_limit = name.ends_with(".max.connections") || name.ends_with(".creation.rate");
    if is_limit && name.starts_with(LISTENER_LIMIT.name) {
        return Some(Class::Promise(&LISTENER_LIMIT));
    }
    if reasons::is_about_security(name) {
        return Some(Class::Security);
    }
    let harmless = HARMLESS.iter().find(|(names, _)| is_among(name, names));
    harmless.map(|(_, why)| Class::Harmless(why))
}

/// What the translated setting `name` protects, if anything.
pub(super) fn guard_of(name: &str) -> Option<(Subject, Safer)> {
    let guarded = GUARDED.iter().find(|(_, _, names)| is_among(name, names));
    guarded.map(|(subject, safer, _)| (*subject, *safer))
}

pub(super) fn is_among(name: &str, patterns: &[&str]) -> bool {
    patterns.iter().any(|pattern| {
        if pattern.ends_with('.') { name.starts_with(pattern) } else { name == *pattern }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(name: &str) -> String {
        match (of(name), guard_of(name)) {
            (Some(Class::Translated), Some((subject, _))) => {
                format!("translated {}", subject.name())
            }
            (Some(Class::Translated), None) => "translated".into(),
            (Some(Class::Harmless(_)), _) => "harmless".into(),
            (Some(Class::Promise(promise)), _) => format!("promise {}", promise.subject.name()),
            (Some(Class::Security), _) => "security".into(),
            (None, _) => "has no class".into(),
        }
    }

    #[test]
    fn every_setting_of_kafka_has_the_class_that_the_list_names() {
        let lines = include_str!("kafka_settings.txt").lines();
        let mut wrong = Vec::new();
        for line in lines.filter(|line| !line.starts_with('#')) {
            let (name, listed) = line.split_once(' ').unwrap();
            if shown(name) != listed {
                wrong.push(format!("{name} {}", shown(name)));
            }
        }
        assert!(wrong.is_empty(), "the tables say:\n{}", wrong.join("\n"));
    }
}
