//! `walrusctl produce --value`: writes one record, with a plan.

use std::time::SystemTime;

use walrus_admin_api::{finding::count, plan::Danger, preview::Preview};
use walrus_admin_client::Client;
use walrus_kafka_client::{NewRecord, Producer, Writing};
use walrus_schema_client::Part;

use super::{
    kafka::connect,
    produce::{Produced, encoders},
};
use crate::{
    cli::{Produce, Versioned},
    consent::{Prompt, Proposal},
    failure::{Exit, Failure},
    journal::Journal,
    lines::Encoder,
    out::Console,
};

pub(super) async fn run(
    mut what: Produce,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let kafka = connect(client, &what.bootstrap).await?;
    let topic = kafka.topic(&what.topic).await?;
    if let Some(index) = what.partition
        && topic.partitions.iter().all(|partition| partition.index != index)
    {
        let why = format!("the topic has {}", count(topic.partitions.len(), "partition"));
        return Err(Failure::new(
            Exit::NotFound,
            format!("{}/{index} does not exist", what.topic),
            why,
        ));
    }
    if !what.raw && what.schema.is_none() && what.value.is_some() {
        what.schema = schema_of_topic(client, &what, Part::Value).await?;
    }
    if !what.raw && what.key_schema.is_none() && what.key.is_some() {
        what.key_schema = schema_of_topic(client, &what, Part::Key).await?;
    }
    let encoders = Box::pin(encoders(&what, client, console)).await?;
    let mut preview = plan(&what);
    let key = encoded(Part::Key, what.key.as_deref(), encoders.key.as_ref(), &mut preview)?;
    let value = encoded(Part::Value, what.value.as_deref(), encoders.value.as_ref(), &mut preview)?;
    let mut headers = Vec::new();
    for (name, value) in &what.headers {
        headers.push((name.as_str(), Some(value.as_bytes())));
    }

    let send = async || -> Result<Producer, Failure> {
        let writing = Writing { partition: what.partition, compression: what.compression.into() };
        let mut producer = Producer::new(&kafka, topic, writing).await?;
        let timestamp = SystemTime::now().into();
        let record = NewRecord {
            timestamp,
            key: key.as_deref(),
            value: value.as_deref(),
            headers: &headers,
        };
        producer.send(&record).await?;
        producer.flush().await?;
        Ok(producer)
    };
    let journal = Journal::Missing("the journal has no entries for records");
    let details = what.value.as_ref().map(|value| format!("{value}\n")).unwrap_or_default();
    let proposal =
        Proposal::new(&what.consent, journal, preview).details(details).prompt(Prompt::Nothing);
    let Some(producer) = proposal.carry_out(console, send).await? else { return Ok(()) };
    for (partition, written) in producer.written() {
        let offset = written.last_offset.map(|at| format!(" at offset {at}")).unwrap_or_default();
        console.note(format_args!("written to {}/{partition}{offset}", what.topic));
    }
    console.show(&Produced::of(&what.topic, &producer), |_| String::new())
}

fn plan(what: &Produce) -> Preview {
    let partition = what.partition.map(|index| format!("/{index}")).unwrap_or_default();
    let key = match &what.key {
        Some(key) => format!("the key {key}"),
        None => "no key".to_owned(),
    };
    let record = if what.tombstone { "a record without a value" } else { "a record" };
    let change = format!("write {record} to {}{partition}, with {key}", what.topic);
    let mut preview = Preview::new(Danger::Moderate, change);
    for (name, value) in &what.headers {
        preview.effects.push(format!("it has the header {name}={value}"));
    }
    preview
}

/// The subject that serializers use for the keys or the values of the topic, if it exists.
async fn schema_of_topic(
    client: &Client,
    what: &Produce,
    part: Part,
) -> Result<Option<Versioned>, Failure> {
    let subject = format!("{}-{}", what.topic, part.name());
    let unknown = |why: &dyn std::fmt::Display| {
        Failure::new(Exit::Failed, "cannot find out whether the topic has a schema", why)
            .next("to write the text as it is, add --raw")
    };
    let Some(registry) = super::schema::of_records(client, &what.bootstrap)? else {
        return Err(unknown(&"the registry of these brokers is not known"));
    };
    match registry.locate(&subject, None).await {
        Ok(_) => Ok(Some(Versioned { subject, version: None })),
        Err(why) if why.is_not_found() => Ok(None),
        Err(why) => Err(unknown(&why)),
    }
}

/// The bytes of a key or a value. The plan gets a line about how they are made.
fn encoded(
    part: Part,
    text: Option<&str>,
    encoder: Option<&Encoder>,
    preview: &mut Preview,
) -> Result<Option<Vec<u8>>, Failure> {
    let Some(text) = text else { return Ok(None) };
    let name = part.name();
    let Some(encoder) = encoder else {
        if text.trim_start().starts_with(['{', '['])
            && let Err(why) = serde_json::from_str::<serde::de::IgnoredAny>(text)
        {
            preview.warnings.push(format!("the {name} looks like JSON, but is not valid: {why}"));
        }
        return Ok(Some(text.as_bytes().to_vec()));
    };
    preview.effects.push(format!("the {name} is encoded with the schema {}", encoder.name));
    let bytes = encoder.encode(text.as_bytes()).map_err(|why| {
        Failure::new(Exit::Usage, format!("the {name} does not fit its schema"), why)
            .next("correct it, or write it as it is with --raw")
    })?;
    Ok(Some(bytes))
}
