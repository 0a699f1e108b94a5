//! The workloads.

use super::{
    Key, Kind, Verb,
    Without::{Else, Value},
};

/// Keys of every workload.
pub const WORKLOAD: &[Key] =
    &[Key::new("phases", Kind::Phases, Else("all phases"), "phases in which it runs")];

const ABORTS: Key = Key::new("aborts", Kind::Share, Value("0%"), "transactions that are aborted");
const DEATHS: Key = Key::new(
    "deaths",
    Kind::Share,
    Value("0%"),
    "transactions that stay open, because the producer ends and a new one starts",
);

const LIBRARY: Key = Key::new(
    "library",
    Kind::Library,
    Else("librdkafka"),
    "`java` or `franz-go` in place of librdkafka",
);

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
                "keys",
                Kind::Count,
                Else("records have no keys"),
                "number of random keys; a compacted topic needs them",
            ),
            Key::new("tombstones", Kind::Share, Value("0%"), "records that delete their key"),
            Key::new(
                "transaction",
                Kind::Duration,
                Else("no transactions"),
                "producers write in transactions of this length",
            ),
            ABORTS,
            DEATHS,
            Key::new(
                "new-schema",
                Kind::Duration,
                Else("values have no schema"),
                "how often a new version of `TOPIC-value` is registered; values are Avro with the newest id",
            ),
            LIBRARY,
            Key::new(
                "client-config",
                Kind::Settings,
                Else("its defaults"),
                "settings of the client library",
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
                "consumer group of the consumers; a Streams group with `group.protocol: streams` in `client-config`",
            ),
            Key::new(
                "queue",
                Kind::Group,
                Else("no share group"),
                "share group whose members accept, release, reject and hold records; `client-config` has its group configs",
            ),
            Key::new(
                "churn",
                Kind::Duration,
                Else("the members stay"),
                "how often a member is replaced by a new one",
            ),
            Key::new(
                "lag",
                Kind::Duration,
                Else("records are taken at once"),
                "without a group: a record is taken at this age, while the client fetches ahead",
            ),
            Key::new(
                "reread",
                Kind::Duration,
                Else("the topic is read once"),
                "without a group: how often a consumer starts again at the beginning",
            ),
            Key::new(
                "copy-to",
                Kind::Topic,
                Else("the consumers write nothing"),
                "members write a record to this topic for each one, and commit in that transaction",
            ),
            Key::new("transaction", Kind::Duration, Value("500ms"), "length of these transactions"),
            ABORTS,
            DEATHS,
            Key::new(
                "resolve-schemas",
                Kind::Flag,
                Value("false"),
                "whether the schema ids of the records are looked up at all nodes",
            ),
            LIBRARY,
            Key::new(
                "client-config",
                Kind::Settings,
                Else("its defaults"),
                "settings of the client library",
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
