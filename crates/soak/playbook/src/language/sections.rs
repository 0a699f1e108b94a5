//! The parts of a playbook except workloads and faults.

use super::{
    Key, Kind, ROUNDS,
    Without::{Else, Refused, Value},
};

/// The file.
pub const PLAYBOOK: &[Key] = &[
    Key::new("playbook", Kind::Version, Refused, "version of the language"),
    Key::new(
        "name",
        Kind::Text,
        Else("the name of the file"),
        "name in reports and in the console",
    ),
    Key::new("about", Kind::Text, Else("nothing"), "what the playbook shows, in a sentence"),
    Key::new(
        "seed",
        Kind::Seed,
        Else("each run draws one and reports it"),
        "repeats random choices",
    ),
    Key::new(
        "vars",
        Kind::Settings,
        Else("no variables"),
        "variables: `${name}` stands for the value",
    ),
    Key::new(
        "include",
        Kind::Texts,
        Else("no other file"),
        "files whose keys apply unless this file sets them",
    ),
    Key::new(
        "cluster",
        Kind::Section(CLUSTER),
        Else("three local nodes"),
        "where the playbook runs",
    ),
    Key::new(
        "topics",
        Kind::Named(TOPIC),
        Else("no topics"),
        "topics that are created first, by name",
    ),
    Key::new("workloads", Kind::Workloads, Else("no load"), "what clients do, by name"),
    Key::new(
        "phases",
        Kind::Named(PHASE),
        Else("`rounds` must be given"),
        "parts of the run, one after the other, by name",
    ),
    Key::new(
        "rounds",
        Kind::Section(ROUNDS),
        Else("`phases` must be given"),
        "random combinations of features and events, each on a new cluster",
    ),
    Key::new(
        "expect",
        Kind::Section(EXPECT),
        Else("only that no record is lost, duplicated or reordered"),
        "budgets of the verdict",
    ),
];

/// `cluster`.
pub const CLUSTER: &[Key] = &[
    Key::new(
        "nodes",
        Kind::Count,
        Value("3"),
        "local nodes that the run starts, and removes at its end",
    ),
    Key::new(
        "racks",
        Kind::Texts,
        Else("no racks"),
        "racks of the local nodes, given to them in turn",
    ),
    Key::new(
        "settings",
        Kind::Settings,
        Else("the defaults"),
        "settings of the local nodes, like `segments.bytes-max`",
    ),
    Key::new(
        "walrusd",
        Kind::Text,
        Else("the `walrusd` beside `walrusctl`"),
        "program of the local nodes",
    ),
    Key::new(
        "bucket",
        Kind::Text,
        Else("no bucket"),
        "bucket of the local nodes: a URL, or `folder` for a temporary one",
    ),
    Key::new(
        "secured",
        Kind::Flag,
        Value("false"),
        "whether the local nodes have TLS on all ports, and clients log in",
    ),
    Key::new(
        "schemas",
        Kind::Flag,
        Value("false"),
        "whether schemas are registered all the time; the run aborts if a node forgets an \
         acknowledged schema",
    ),
    Key::new(
        "mirror",
        Kind::Text,
        Else("no mirror"),
        "a topic that is the mirror of one more node, with forwarded writes",
    ),
    Key::new(
        "quotas",
        Kind::Quotas,
        Else("no quotas"),
        "quotas of the local nodes, by the `client.id` of a `client-config`",
    ),
    Key::new(
        "context",
        Kind::Text,
        Else("a local cluster"),
        "a running Walrus cluster, by its context of `walrusctl`",
    ),
    Key::new(
        "bootstrap",
        Kind::Texts,
        Else("a local cluster"),
        "a running Kafka cluster, by `host:port` of its brokers",
    ),
    Key::new(
        "commands",
        Kind::Commands,
        Else("no process faults on a running cluster"),
        "shell commands for the nodes of a running cluster",
    ),
];

/// `cluster.commands`, for each node.
pub const COMMANDS: &[Key] = &[
    Key::new("kill", Kind::Text, Else("no `kill`"), "ends the process at once"),
    Key::new("stop", Kind::Text, Else("no restarts"), "stops the process gracefully"),
    Key::new("start", Kind::Text, Else("no `kill` and no restarts"), "starts the process"),
    Key::new("pause", Kind::Text, Else("no `pause`"), "suspends the process (SIGSTOP)"),
    Key::new("resume", Kind::Text, Else("no `pause`"), "resumes the process (SIGCONT)"),
];

/// Each of `topics`.
pub const TOPIC: &[Key] = &[
    Key::new("partitions", Kind::Count, Value("1"), "number of partitions"),
    Key::new(
        "replication-factor",
        Kind::Count,
        Else("the cluster's default"),
        "replicas of each partition",
    ),
    Key::new(
        "config",
        Kind::Settings,
        Else("the cluster's defaults"),
        "topic configs, like `retention.ms`",
    ),
];

/// Each of `phases`.
pub const PHASE: &[Key] = &[
    Key::new("lasts", Kind::Duration, Refused, "length of the phase; faults end with it"),
    Key::new("steps", Kind::Steps, Else("no steps"), "faults at known times"),
    Key::new(
        "random",
        Kind::Section(RANDOM),
        Else("no random faults"),
        "random faults, one after the other",
    ),
    Key::new("quiet", Kind::Flag, Value("false"), "whether `produce` sends nothing in this phase"),
    Key::new(
        "until",
        Kind::Until,
        Else("it ends on time"),
        "the phase continues until the cluster is `healthy` again, or until all clients make \
         `progress` too",
    ),
];

/// `random` of a phase.
pub const RANDOM: &[Key] = &[
    Key::new("quiet", Kind::Durations, Value("10s to 30s"), "time without a fault before each one"),
    Key::new("any-of", Kind::Actions, Refused, "faults to choose from"),
];

/// Keys of every step.
pub const STEP: &[Key] = &[Key::new("at", Kind::Duration, Refused, "time since the phase began")];

/// `expect`.
pub const EXPECT: &[Key] = &[
    Key::new(
        "longest-pause",
        Kind::Duration,
        Else("measured, not judged"),
        "longest time that a partition accepts no record",
    ),
    Key::new(
        "p99",
        Kind::Duration,
        Else("measured, not judged"),
        "99th percentile of the latency, faults included",
    ),
    Key::new(
        "errors",
        Kind::Share,
        Else("measured, not judged"),
        "sends that failed or whose outcome is unknown",
    ),
    Key::new(
        "recovery",
        Kind::Duration,
        Else("measured, not judged"),
        "longest time from the end of a fault until the cluster is healthy",
    ),
    Key::new(
        "bytes-moved",
        Kind::Bytes,
        Else("measured, not judged"),
        "bytes that nodes copy to restore missing replicas",
    ),
    Key::new(
        "records",
        Kind::Count,
        Else("any number"),
        "minimum of acknowledged records; with fewer the run proves nothing",
    ),
    Key::new(
        "progress",
        Kind::Duration,
        Else("one minute"),
        "longest time that a phase with `until: progress` waits for a client",
    ),
];
