//! How far both clusters have the same records. No commit is copied past that offset.

use std::collections::BTreeMap;

use walrus_broker::ask::{self, ANSWER_MAX};
use walrus_link::groups::common_end;
use walrus_metadata::{Metadata, link::Stop};
use walrus_types::{Offset, TopicPartition};

use crate::state::{Links, Progress};

/// For each partition, the offset up to which both clusters have the same records.
pub(crate) type Ends = BTreeMap<TopicPartition, Offset>;

/// Asks a node for the ends of the linked partitions that it leads.
#[derive(Debug, Default)]
pub struct GetLinkEnds;

/// Asks all nodes. The partitions of a node that does not respond have no end.
pub(crate) async fn all_ends(links: &Links) -> Ends {
    let others = ask::others(&links.broker, GetLinkEnds, ANSWER_MAX).await;
    others.received.into_iter().flatten().chain(ends_here(links)).collect()
}

/// The ends of the linked partitions that this node leads. A promoted partition that is left out
/// ends at its cut, which every node knows.
pub(crate) fn ends_here(links: &Links) -> Vec<(TopicPartition, Offset)> {
    let metadata = links.broker.metadata();
    let states = links.partitions.lock().clone();
    let mut ends = Vec::new();
    for (id, state) in states {
        if let Some(end) = end_of(links, &metadata, id, &state.progress.lock()) {
            ends.push((id, end));
        }
    }
    ends
}

fn end_of(
    links: &Links,
    metadata: &Metadata,
    id: TopicPartition,
    progress: &Progress,
) -> Option<Offset> {
    let partition = links.broker.partitions().loaded(id)?;
    let chain = metadata.partition(id)?;
    let has_contact = progress.route.is_some();
    if chain.is_mirror() {
        // Clients may have written records here that the source has never had.
        let was_demoted = metadata.topic(id.topic)?.linked()?.was_demoted;
        let is_unchecked = was_demoted && (!has_contact || progress.only_watches);
        let has_diverged = matches!(chain.linked()?.stop, Some(Stop::Diverged(_)));
        return (!is_unchecked && !has_diverged).then(|| partition.high_watermark_seen());
    }
    // A second site has copies of our records, and groups may read them there.
    let is_followed = progress.only_watches && has_contact && !progress.has_foreign;
    let reached = if is_followed {
        progress.source_end?.min(partition.high_watermark_seen())
    } else {
        partition.sent_back()
    };
    common_end(reached, chain.link_cut())
}
