//! Conversions that the requests about consumer groups share.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;
use walrus_groups::GroupError;
use walrus_metadata::Metadata;
use walrus_types::{TopicId, TopicPartition};
use walrus_wire::kafka_protocol::{messages::TopicName, protocol::StrBytes};

use crate::{codes::Refusal, groups::Unready};

/// The first version of OffsetCommit and OffsetFetch that names topics by id (KIP-848).
pub(super) const OFFSETS_BY_ID_SINCE: i16 = 10;

/// The result of a request about a group, from its coordinator or from before it.
pub(crate) type Refused = Result<(), Refusal>;

/// The error code of a result; 0 without an error.
pub(crate) fn code(outcome: &Refused) -> i16 {
    outcome.as_ref().err().map_or(0, |refusal| refusal.code.code())
}

/// A text in a response.
pub(crate) fn text(text: String) -> StrBytes {
    StrBytes::from_string(text)
}

/// Copies a text of a request, so that storing it does not keep the request's buffer in memory.
pub(crate) fn kept(text: &StrBytes) -> String {
    text.as_str().to_owned()
}

pub(super) fn kept_if(text: Option<&StrBytes>) -> Option<String> {
    text.map(kept)
}

/// The coordinator returned the result of another request. This is a bug in Walrus.
pub(crate) fn unexpected() -> Refusal {
    Refusal::from(&GroupError::NotAvailable)
}

/// Converts both kinds of errors: of the coordinator, and of finding it.
pub(super) fn told<T>(answer: Result<Result<T, GroupError>, Unready>) -> Result<T, Refusal> {
    answer.map_err(|why| Refusal::from(&why))?.map_err(|why| Refusal::from(&why))
}

/// The numbers of partitions by their topics.
pub(crate) fn by_topic(partitions: &BTreeSet<TopicPartition>) -> BTreeMap<TopicId, Vec<i32>> {
    let mut topics: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    for TopicPartition { topic, partition } in partitions {
        topics.entry(*topic).or_default().push(partition.0);
    }
    topics
}

/// The name of the topic with this id, for requests that have only the id.
pub(super) fn name_of(metadata: &Metadata, id: Uuid) -> Option<TopicName> {
    metadata.topic(TopicId(id)).map(|topic| TopicName(text(topic.name.to_string())))
}
