//! The command line of `walrusctl consume`.

mod start;

use clap::ValueEnum;

pub use self::start::Start;
use super::{
    kafka::{Bootstrap, group, topic_or_partition},
    produce::separator,
};

/// Arguments of `walrusctl consume`.
#[derive(Debug, clap::Args)]
pub struct Consume {
    /// Topic to read, or one partition like orders/2
    #[arg(value_name = "TOPIC", value_parser = topic_or_partition)]
    pub topic: String,
    /// Where to start: beginning, end, an offset, -N for the last N records of each partition, a
    /// time like 2026-01-31T08:00:00Z, or 15m for 15 minutes ago
    #[arg(long, value_name = "START", default_value = "beginning", allow_hyphen_values = true)]
    pub from: Start,
    /// Continue with new records until interrupted
    #[arg(short, long)]
    pub follow: bool,
    /// Start at the committed offsets of this consumer group, and commit what was read
    ///
    /// Partitions without a committed offset start at --from. The group must have no members.
    #[arg(short, long, value_name = "GROUP", value_parser = group)]
    pub group: Option<String>,
    /// Consume as a member of this share group: each record goes to one member
    ///
    /// Each record is acknowledged after it is printed. The group's configs decide where the group
    /// starts.
    #[arg(long, value_name = "GROUP", value_parser = group, conflicts_with_all = ["group", "from", "partitions", "key", "grep", "headers", "condition", "latest", "isolation"])]
    pub queue: Option<String>,
    /// Run this shell command for each record of --queue, with the record on its standard input
    ///
    /// Exit status 0 accepts the record, 65 rejects it, and any other releases it for another
    /// attempt. The record's lock is renewed while the command runs. The variables RECORD_TOPIC,
    /// RECORD_PARTITION, RECORD_OFFSET and RECORD_ATTEMPT are set.
    #[arg(long, value_name = "COMMAND", requires = "queue")]
    pub exec: Option<String>,
    /// Stop after this number of records
    #[arg(short = 'n', long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub count: Option<u64>,
    /// Read only this partition; may be repeated
    #[arg(short, long = "partition", value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    pub partitions: Vec<i32>,
    /// Only records with this key; the partition that the key hashes to is read first
    #[arg(long, value_name = "KEY", allow_hyphen_values = true, conflicts_with = "group")]
    pub key: Option<String>,
    /// Only records with this text in the key, the value or a header
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, conflicts_with = "group")]
    pub grep: Option<String>,
    /// Only records with this header; may be repeated
    #[arg(long = "header", value_name = "NAME[=VALUE]", conflicts_with = "group")]
    pub headers: Vec<String>,
    /// Only JSON values that meet this JSONPath condition, like '@.amount > 100'
    #[arg(long = "where", value_name = "CONDITION", conflicts_with = "group")]
    pub condition: Option<walrus_kafka_client::Condition>,
    /// Only the newest committed record of each key, unless it is a tombstone; reads the topic
    /// twice
    #[arg(long, conflicts_with_all = ["group", "follow", "isolation"])]
    pub latest: bool,
    /// Which records of transactions to read
    #[arg(long, value_name = "LEVEL", default_value = "read_uncommitted")]
    pub isolation: Isolation,
    /// Format of the records [default: text; json with -o json]
    #[arg(long, value_name = "FORMAT")]
    pub format: Option<Format>,
    /// Show keys, with this text between key and value; \t is a tab
    #[arg(short, long, value_name = "TEXT", value_parser = separator)]
    pub key_separator: Option<String>,
    /// Decode with the schemas of this schema context; . is the default context [default: the
    /// context in which the topic's subject has the id]
    #[arg(long, value_name = "NAME")]
    pub schema_context: Option<String>,
    /// Address of the client port.
    #[command(flatten)]
    pub bootstrap: Bootstrap,
}

/// Kafka's `isolation.level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Isolation {
    /// All records; those of aborted and open transactions are marked
    #[value(name = "read_uncommitted", aliases = ["read-uncommitted", "uncommitted"])]
    Uncommitted,
    /// Skip aborted transactions, and stop at the oldest open transaction
    #[value(name = "read_committed", aliases = ["read-committed", "committed"])]
    Committed,
}

impl From<Isolation> for walrus_kafka_client::Isolation {
    fn from(isolation: Isolation) -> Self {
        match isolation {
            Isolation::Uncommitted => Self::Uncommitted,
            Isolation::Committed => Self::Committed,
        }
    }
}

/// Format of the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// One line per record with its value, as JSON if it has a schema; on a terminal, control characters are escaped
    Text,
    /// One JSON document per line with partition, offset, key, value and headers
    Json,
    /// The values byte for byte, never decoded, with nothing between them
    Raw,
}

impl From<Format> for crate::lines::Format {
    fn from(format: Format) -> Self {
        match format {
            Format::Text => Self::Text,
            Format::Json => Self::Json,
            Format::Raw => Self::Raw,
        }
    }
}
