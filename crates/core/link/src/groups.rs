//! Which committed offsets of the source a group gets here, and which of its own go back.

use walrus_metadata::{
    Chain,
    link::{LinkedTopic, Stage},
};
use walrus_types::{Offset, TimestampMs, planted};

/// What Kafka returns for a partition without a committed offset.
const NO_OFFSET: Offset = Offset(-1);

/// What a group has committed in this cluster for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LocalCommit {
    /// There is no commit, or a rewind has removed the records before it.
    Nothing,
    /// The link copied the commit from the source.
    Copied(Offset),
    /// A client made the commit, and its group follows the demoted topic to the source.
    Earlier(Offset),
    /// A client made the commit, and its group has moved here.
    Own(Offset),
}

/// How a commit of this cluster goes back to the source of a reversed topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WayBack {
    /// The offset to commit at the source, if that moves the group forward there.
    pub commit: Option<Offset>,
    /// Whether the group is then at least as far at the source as it is here.
    pub is_complete: bool,
}

impl LocalCommit {
    /// Classifies a commit that a client made at the time `at`.
    pub fn of_client(topic: &LinkedTopic, chain: &Chain, offset: Offset, at: TimestampMs) -> Self {
        let is_after_promotion = topic.stage != Stage::Mirror && at >= topic.since;
        if !topic.was_demoted || is_after_promotion {
            return Self::Own(offset);
        }
        let rewound = chain.linked().and_then(|linked| linked.rewound.as_ref());
        if at < topic.since && rewound.is_some_and(|cut| offset > cut.offset) {
            return Self::Nothing;
        }
        Self::Earlier(offset)
    }
}

/// Whether `link` copies committed offsets for this topic, in either direction.
pub fn is_followed(topic: &LinkedTopic, link: &str) -> bool {
    topic.link == link && (topic.stage != Stage::FailedOver || topic.is_reversed)
}

/// The offset to commit here for a group that is at `theirs` at the source, or `None` if the local
/// commit stays.
///
/// This cluster has the records before `end`. The result is never past them, so a failover has no
/// commit to lower.
pub fn copied(local: LocalCommit, theirs: Offset, end: Offset) -> Option<Offset> {
    match local {
        LocalCommit::Own(_) if !planted::is("own-commit-replaced") => None,
        // The source may only have an older copy of this very commit.
        LocalCommit::Earlier(own) if own >= theirs => None,
        _ => Some(theirs.min(end)),
    }
}

/// Whether a commit of the source is past the records that are copied, so that it has to be copied
/// again later. After the `cut` no more records come. `end` is `None` if the leader is silent.
pub fn waits_for_records(theirs: Offset, end: Option<Offset>, cut: Option<Offset>) -> bool {
    cut.is_none() && end.is_none_or(|end| end < theirs)
}

/// Up to where both clusters have the same records, if the link has `reached` an offset. `None` for
/// an offset before the `cut`, which means that nothing was sent back.
pub fn common_end(reached: Offset, cut: Option<Offset>) -> Option<Offset> {
    cut.is_none_or(|cut| cut <= reached).then_some(reached)
}

/// What the source gets of the commit `ours`, if the group is at `theirs` there. The source has the
/// records before `end`, and a commit past them would be out of range.
pub fn way_back(ours: Offset, theirs: Option<Offset>, end: Option<Offset>) -> WayBack {
    let possible = end.map_or(NO_OFFSET, |end| end.min(ours));
    let theirs = theirs.unwrap_or(NO_OFFSET);
    WayBack {
        commit: (possible > theirs).then_some(possible),
        is_complete: possible.max(theirs) >= ours,
    }
}
