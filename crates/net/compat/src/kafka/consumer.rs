//! `kafka-console-consumer`.

use std::time::Duration;

use clap::Parser;
use tokio::time::{Instant, sleep};
use walrus_admin_api::properties::Values;
use walrus_kafka_client::{Client, Isolation, Page, Record, Topic};

use super::common::{Connection, LineProperties, reject_properties};
use crate::{
    arguments::pair,
    cluster::{POLL, is_unknown_topic},
    consume::{Consumption, Start},
    failure::{Failure, Result},
    output::note,
};

const LINE_PROPERTIES: &[&str] = &[
    "print.timestamp",
    "print.partition",
    "print.offset",
    "print.headers",
    "print.key",
    "print.value",
    "key.separator",
    "line.separator",
    "headers.separator",
    "null.literal",
];
const UNSUPPORTED: &[&str] = &["interceptor.classes"];

/// Print the records of a topic. It waits up to 60 s for a broker, and then for the topic.
#[derive(Debug, Parser)]
#[command(infer_long_args = true, allow_negative_numbers = true)]
#[command(mut_arg("command_config", |arg| arg.visible_alias("consumer.config")))]
pub(super) struct Args {
    #[command(flatten)]
    connection: Connection,
    /// Name of the topic
    #[arg(long)]
    topic: String,
    /// Start at the first record, unless the group has an offset
    #[arg(long)]
    from_beginning: bool,
    /// Read only this partition
    #[arg(long, value_name = "N")]
    partition: Option<i32>,
    /// Start here: earliest, latest or an offset
    #[arg(long, requires = "partition", conflicts_with = "from_beginning", value_parser = start)]
    offset: Option<Start>,
    /// Start at the offsets of this group, and commit; it must have no members
    #[arg(long, conflicts_with = "partition")]
    group: Option<String>,
    /// Stop after this number of records
    #[arg(long, value_name = "N")]
    max_messages: Option<i64>,
    /// Stop after this time without a record
    #[arg(long, value_name = "MS")]
    timeout_ms: Option<i32>,
    /// read_uncommitted or read_committed
    #[arg(long, value_name = "LEVEL")]
    isolation_level: Option<String>,
    /// print.timestamp, print.partition, print.offset, print.headers, print.key, print.value,
    /// key.separator, line.separator, headers.separator or null.literal; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    #[arg(visible_alias = "formatter-property")]
    property: Vec<(String, String)>,
    /// Property of the client; may be repeated
    #[arg(long, visible_alias = "command-property", value_name = "NAME=VALUE", value_parser = pair)]
    consumer_property: Vec<(String, String)>,
    /// Only Kafka's DefaultMessageFormatter
    #[arg(long = "formatter", value_name = "CLASS", value_parser = default_formatter)]
    _formatter: Option<String>,
}

fn start(given: &str) -> Result<Start, String> {
    match (given, given.parse()) {
        ("earliest", _) => Ok(Start::BEGINNING),
        ("latest", _) => Ok(Start::END),
        (_, Ok(offset @ 0..)) => Ok(Start::Offset(offset)),
        _ => Err("it must be earliest, latest or an offset".into()),
    }
}

fn default_formatter(class: &str) -> Result<String, String> {
    if class.ends_with(".DefaultMessageFormatter") {
        Ok(class.to_owned())
    } else {
        Err("Walrus has no JVM, and supports only DefaultMessageFormatter".into())
    }
}

pub(super) async fn run(args: Args) -> Result<()> {
    let lines = LineProperties::of(&args.property, LINE_PROPERTIES)?;
    let (client, properties) = args.connection.open_with(&args.consumer_property).await?;
    reject_properties(&properties, UNSUPPORTED)?;
    let mut consumption = consumption(&args, &properties)?;
    let topic = match client.topic(&args.topic).await {
        Err(why) if is_unknown_topic(&why) => {
            // A consumer often starts before its producer. All records of a later topic are new.
            if consumption.start == Start::END {
                consumption.start = Start::BEGINNING;
            }
            await_topic(&client, &args.topic, consumption.idle_max).await?
        }
        found => Some(found?),
    };
    let write = |page: &Page, record: &Record<'_>, out: &mut Vec<u8>| {
        write_record(&lines, page, record, out);
    };
    let records = consumption.run(&client, topic.as_slice(), write).await?;
    note(format_args!("Processed a total of {records} messages"));
    Ok(())
}

fn consumption<'a>(args: &'a Args, properties: &'a Values) -> Result<Consumption<'a>> {
    let property = |name: &str| properties.get(name).map(String::as_str);
    let start = match property("auto.offset.reset") {
        _ if args.from_beginning => Start::BEGINNING,
        Some("earliest") => Start::BEGINNING,
        Some("latest") | None => Start::END,
        Some(other) => {
            return Err(Failure::new(format!("auto.offset.reset={other} is not supported")));
        }
    };
    let isolation = match args.isolation_level.as_deref().or(property("isolation.level")) {
        Some("read_committed") => Isolation::Committed,
        Some("read_uncommitted") | None => Isolation::Uncommitted,
        Some(other) => return Err(Failure::new(format!("{other} is not an isolation level"))),
    };
    // Kafka reads a negative limit as none.
    let idle_ms = args.timeout_ms.and_then(|ms| u64::try_from(ms).ok());
    Ok(Consumption {
        partitions: args.partition.as_slice(),
        start: args.offset.unwrap_or(start),
        follows: true,
        isolation,
        group: args.group.as_deref().or(property("group.id")),
        commits: property("enable.auto.commit") != Some("false"),
        records_max: args.max_messages.and_then(|count| u64::try_from(count).ok()),
        idle_max: idle_ms.map(Duration::from_millis),
    })
}

/// `None` if the topic has not appeared in time.
async fn await_topic(client: &Client, name: &str, wait: Option<Duration>) -> Result<Option<Topic>> {
    note(format_args!("topic {name} does not exist; waiting for it"));
    let started = Instant::now();
    while wait.is_none_or(|wait| started.elapsed() < wait) {
        sleep(POLL).await;
        match client.topic(name).await {
            Err(why) if is_unknown_topic(&why) => {}
            found => return Ok(Some(found?)),
        }
    }
    Ok(None)
}

fn write_record(lines: &LineProperties, page: &Page, record: &Record<'_>, out: &mut Vec<u8>) {
    let null = lines.text("null.literal").unwrap_or("null").as_bytes();
    let mut fields = Vec::new();
    for (property, label, number) in [
        ("print.timestamp", "CreateTime", record.timestamp.0),
        ("print.partition", "Partition", page.partition.into()),
        ("print.offset", "Offset", record.offset.0),
    ] {
        if lines.is_on(property) {
            fields.push(format!("{label}:{number}").into_bytes());
        }
    }
    if lines.is_on("print.headers") {
        let mut headers = Vec::new();
        for (name, value) in record.headers().flatten() {
            headers.push([name, b":", value.unwrap_or(null)].concat());
        }
        if headers.is_empty() {
            headers.push(b"NO_HEADERS".to_vec());
        }
        fields.push(headers.join(lines.text("headers.separator").unwrap_or(",").as_bytes()));
    }
    if lines.is_on("print.key") {
        fields.push(record.key.unwrap_or(null).to_vec());
    }
    if lines.is_on("print.value") || lines.text("print.value").is_none() {
        fields.push(record.value.unwrap_or(null).to_vec());
    }
    out.extend(fields.join(lines.text("key.separator").unwrap_or("\t").as_bytes()));
    out.extend(lines.text("line.separator").unwrap_or("\n").as_bytes());
}
