//! Decides how a read-only cluster follows the snapshots of its source.
//!
//! It takes only the segments that a snapshot records, so it never lists them. The source deletes an
//! object one window after its last snapshot has named it, so the reader needs no right to write.

use std::sync::Arc;

use walrus_metadata::{AdoptedChain, Chain, Followed, Metadata, Topic};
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
    pub deleted: Vec<TopicId>,
    /// Topics of the source, each with its chains.
    pub created: Vec<(Arc<Topic>, Vec<AdoptedChain>)>,
    /// Topics of the reader, each with the number of partitions that it lacks.
    pub grown: Vec<(Arc<Topic>, usize)>,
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
    // The size of an object only has to exceed that of its batches.
    let objects = Object::all(source).map(|(_, one)| (one.name, one.bytes + 1)).collect();
    let holdings = Holdings { objects, ..Holdings::default() };
    let mut changes = Changes::default();
    let is_gone = |id| source.topic(id).is_none() || is_purged(id);
    changes.deleted.extend(own.topics().filter(|it| !is_own(it) && is_gone(it.id)).map(|it| it.id));
    for topic in source.topics().filter(|it| !is_own(it) && !is_purged(it.id)) {
        let chains = topic.partitions().iter().map(|(partition, chain)| {
            let id = TopicPartition { topic: topic.id, partition: *partition };
            let plan = holdings.plan(source, id, chain);
            // Otherwise its oldest segment, or a part of a compaction, is still being uploaded.
            let is_whole = plan.log_start == chain.log_start() && !plan.may_lack_keys;
            is_whole.then(|| (id, plan.chain(None, ADOPTION)))
        });
        let Some(known) = own.topic(topic.id) else {
            let chains: Option<Vec<_>> = chains.map(|one| Some(one?.1)).collect();
            changes.created.extend(chains.map(|chains| (Arc::clone(topic), chains)));
            continue;
        };
        let lacking = topic.partitions().len().saturating_sub(known.partitions().len());
        changes.grown.extend((lacking > 0).then(|| (Arc::clone(known), lacking)));
        let changed =
            chains.flatten().filter_map(|(id, new)| followed(id, own.partition(id)?, new));
        changes.followed.extend(changed);
    }
    changes
}

/// `None` if `known` has all that `new` has, or reaches further.
fn followed(partition: TopicPartition, known: &Chain, mut new: AdoptedChain) -> Option<Followed> {
    new.log_start = new.log_start.max(known.log_start());
    if new.open.0 < known.open().key.base.max(new.log_start) {
        return None;
    }
    new.sealed.retain(|one| one.end > new.log_start);
    let same = new
        .sealed
        .iter()
        .take_while(|one| known.sealed().get(&one.key).is_some_and(|it| it.end == one.end))
        .count();
    let kept_end = new.sealed.drain(..same).next_back().map_or(Offset::ZERO, |last| last.end);
    let is_same = new.sealed.is_empty()
        && (new.log_start, new.open.0) == (known.log_start(), known.open().key.base);
    (!is_same).then_some(Followed { partition, kept_end, chain: new })
}
