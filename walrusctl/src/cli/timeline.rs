//! The command lines of `walrusctl timeline`, `follow` and `trace`.

use std::time::Duration;

use clap::{ArgGroup, builder::NonEmptyStringValueParser};
use walrus_types::{TimestampMs, units::past_flag};

use super::{kafka::Bootstrap, segment::PartitionSelector};
use crate::pace::duration;

/// Show what has happened to a group, a client, a topic, a node or the cluster
///
/// Lists the turning points, oldest first: joins and leaves with their reasons, where reading
/// began and why, repeated and skipped records, errors, troubles and changes. Repetitions are
/// folded into one line. Times are in UTC.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  walrusctl timeline billing
  walrusctl timeline billing --since 12h --until 03:30
  walrusctl timeline topic orders
  walrusctl timeline")]
pub struct Timeline {
    /// The name; or its kind (group, client, topic or node), followed by the name [default: the
    /// cluster]
    #[arg(value_name = "OBJECT|KIND", value_parser = NonEmptyStringValueParser::new())]
    pub first: Option<String>,
    /// The name, if a kind comes first
    #[arg(value_name = "OBJECT", value_parser = NonEmptyStringValueParser::new())]
    pub name: Option<String>,
    /// Only from this time on: 03:12 (UTC), 2026-01-31T08:00:00Z, or 12h for 12 hours ago
    #[arg(long, value_name = "TIME", value_parser = past_flag)]
    pub since: Option<TimestampMs>,
    /// Only up to this time
    #[arg(long, value_name = "TIME", value_parser = past_flag)]
    pub until: Option<TimestampMs>,
    /// Maximum number of lines; the newest are shown
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub limit: u16,
}

/// Find records, and show who wrote them and which groups got them
///
/// For each group it says whether the record was sent, to whom, how often, and whether the group
/// has committed past it. "Sent" does not mean that the application has processed it. This needs
/// permission to read the topic, and names only the groups that you may describe.
#[derive(Debug, clap::Args)]
#[command(group(ArgGroup::new("wanted").required(true).multiple(true)))]
#[command(after_help = "\
Examples:
  walrusctl follow orders --key order-17
  walrusctl follow orders --header trace-id=4bf92f35 --since 2h
  walrusctl follow orders/1 --offset 36")]
pub struct FollowRecords {
    /// The topic, or one of its partitions
    #[arg(value_name = "TOPIC[/PARTITION]")]
    pub place: PartitionSelector,
    /// The records with this key
    #[arg(long, value_name = "KEY", group = "wanted")]
    pub key: Option<String>,
    /// The records with this header; can be repeated
    #[arg(long, value_name = "NAME[=VALUE]", group = "wanted")]
    pub header: Vec<String>,
    /// The record at this offset of the partition
    #[arg(long, value_name = "OFFSET", group = "wanted", conflicts_with_all = ["key", "header", "since"], value_parser = clap::value_parser!(i64).range(0..i64::MAX))]
    pub offset: Option<i64>,
    /// Search only records from this time on: 03:12 (UTC), or 2h for two hours ago
    #[arg(long, value_name = "TIME", value_parser = past_flag)]
    pub since: Option<TimestampMs>,
    /// Maximum number of records; the newest are shown
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u8).range(1..=100))]
    pub limit: u8,
    #[command(flatten)]
    pub bootstrap: Bootstrap,
}

/// Show each request and response of a client, for a limited time
///
/// Prints one decoded line for each, from all nodes. It never shows keys, values, headers or
/// credentials. With -o json each line is a document on its own line.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  walrusctl trace checkout-api --for 5s
  walrusctl trace rdkafka@10.0.0.8:40112    # one instance, as client get names it
  walrusctl trace billing --for 1m          # the present members of a group")]
pub struct Trace {
    /// A client id, a user, an IP address or an instance; or a group or a topic, for its clients
    #[arg(value_name = "CLIENT", value_parser = NonEmptyStringValueParser::new())]
    pub name: String,
    /// How long to trace, up to an hour
    #[arg(long = "for", value_name = "DURATION", default_value = "10s", value_parser = up_to_an_hour)]
    pub lasts: Duration,
}

fn up_to_an_hour(given: &str) -> Result<Duration, String> {
    let lasts = duration(given)?;
    if lasts.is_zero() || lasts > Duration::from_secs(3_600) {
        return Err("a trace lasts up to an hour, such as 5s or 10m".to_owned());
    }
    Ok(lasts)
}
