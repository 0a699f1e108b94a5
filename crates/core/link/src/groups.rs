//! Which committed offsets of the source a group gets here.

use walrus_metadata::{
    Chain,
    link::{LinkedTopic, Stage},
};
use walrus_types::{Offset, TimestampMs, planted};

/// What a group has committed here for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Here {
    Nothing,
    Copied(Offset),
    /// By a client, of a group that follows its topic to the source.
    Earlier(Offset),
    /// By any other client.
    Own(Offset),
}

impl Here {
    /// A commit that a client has made at the time `at`.
    pub fn of_client(topic: &LinkedTopic, chain: &Chain, offset: Offset, at: TimestampMs) -> Self {
        let rewound = chain.linked().and_then(|it| it.rewound.as_ref());
        if !topic.was_demoted || (topic.stage != Stage::Mirror && at >= topic.since) {
            Self::Own(offset)
        } else if at < topic.since && rewound.is_some_and(|to| offset > to.offset) {
            Self::Nothing
        } else {
            Self::Earlier(offset)
        }
    }
}

/// The offset for a group that has `theirs` at the source, of whose records this cluster has those
/// before `end`. It is never past them, so a failover has nothing to lower. `None` if the commit here stays.
pub fn copied(here: Here, theirs: Offset, end: Offset) -> Option<Offset> {
    match here {
        Here::Own(_) if !planted::is("own-commit-replaced") => None,
        // The source may only have an older copy of this very commit.
        Here::Earlier(own) if own >= theirs => None,
        _ => Some(theirs.min(end)),
    }
}
