//! The moments for which an event can wait. This is only data.

use serde::{Deserialize, Serialize};

/// Delays an event until just after a moment. If that does not come, the event happens anyway.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Trigger {
    pub(crate) on: Moment,
    #[serde(default)]
    pub(crate) after_ms: u64,
    /// A fault of a process or a link hits the node that the moment is about, instead of its target.
    #[serde(default)]
    pub(crate) aims: bool,
}

impl Trigger {
    pub(crate) const WAIT_MAX_MS: u64 = 4000;
}

/// A change that the first node has just seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Moment {
    /// A node is fenced, so seals are under way. It is about another replica of one of its segments.
    Fenced,
    /// A segment is rolled or sealed. It is about the leader of the next one.
    Sealed,
    /// It is about the new controller.
    NewController,
    /// A node has registered with a new broker epoch. It is about that node.
    Registered,
    /// A compaction, repair or upload is recorded. It is about a replica, if possible a new one.
    SegmentChanged,
}
