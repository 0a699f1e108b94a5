//! How far both clusters have the same records. No commit is copied past that offset.

use std::collections::BTreeMap;

use walrus_broker::ask::{self, ANSWER_MAX};
use walrus_link::groups::common_end;
use walrus_types::{Offset, TopicPartition};

use crate::state::Links;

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

/// The ends of the linked partitions that this node leads. A promoted partition that sends nothing
/// back is left out: it ends at its cut, which every node knows.
pub(crate) fn ends_here(links: &Links) -> Vec<(TopicPartition, Offset)> {
    let metadata = links.broker.metadata();
    let end_of = |id: &TopicPartition| {
        let partition = links.broker.partitions().loaded(*id)?;
        let chain = metadata.partition(*id)?;
        let reached =
            if chain.is_mirror() { partition.high_watermark_seen() } else { partition.sent_back() };
        Some((*id, common_end(reached, chain.link_cut())?))
    };
    links.partitions.lock().keys().filter_map(end_of).collect()
}
