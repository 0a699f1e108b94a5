//! Compares the topics of the source with those here. `walrus_link::topics` judges each.

use std::collections::{BTreeMap, BTreeSet};

use walrus_broker::Broker;
use walrus_kafka_client::{At, Topic};
use walrus_link::topics::{Mismatch, SourceTopic, SourceWriter, judge};
use walrus_metadata::link::WRITER_CONFIG;
use walrus_types::TopicId;

use crate::source::{Contact, Halt, Source};

/// The greatest number of topics for which a survey asks whether they have records.
const INSPECTED_MAX: usize = 100;
/// The number of topics that show whether the source names the writers of its topics.
const SAMPLE_MAX: usize = 10;

/// What a link makes of all topics of its source.
#[derive(Debug, Default)]
pub struct Survey<'a> {
    /// The topics that are or become mirrors.
    pub mirrored: Vec<&'a Topic>,
    /// In the order of their names.
    pub mismatched: Vec<Mismatched>,
    /// The mirrored topics for which the source says that it accepts records of clients.
    pub writable: Vec<String>,
    /// The topics that the source mirrors from this cluster.
    pub mirrored_from_here: BTreeSet<String>,
}

/// A topic whose records may not reach both clusters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatched {
    pub topic: String,
    pub mismatch: Mismatch,
    /// Whether the source is known to have records that were written after the cut.
    pub has_late_records: bool,
}

/// Judges each topic of the source against the current metadata.
pub async fn survey<'a>(
    broker: &Broker,
    source: &Source,
    contact: &'a Contact,
) -> Result<Survey<'a>, Halt> {
    let writers = writers(broker, source, contact).await?;
    let cluster = broker.identity.cluster.to_string();
    let metadata = broker.metadata();
    let mut survey = Survey::default();
    for (name, topic) in &contact.topics {
        let theirs = SourceTopic {
            name,
            id: (!topic.id.is_nil()).then_some(TopicId(topic.id)),
            partitions: topic.partitions.len(),
            writer: SourceWriter::of(writers.get(name).map(String::as_str), &cluster),
        };
        let judgement = judge(&metadata, &source.name, &source.settings.topics, theirs);
        if theirs.writer == SourceWriter::LinkFromHere {
            survey.mirrored_from_here.insert(name.clone());
        }
        if judgement.is_mirrored {
            survey.mirrored.push(topic);
            if theirs.writer == SourceWriter::Clients {
                survey.writable.push(name.clone());
            }
        }
        if let Some(mismatch) = judgement.mismatch {
            survey.mismatched.push(Mismatched {
                topic: name.clone(),
                mismatch,
                has_late_records: false,
            });
        }
    }
    find_late_records(contact, &mut survey.mismatched).await;
    Ok(survey)
}

/// The source's values of [`WRITER_CONFIG`], for the topics that concern the link.
async fn writers(
    broker: &Broker,
    source: &Source,
    contact: &Contact,
) -> Result<BTreeMap<String, String>, Halt> {
    let metadata = broker.metadata();
    let mut names = Vec::new();
    for name in contact.topics.keys() {
        let is_linked = metadata.topic_named(name).is_some_and(|ours| ours.linked().is_some());
        if is_linked || source.settings.topics.matches(name) {
            names.push(name.as_str());
        }
    }
    // Kafka lacks the config, and should not have to say so for each of its topics in each round.
    let (sample, rest) = names.split_at(names.len().min(SAMPLE_MAX));
    let mut writers = contact.client.config_of_topics(WRITER_CONFIG, sample).await?;
    if !writers.is_empty() {
        writers.extend(contact.client.config_of_topics(WRITER_CONFIG, rest).await?);
    }
    Ok(writers)
}

/// Looks for records in those partitions of the source that have appeared after the cut. If the
/// source does not answer, the topic is still reported, but without a claim about its records.
async fn find_late_records(contact: &Contact, mismatched: &mut [Mismatched]) {
    let mut inspected = 0;
    for found in mismatched {
        let first = match found.mismatch {
            Mismatch::Recreated => 0,
            Mismatch::AddedAtSource(first) => first,
            _ => continue,
        };
        if inspected == INSPECTED_MAX {
            return;
        }
        inspected += 1;
        let partitions = contact.topics[&found.topic].partitions.iter().skip(first);
        let indexes: Vec<i32> = partitions.map(|partition| partition.index).collect();
        if let Ok(ends) = contact.client.offsets(&found.topic, &indexes, At::End).await {
            found.has_late_records = ends.values().any(|end| *end > 0);
        }
    }
}
