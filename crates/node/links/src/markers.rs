//! Notices that an upgraded source keeps the markers which its compaction used to remove at once.
//!
//! What the source compacted before its upgrade still lacks them. So a mirror may rely on markers
//! only when it has copied everything that the source had at some time after the upgrade.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::sleep;
use walrus_kafka_client::At;
use walrus_metadata::{Feature, LinkChange, Topic, TopicStep};
use walrus_types::{Offset, PartitionIndex, TopicPartition};

use crate::{
    groups,
    source::{Contact, Halt, Source},
    state::Links,
};

/// The time that busy mirrors get to reach the ends of their source. The others wait for a later round.
const CATCH_UP: Duration = Duration::from_secs(1);

/// Records for the mirrors of a link that they may rely on markers.
pub(crate) async fn trust(links: &Links, source: &Source) -> Result<(), Halt> {
    let metadata = links.broker.metadata();
    let mut topics = metadata.topics_of_link(&source.name);
    topics.retain(|(topic, linked)| linked.source_drops_markers && topic.mirrored_by().is_some());
    if topics.is_empty() || !metadata.features().allows(Feature::KeptMarkers) {
        return Ok(());
    }
    let contact = source.contact(&links.broker).await?;
    if !contact.keeps_markers().await? {
        return Ok(());
    }
    let mut source_ends = BTreeMap::new();
    for (topic, _) in topics {
        // The task of each partition reports a source that fails, and the topic stays as it is.
        if let Ok(ends) = ends_at_source(&contact, topic).await {
            source_ends.insert(topic.name.to_string(), ends);
        }
    }
    if source_ends.is_empty() {
        return Ok(());
    }
    sleep(CATCH_UP).await;
    let copied = groups::all_ends(links).await;
    for (name, ends) in source_ends {
        if ends.iter().all(|(id, end)| copied.get(id).is_some_and(|copied| copied >= end)) {
            let change = LinkChange::Topics(vec![name], TopicStep::TrustMarkers);
            source.propose(&links.broker, change).await?;
        }
    }
    Ok(())
}

async fn ends_at_source(
    contact: &Contact,
    topic: &Topic,
) -> Result<BTreeMap<TopicPartition, Offset>, Halt> {
    let theirs = contact.topic(topic)?;
    let indexes: Vec<i32> = (0..).take(theirs.partitions.len()).collect();
    let mut ends = BTreeMap::new();
    for (index, end) in contact.client.offsets(&theirs.name, &indexes, At::End).await? {
        ends.insert(
            TopicPartition { topic: topic.id, partition: PartitionIndex(index) },
            Offset(end),
        );
    }
    Ok(ends)
}
