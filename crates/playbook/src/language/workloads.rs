//! The workloads.

use super::{
    Key, Kind, Verb,
    Without::{Else, Value},
};

/// Keys of every workload.
pub const WORKLOAD: &[Key] =
    &[Key::new("phases", Kind::Phases, Else("all phases"), "phases in which it runs")];

/// Each of `workloads`.
pub const WORKLOADS: &[Verb] = &[
    Verb {
        name: "produce",
        kind: Kind::Topic,
        about: "writes records to a topic",
        keys: &[
            Key::new("clients", Kind::Count, Value("1"), "producers, which share the rate"),
            Key::new(
                "rate",
                Kind::Rate,
                Value("1000/s"),
                "records per second, even if the brokers do not keep up; or `unlimited`",
            ),
            Key::new("value-size", Kind::Sizes, Value("100"), "bytes of a value, 32 or more"),
            Key::new(
                "skew",
                Kind::Factor,
                Else("all partitions receive the same"),
                "Zipf exponent of the keys: 1 and more favour few partitions",
            ),
            Key::new(
                "compression",
                Kind::Codecs,
                Value("none"),
                "codecs, which the producers use in turn, or `all`",
            ),
            Key::new("acks", Kind::Acks, Value("idempotent"), "what a producer waits for"),
            Key::new(
                "client-config",
                Kind::Settings,
                Else("librdkafka's defaults"),
                "settings of librdkafka",
            ),
        ],
    },
    Verb {
        name: "consume",
        kind: Kind::Topic,
        about: "reads the records of a topic",
        keys: &[
            Key::new("clients", Kind::Count, Value("1"), "consumers"),
            Key::new(
                "group",
                Kind::Group,
                Else("the consumers share the partitions and commit nothing"),
                "consumer group of the consumers",
            ),
            Key::new(
                "churn",
                Kind::Duration,
                Else("the members stay"),
                "how often a member is replaced by a new one",
            ),
            Key::new(
                "client-config",
                Kind::Settings,
                Else("librdkafka's defaults"),
                "settings of librdkafka",
            ),
        ],
    },
    Verb {
        name: "text",
        kind: Kind::Name,
        about: "writes and reads a topic by the text protocol: PUT and GET",
        keys: &[
            Key::new("clients", Kind::Count, Value("1"), "clients that PUT, and as many that GET"),
            Key::new("rate", Kind::Pace, Value("100/s"), "PUTs per second"),
        ],
    },
    Verb {
        name: "churn-topics",
        kind: Kind::Name,
        about: "creates topics with this prefix, writes and reads a few records and deletes them",
        keys: &[
            Key::new("topics", Kind::Count, Value("5"), "topics at a time"),
            Key::new("partitions", Kind::Count, Value("1"), "partitions of each"),
            Key::new("lifetime", Kind::Duration, Value("30s"), "time until a topic is deleted"),
        ],
    },
];
