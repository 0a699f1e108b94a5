//! The command line of `walrusctl why`.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use walrus_types::{TimestampMs, units::past_flag};

use crate::pace::duration_or_zero;

/// Arguments of `walrusctl why`.
#[derive(Debug, clap::Args)]
pub struct Why {
    /// The name to explain; or its kind (group, client, topic, partition or node), followed by the
    /// name
    #[arg(value_name = "OBJECT|KIND", value_parser = NonEmptyStringValueParser::new())]
    pub first: Option<String>,
    /// The name, if a kind comes first; for a client, its client.id, its user or its address
    #[arg(value_name = "OBJECT", value_parser = NonEmptyStringValueParser::new())]
    pub name: Option<String>,
    /// Also explain what has happened since this time: 03:12 (UTC), 2026-01-31T08:00:00Z, or 12h
    /// for 12 hours ago [default: 1h]
    #[arg(long, value_name = "TIME", value_parser = past_flag)]
    pub since: Option<TimestampMs>,
    /// Explain only what happened around this time, from 15 minutes before to 5 minutes after
    #[arg(long, value_name = "TIME", value_parser = past_flag, conflicts_with = "since")]
    pub at: Option<TimestampMs>,
    /// How long to watch a Kafka cluster, which has no history, before the answer; 0 answers at once
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = duration_or_zero)]
    pub watch_for: Duration,
}
