//! `rpk topic produce` and `rpk topic consume`.

use std::borrow::Cow;

use clap::ArgAction;
use serde::Serialize;
use walrus_kafka_client::{Client, Codec, Isolation, Page, Producer, Record, Writing};

use crate::{
    arguments::pair_or_colon,
    consume::{Consumption, Start},
    failure::{Failure, Result},
    produce::{LineFormat, codec},
};

#[derive(Debug, clap::Args)]
#[command(allow_negative_numbers = true)]
pub(super) struct Produce {
    topic: String,
    /// Key of all records
    #[arg(short, long)]
    key: Option<String>,
    /// Header of all records; may be repeated
    #[arg(short = 'H', long, value_name = "NAME:VALUE", value_parser = pair_or_colon)]
    header: Vec<(String, String)>,
    /// Partition of all records
    #[arg(short, long, value_name = "N")]
    partition: Option<i32>,
    /// Form of a line: '%v\n', or key and value with a separator, like '%k %v\n'
    #[arg(short, long, default_value = "%v\\n", value_parser = Template::parse)]
    format: Template,
    /// none, gzip, snappy or lz4
    #[arg(short = 'z', long, default_value = "snappy", value_parser = codec)]
    compression: Codec,
    /// An empty value is a tombstone
    #[arg(short = 'Z', long)]
    tombstone: bool,
    /// Create the topic if it is missing and the cluster allows that
    #[arg(long)]
    allow_auto_topic_creation: bool,
    /// Accepted: the tool always waits for all in-sync replicas
    #[arg(long = "acks", value_name = "ACKS")]
    _acks: Option<i16>,
}

#[derive(Debug, clap::Args)]
#[command(allow_negative_numbers = true)]
pub(super) struct Consume {
    #[arg(required = true)]
    topics: Vec<String>,
    /// Stop after this number of records; 0 is no limit
    #[arg(short, long, value_name = "N", default_value_t = 0)]
    num: u64,
    /// Where to start: start, end, an offset, +N or -N; with :end after it, stop at the end
    #[arg(short, long, default_value = "start", value_parser = range, allow_hyphen_values = true)]
    offset: Range,
    /// Read only these partitions
    #[arg(short, long, value_name = "N,...", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Start at the offsets of this group, and commit; it must have no members
    #[arg(short, long, conflicts_with = "partitions")]
    group: Option<String>,
    /// json, or a text with %t, %p, %o, %d, %k and %v
    #[arg(short, long, default_value = "json", value_parser = Template::parse)]
    format: Template,
    /// Whether JSON has a line for each field
    #[arg(long, action = ArgAction::Set, default_value_t = true, value_name = "BOOL")]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pretty_print: bool,
    /// Leave out the records of aborted and open transactions
    #[arg(long)]
    read_committed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Range {
    start: Start,
    follows: bool,
}

fn range(given: &str) -> Result<Range, String> {
    let from = given.strip_suffix(":end").unwrap_or(given);
    let start = match (from, from.parse::<i64>()) {
        ("" | "start" | "oldest", _) => Start::BEGINNING,
        ("end" | "newest", _) => Start::END,
        (_, Ok(count)) if from.starts_with('+') => Start::AfterFirst(count),
        (_, Ok(count)) if from.starts_with('-') => Start::BeforeEnd(count.saturating_neg()),
        (_, Ok(offset)) => Start::Offset(offset),
        _ => return Err("only start, end, N, +N and -N are supported, each also with :end".into()),
    };
    Ok(Range { start, follows: from == given })
}

/// The value of `--format`.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Template {
    Json,
    Pieces(Vec<Piece>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Piece {
    Text(String),
    Topic,
    Partition,
    Offset,
    Timestamp,
    Key,
    Value,
}

impl Template {
    fn parse(given: &str) -> Result<Self, String> {
        if given == "json" {
            return Ok(Self::Json);
        }
        let mut pieces = Vec::new();
        let mut letters = given.chars().peekable();
        while let Some(letter) = letters.next() {
            let second = if matches!(letter, '%' | '\\') { letters.next() } else { None };
            let piece = match (letter, second) {
                ('%', Some('t')) => Piece::Topic,
                ('%', Some('p')) => Piece::Partition,
                ('%', Some('o')) => Piece::Offset,
                ('%', Some('d')) => Piece::Timestamp,
                ('%', Some('k')) => Piece::Key,
                ('%', Some('v')) => Piece::Value,
                ('%', Some(plain @ ('%' | '{' | '}'))) | ('\\', Some(plain @ '\\')) => {
                    Piece::Text(plain.into())
                }
                ('\\', Some('n')) => Piece::Text("\n".into()),
                ('\\', Some('t')) => Piece::Text("\t".into()),
                ('%' | '\\', _) => {
                    return Err("only %t, %p, %o, %d, %k, %v, \\n and \\t are supported".into());
                }
                _ => Piece::Text(letter.into()),
            };
            match (pieces.last_mut(), piece) {
                (Some(Piece::Text(before)), Piece::Text(text)) => *before += &text,
                (_, text @ Piece::Text(_)) => pieces.push(text),
                _ if letters.peek() == Some(&'{') => {
                    return Err("modifiers in braces are not supported".into());
                }
                (_, field) => pieces.push(field),
            }
        }
        Ok(Self::Pieces(pieces))
    }

    /// The text between key and value of a line of the input, if lines have keys.
    fn separator(&self) -> Result<Option<&str>> {
        use Piece::{Key, Text, Value};
        let pieces = if let Self::Pieces(pieces) = self { pieces.as_slice() } else { &[] };
        match pieces {
            [Value, Text(end)] if end == "\n" => Ok(None),
            [Key, Text(between), Value, Text(end)] if end == "\n" && !between.contains('\n') => {
                Ok(Some(between))
            }
            _ => Err(Failure::new("this --format is not supported for the input")
                .next("use '%v\\n', or key and value with a separator, like '%k %v\\n'")),
        }
    }
}

pub(super) async fn produce(client: &Client, args: &Produce) -> Result<()> {
    let headers = args.header.iter().map(|(name, value)| (name.as_str(), Some(value.as_bytes())));
    let format = LineFormat {
        separator: args.format.separator()?,
        may_lack_key: false,
        key: args.key.as_deref(),
        null: args.tombstone.then_some(""),
        headers: &headers.collect::<Vec<_>>(),
        prints_offsets: true,
    };
    let topic = if args.allow_auto_topic_creation {
        client.topic_or_created(&args.topic).await?
    } else {
        client.topic(&args.topic).await?
    };
    let partition = args.partition.filter(|partition| *partition >= 0);
    let writing = Writing { partition, compression: args.compression };
    format.send_input(Producer::new(client, topic, writing).await?).await
}

pub(super) async fn consume(client: &Client, args: &Consume) -> Result<()> {
    let mut topics = Vec::new();
    for name in &args.topics {
        topics.push(client.topic(name).await?);
    }
    let consumption = Consumption {
        partitions: &args.partitions,
        start: args.offset.start,
        follows: args.offset.follows,
        isolation: if args.read_committed { Isolation::Committed } else { Isolation::Uncommitted },
        group: args.group.as_deref(),
        commits: true,
        records_max: (args.num > 0).then_some(args.num),
        idle_max: None,
    };
    let write = |page: &Page, record: &Record<'_>, out: &mut Vec<u8>| match &args.format {
        Template::Json => write_json(page, record, args.pretty_print, out),
        Template::Pieces(pieces) => write_pieces(pieces, page, record, out),
    };
    consumption.run(client, &topics, write).await.map(drop)
}

fn write_pieces(pieces: &[Piece], page: &Page, record: &Record<'_>, out: &mut Vec<u8>) {
    for piece in pieces {
        match piece {
            Piece::Text(text) => out.extend(text.bytes()),
            Piece::Topic => out.extend(page.topic.bytes()),
            Piece::Partition => out.extend(page.partition.to_string().bytes()),
            Piece::Offset => out.extend(record.offset.0.to_string().bytes()),
            Piece::Timestamp => out.extend(record.timestamp.0.to_string().bytes()),
            Piece::Key => out.extend(record.key.unwrap_or_default()),
            Piece::Value => out.extend(record.value.unwrap_or_default()),
        }
    }
}

#[derive(Serialize)]
struct JsonRecord<'a> {
    topic: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    headers: Vec<JsonHeader<'a>>,
    timestamp: i64,
    partition: i32,
    offset: i64,
}

#[derive(Serialize)]
struct JsonHeader<'a> {
    key: Cow<'a, str>,
    value: Cow<'a, str>,
}

fn write_json(page: &Page, record: &Record<'_>, is_pretty: bool, out: &mut Vec<u8>) {
    let headers = record.headers().flatten().map(|(key, value)| JsonHeader {
        key: String::from_utf8_lossy(key),
        value: String::from_utf8_lossy(value.unwrap_or_default()),
    });
    let json = JsonRecord {
        topic: &page.topic,
        key: record.key.map(String::from_utf8_lossy),
        value: record.value.map(String::from_utf8_lossy),
        headers: headers.collect(),
        timestamp: record.timestamp.0,
        partition: page.partition,
        offset: record.offset.0,
    };
    let text = if is_pretty { serde_json::to_vec_pretty(&json) } else { serde_json::to_vec(&json) };
    out.extend(text.expect("a record is plain data"));
    out.push(b'\n');
}
