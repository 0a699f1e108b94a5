//! Decides how a read-only cluster follows the snapshots of its source.
//!
//! It takes only the segments that a snapshot records, so it never lists them. The source deletes an
//! object one window after its last snapshot has named it, so the reader needs no permission to write.

use std::sync::Arc;

use walrus_metadata::{AdoptedChain, Archived, Chain, Followed, Metadata, Topic};
use walrus_types::{Offset, TopicId, TopicPartition};

use crate::{
    names::Object,
    restore::{Adoption, Holdings},
};

/// Leader epochs far above those of the source leave room for the segments that it adds.
pub const ADOPTION: Adoption = Adoption { restore: 0, jumps: 1 };

/// The changes of a read-only cluster, in the order in which they are made.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Topics of the reader that the source has deleted or purged.
    pub deleted: Vec<TopicId>,
    /// Topics of the source, each with its chains.
    pub created: Vec<(Arc<Topic>, Vec<AdoptedChain>)>,
    /// Topics of the reader, each with the number of partitions that it lacks.
    pub grown: Vec<(Arc<Topic>, usize)>,
    /// Chains of the reader that get more segments, or another start.
    pub followed: Vec<Followed>,
}

/// What `own` must change to have what the bucket has of `source`. The topics of `own` for which
/// `is_own` holds stay, and those of `source` are not taken. `is_purged` topics go.
pub fn changes(
    own: &Metadata,
    source: &Metadata,
    is_own: impl Fn(&Topic) -> bool,
    is_purged: impl Fn(TopicId) -> bool,
) -> Changes {
    let holdings = holdings_of(source);
    let mut changes = Changes::default();
    for topic in own.topics() {
        if !is_own(topic) && (source.topic(topic.id).is_none() || is_purged(topic.id)) {
            changes.deleted.push(topic.id);
        }
    }
    for topic in source.topics() {
        if is_own(topic) || is_purged(topic.id) {
            continue;
        }
        let Some(known) = own.topic(topic.id) else {
            if let Some(chains) = whole_chains(&holdings, source, topic) {
                changes.created.push((Arc::clone(topic), chains));
            }
            continue;
        };
        let lacking = topic.partitions().len().saturating_sub(known.partitions().len());
        if lacking > 0 {
            changes.grown.push((Arc::clone(known), lacking));
        }
        for (partition, chain) in topic.partitions() {
            let id = TopicPartition { topic: topic.id, partition: *partition };
            if let Some(own_chain) = own.partition(id)
                && let Some(new) = whole_chain(&holdings, source, id, chain)
                && let Some(change) = followed(id, own_chain, new)
            {
                changes.followed.push(change);
            }
        }
    }
    changes
}

/// What the bucket has according to a snapshot.
fn holdings_of(source: &Metadata) -> Holdings {
    // The size of an object only has to exceed that of its batches.
    let objects = Object::all(source).map(|(_, object)| (object.name, object.bytes + 1)).collect();
    Holdings { objects, ..Holdings::default() }
}

/// The chains of all partitions of a topic, or `None` if one of them is not whole yet.
fn whole_chains(
    holdings: &Holdings,
    source: &Metadata,
    topic: &Topic,
) -> Option<Vec<AdoptedChain>> {
    let mut chains = Vec::new();
    for (partition, chain) in topic.partitions() {
        let id = TopicPartition { topic: topic.id, partition: *partition };
        chains.push(whole_chain(holdings, source, id, chain)?);
    }
    Some(chains)
}

/// What the bucket has of a chain of the source. `None` while its oldest segment, or a part of a
/// compaction, is still being uploaded.
fn whole_chain(
    holdings: &Holdings,
    source: &Metadata,
    id: TopicPartition,
    chain: &Chain,
) -> Option<AdoptedChain> {
    let plan = holdings.plan(source, id, chain);
    let is_whole = plan.log_start == chain.log_start() && !plan.may_lack_keys;
    is_whole.then(|| plan.chain(None, ADOPTION))
}

/// The change that makes `new` of the reader's chain `known`. `None` if `known` has all that `new`
/// has, or reaches further.
fn followed(partition: TopicPartition, known: &Chain, mut new: AdoptedChain) -> Option<Followed> {
    let known_end = known.open().key.base;
    let (new_end, _) = new.open;
    // Neither end of the reader's log goes back.
    new.log_start = new.log_start.max(known.log_start());
    if new_end < known_end.max(new.log_start) {
        return None;
    }
    new.sealed.retain(|segment| segment.end > new.log_start);

    // The command leaves out the oldest segments as far as the reader has them.
    let is_known = |segment: &&Archived| {
        known.sealed().get(&segment.key).is_some_and(|sealed| sealed.end == segment.end)
    };
    let kept = new.sealed.iter().take_while(is_known).count();
    let kept_end = new.sealed[..kept].last().map_or(Offset::ZERO, |last| last.end);
    new.sealed.drain(..kept);
    if new.sealed.is_empty() && new.log_start == known.log_start() && new_end == known_end {
        return None;
    }
    Some(Followed { partition, kept_end, chain: new })
}
