//! `kafka-console-producer`.

use clap::Parser;
use walrus_kafka_client::{Codec, Producer, Writing};

use super::common::{Connection, LineProperties, reject_properties};
use crate::{
    arguments::pair,
    failure::{Failure, Result},
    produce::{LineFormat, codec},
};

const LINE_PROPERTIES: &[&str] = &["parse.key", "key.separator", "ignore.error", "null.marker"];
const UNSUPPORTED: &[&str] = &["interceptor.classes", "partitioner.class", "transactional.id"];

/// Write a record for each line of standard input. It waits up to 60 s for a broker.
#[derive(Debug, Parser)]
#[command(infer_long_args = true, allow_negative_numbers = true)]
#[command(mut_arg("command_config", |arg| arg.visible_alias("producer.config")))]
pub(super) struct Args {
    #[command(flatten)]
    connection: Connection,
    /// Name of the topic
    #[arg(long)]
    topic: String,
    /// parse.key, key.separator, ignore.error or null.marker; may be repeated
    #[arg(long, visible_alias = "reader-property", value_name = "NAME=VALUE", value_parser = pair)]
    property: Vec<(String, String)>,
    /// Property of the client; may be repeated
    #[arg(long, visible_alias = "command-property", value_name = "NAME=VALUE", value_parser = pair)]
    producer_property: Vec<(String, String)>,
    /// none, gzip, snappy or lz4
    #[arg(long, value_parser = codec, num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<Codec>,
    /// Accepted: the tool always waits for all in-sync replicas
    #[arg(long = "request-required-acks", value_name = "ACKS")]
    _acks: Option<String>,
    /// Accepted: the tool always ends after the last record is stored
    #[arg(long = "sync")]
    _sync: bool,
}

pub(super) async fn run(args: Args) -> Result<()> {
    let lines = LineProperties::of(&args.property, LINE_PROPERTIES)?;
    let (client, properties) = args.connection.open_with(&args.producer_property).await?;
    reject_properties(&properties, UNSUPPORTED)?;
    let compression = match (args.compression_codec, properties.get("compression.type")) {
        (Some(compression), _) => compression,
        (None, Some(name)) => codec(name).map_err(Failure::new)?,
        (None, None) => Codec::None,
    };
    let separator = lines.text("key.separator").unwrap_or("\t");
    let format = LineFormat {
        separator: lines.is_on("parse.key").then_some(separator),
        may_lack_key: lines.is_on("ignore.error"),
        null: lines.text("null.marker"),
        ..LineFormat::default()
    };
    let topic = client.topic_or_created(&args.topic).await?;
    let producer = Producer::new(&client, topic, Writing { partition: None, compression }).await?;
    format.send_input(producer).await
}
