//! Links, which copy topics of another cluster: `/v1/links`.

mod comparison;
mod group;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{Offset, TimestampMs};

pub use self::{
    comparison::{Compared, SiteComparison, SiteDifference},
    group::{Agreement, DifferenceCause, GroupObstacle, LinkGroup, OffsetDifference, WorksAt},
};
use crate::{finding::Finding, group::Missing, kind};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkList {
    pub items: Vec<LinkStatus>,
    /// Nodes that have not reported their partitions and groups.
    pub missing: Vec<Missing>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkStatus {
    pub link: String,
    /// By the names of the flags of `walrusctl link create`.
    pub settings: BTreeMap<String, String>,
    /// The id of the source, from the first contact on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// Where schemas and access are changed, if the link copies any: `active` for this cluster,
    /// `standby` for the source, or `handing_over` during a planned switch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The controller's last comparison of both clusters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<SiteComparison>,
    pub topics: Vec<LinkTopic>,
    pub groups: Vec<LinkGroup>,
    pub findings: Vec<Finding>,
    /// Why the last round over topics, groups, schemas and access has failed on some node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkTopic {
    #[serde(flatten)]
    pub sum: LinkSum,
    /// The time of the last `walrusctl link verify`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verified_at_ms: Option<TimestampMs>,
    /// Its result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_equal: Option<bool>,
    pub partitions: Vec<LinkPartition>,
}

/// Partitions of one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkSum {
    pub link: String,
    pub topic: String,
    /// That of the partition that needs the most attention.
    pub state: LinkState,
    /// Offsets that are not copied yet. Missing if that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    /// For how long the copy has been behind.
    pub lag_ms: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkPartition {
    pub partition: i32,
    pub state: LinkState,
    /// Whether the link writes it.
    pub is_mirror: bool,
    /// Whether its leader has damaged records that are not healed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_damaged: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The high watermark here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<Offset>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_end: Option<Offset>,
    /// Where the records of clients here begin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut: Option<Offset>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    pub lag_ms: u64,
    /// At the speed since it fell behind. Missing unless it is catching up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_up_ms: Option<u64>,
    /// When retention at the source deletes the next record, if it is not copied until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overtaken_in_ms: Option<u64>,
    /// For how long nothing but forwarded records was written at the source.
    pub quiet_ms: u64,
    /// For how long it has had its problem.
    pub failing_ms: u64,
    /// The producer ids of the first open transactions.
    pub open_transactions: Vec<i64>,
}

/// From the state that needs the least attention to that which needs the most.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum LinkState {
    Promoted,
    FailedOver,
    Reversed,
    Copying,
    Promoting,
    Demoting,
    Paused,
    /// Its leader has not reported it, or has not compared it with the source yet.
    #[default]
    Unknown,
    Stale,
    Failing,
    SourceGone,
    SourceRecreated,
    Stopped,
    Diverged,
    SourceWrittenAfterCut,
}

impl LinkState {
    /// The name in JSON.
    pub fn word(self) -> String {
        serde_json::to_string(&self).expect("a name").replace('"', "")
    }
}

impl LinkTopic {
    /// Whether the source has deleted the topic, so that the mirror cannot be promoted.
    pub const fn has_lost_source(&self) -> bool {
        matches!(self.sum.state, LinkState::SourceGone | LinkState::SourceRecreated)
    }

    /// Whether the link writes one of its partitions.
    pub fn has_mirror(&self) -> bool {
        self.partitions.iter().any(|partition| partition.is_mirror)
    }
}

impl LinkSum {
    /// Adds other partitions of the topic.
    pub fn add(&mut self, state: LinkState, lag: Option<u64>, lag_ms: u64) {
        self.lag = self.lag.zip(lag).map(|(sum, more)| sum.saturating_add(more));
        self.state = self.state.max(state);
        self.lag_ms = self.lag_ms.max(lag_ms);
    }
}

/// The body of `POST /v1/links`. Each request can be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkRequest {
    pub link: String,
    pub action: LinkAction,
    /// For the actions that change topics.
    #[serde(default)]
    pub topics: Vec<String>,
    #[serde(default)]
    pub dry_run: bool,
    /// Lets a demotion or a rewind delete the records that the source does not keep.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_source: bool,
}

impl LinkRequest {
    pub const fn new(link: String, action: LinkAction, topics: Vec<String>) -> Self {
        Self { link, action, topics, dry_run: false, follows_source: false }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "verb", rename_all = "snake_case", deny_unknown_fields)]
pub enum LinkAction {
    Create {
        #[schema(value_type = crate::edit::NamedValues)]
        settings: BTreeMap<String, String>,
    },
    /// Settings that are not named stay.
    Alter {
        #[schema(value_type = crate::edit::NamedValues)]
        settings: BTreeMap<String, String>,
    },
    Delete,
    /// Nothing may have been written at the source for this time.
    Promote {
        quiet_ms: u64,
    },
    Failover,
    Reverse,
    Demote,
    Retry,
    /// Records the result of a comparison.
    Verified {
        is_equal: bool,
    },
    /// Deletes the records of a mirror from `offset` on, if it still ends at `end`.
    Rewind {
        partition: i32,
        offset: Offset,
        end: Offset,
    },
    /// Lets groups join although the link holds them back. Without names it is for all of
    /// those, except the groups whose members the source still reports.
    Release {
        #[serde(default)]
        groups: Vec<String>,
    },
    /// Compares both clusters, and changes nothing. With `settings`, the link need not exist.
    Compare {
        #[serde(default)]
        #[schema(value_type = crate::edit::NamedValues)]
        settings: BTreeMap<String, String>,
    },
}

/// What a request does, or would do.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkPlan {
    pub changes: Vec<String>,
    /// What happens to records and clients, one sentence each.
    pub effects: Vec<String>,
    /// What the operator should weigh before confirming, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Nothing is changed while there are any.
    pub waits_for: Vec<String>,
    pub is_done: bool,
    /// How the two clusters differ. `effects` has the first differences.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<SiteComparison>,
    /// Which site accepts writes if a switch does not finish, and how to continue or go back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_unfinished: Option<String>,
    /// A rewind would also remove older records that the source lacks. The caller saves the records
    /// from this offset on, and then asks to rewind from here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub save_from: Option<Offset>,
}

kind!(LinkList, "LinkList");
kind!(LinkPlan, "LinkPlan");
