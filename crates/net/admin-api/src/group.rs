//! Consumer groups and their lag.
//!
//! A value that a node cannot know is missing from its response and never 0; `unknown` says why.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
pub use walrus_admin_parts::node::Missing;
use walrus_types::{NodeId, Offset, PartitionIndex, TimestampMs};

use crate::{
    finding::Finding,
    kind,
    observed::{Fact, Gap},
    queue::QueueStatus,
    transaction::Hold,
};

/// Groups in one page, at most.
pub const GROUPS_PAGE_MAX: usize = 1_000;

/// Records that retention deletes, or has deleted, before the group reads them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Risk {
    pub topic: String,
    pub partition: PartitionIndex,
    /// Milliseconds until the first of these records is deleted; 0 if it already is.
    pub in_ms: u64,
    /// The offset of that record.
    pub from: Offset,
    /// The retention setting that deletes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setting: Option<String>,
}

/// A consumer group with its total lag.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Group)]
pub struct GroupSummary {
    /// The `group.id`.
    pub group: String,
    /// Kafka's name of the state: `Stable`, `Empty` …
    pub state: String,
    /// `consumer` for consumer groups; empty if the group never had members.
    pub protocol_type: String,
    pub members: u64,
    pub coordinator: NodeId,
    /// Partitions with a committed offset or an assigned member.
    pub partitions: u64,
    /// Partitions whose lag is not completely known. The sums lack them.
    pub unknown: u64,
    /// Records that are not read yet, in all partitions.
    pub lag_records: u64,
    /// Bytes of the batches that are not read yet. A Walrus node always reports them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_bytes: Option<u64>,
    /// The age of the oldest record that is not read yet, in milliseconds; 0 if all are read.
    pub lag_ms: u64,
    /// Whether the oldest record may be older than `lag_ms`; only in an observed cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lag_ms_is_minimum: bool,
    /// Records that were deleted before the group read them.
    pub lost_records: u64,
    /// The first records that the group will lose if it reads and producers write as in the last
    /// minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub risk: Option<Risk>,
    /// Why the group is where it is; missing if its coordinator is too old to say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Finding>,
    /// Why its members or offsets are missing. Their figures have no meaning then;
    /// only in an observed cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<Gap>,
}

/// `GET /v1/groups`: a page of groups, ordered by name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GroupList {
    pub items: Vec<GroupSummary>,
    /// The value of `after` for the next page; missing on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Nodes that did not report the groups that they coordinate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<Missing>,
}

kind!(GroupList, "GroupList");

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Member)]
pub struct GroupMember {
    /// The member id.
    pub member: String,
    /// `group.instance.id`, for static members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// `client.id`.
    pub client_id: String,
    /// The remote address.
    pub client_host: String,
    /// Assigned partitions.
    pub partitions: u64,
    /// The quota that slows its client; looked up only while the group falls behind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub throttled_by: Option<String>,
}

/// The position of a group in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReadState {
    /// All records are read.
    Read,
    /// There are records to read.
    Behind,
    /// The next record was deleted. The group continues at the log start offset.
    Lost,
    /// The group has committed no offset. Its lag counts from the log start offset.
    NoCommit,
    /// The committed offset is greater than the log end offset.
    PastEnd,
    /// The partition's leader does not respond.
    Unknown,
}

/// When retention deletes a segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Deletion {
    /// Milliseconds until then, at the rates of the last minutes.
    pub in_ms: u64,
    /// `retention.ms`, `retention.bytes` or `walrus.retention.generations`.
    pub setting: String,
}

/// The lag of a group in one partition.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PartitionLag {
    pub topic: String,
    pub partition: PartitionIndex,
    /// The partition's leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<NodeId>,
    /// The member that the partition is assigned to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    pub state: ReadState,
    /// The committed offset: the next record to read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed: Option<Offset>,
    /// When that offset was committed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committed_at_ms: Option<TimestampMs>,
    /// The log start offset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_start: Option<Offset>,
    /// The high watermark.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<Offset>,
    /// Offsets from the next record to the high watermark. Transaction markers before that record
    /// do not count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_records: Option<u64>,
    /// Bytes of the batches with these records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_bytes: Option<u64>,
    /// The age of the next record, in milliseconds, by the timestamp of its batch. If that
    /// contradicts when the coordinator saw the record arrive, the arrival counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// Records that were deleted before the group read them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_records: Option<u64>,
    /// Records per second that the group reads, by its commits of the last minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reads_per_s: Option<f64>,
    /// Records per second that producers append.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub appends_per_s: Option<f64>,
    /// Bytes per second that producers append.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub appends_bytes_per_s: Option<f64>,
    /// When retention deletes the segment with the next record; missing if it does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted: Option<Deletion>,
    /// Records that the group will lose or has lost; missing if it reads all in time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub risk: Option<Risk>,
    /// Why values are missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<String>,
    /// For how long records have waited without a new commit, if that is unusual for the group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stuck_ms: Option<u64>,
    /// Whether its consumer keeps fetching new records; looked up only with `stuck_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fetches_advance: Option<bool>,
    /// The consumer has committed the same offset again, although records had waited for seconds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repeats_commit: bool,
    /// While this offset stood still, its consumer has kept up with another partition.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub others_advance: bool,
    /// Whether the next record may be older than `lag_ms`, because it was not read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lag_ms_is_minimum: bool,
    /// The group is a share group of an observed cluster, so it has no `queue`. `committed` and
    /// `lag_records` mean the same as with one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shared: bool,
    /// A share group has given up a record without a dead letter in the last minute.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drops_records: bool,
    /// For how long the lag has grown from commit to commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub growing_ms: Option<u64>,
    /// The transaction that the next record belongs to, while the group waits there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_by: Option<Hold>,
    /// For a share group. Then `committed` is the oldest unfinished offset, and `lag_records` counts
    /// unfinished ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<Box<QueueStatus>>,
}

/// `GET /v1/groups/{group}`: a group with its members and its lag in each partition.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GroupStatus {
    #[serde(flatten)]
    pub group: GroupSummary,
    /// The assignment strategy that the members agreed on; empty unless the group is stable.
    pub protocol: String,
    /// The generation id. Each rebalance has a greater one.
    pub generation: i32,
    pub member_list: Vec<GroupMember>,
    /// Ordered by topic and partition.
    pub items: Vec<PartitionLag>,
    /// Missing if there was none in the last five minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebalances: Option<Rebalances>,
    /// Milliseconds since the rebalance began that is in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebalancing_ms: Option<u64>,
    /// Why a Streams group gets no tasks, or got none when its last member left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_ready: Option<String>,
    /// For how long a tool has watched the group through Kafka's protocol, which shows no earlier
    /// commit and no fetch. Missing in the response of a node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watched_ms: Option<u64>,
}

kind!(GroupStatus, "Group");

impl GroupStatus {
    pub fn is_share_group(&self) -> bool {
        self.group.protocol_type == "share"
    }

    /// The member with this member id.
    pub fn member(&self, id: &str) -> Option<&GroupMember> {
        self.member_list.iter().find(|member| member.member == id)
    }

    /// The totals and the unfinished records of a queue, a line each.
    pub fn queue_lines(&self, lag: &PartitionLag) -> Vec<String> {
        let Some(queue) = &lag.queue else { return Vec::new() };
        let mut counts = Vec::new();
        for (name, records) in queue.states().into_iter().chain(queue.totals()) {
            if records > 0 || name == "held" {
                counts.push(format!("{} {records}", name.replace('_', " ")));
            }
        }
        let partition = format!("{}/{}", lag.topic, lag.partition);
        let mut lines = vec![format!("{partition}: {}", counts.join(", "))];
        for range in &queue.unfinished.ranges {
            let holder = range.member.as_deref().and_then(|id| self.member(id));
            lines.push(format!("{partition}: {}", range.text(holder.map(GroupMember::client))));
        }
        lines
    }
}

impl GroupMember {
    pub fn client(&self) -> String {
        format!("client {} at {}", self.client_id, self.client_host.trim_start_matches('/'))
    }
}

impl GroupSummary {
    /// Fills the totals from the partitions.
    #[must_use]
    pub fn sum(mut self, items: &[PartitionLag]) -> Self {
        let count = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
        let sum = |of: fn(&PartitionLag) -> Option<u64>| {
            items.iter().filter_map(of).fold(0, u64::saturating_add)
        };
        self.partitions = count(items.len());
        self.unknown = count(items.iter().filter(|lag| !lag.unknown.is_empty()).count());
        self.lag_records = sum(|lag| lag.lag_records);
        self.lag_bytes = Some(sum(|lag| lag.lag_bytes));
        self.lost_records = sum(|lag| lag.lost_records);
        self.lag_ms = items.iter().filter_map(|lag| lag.lag_ms).max().unwrap_or(0);
        let risks = items.iter().filter_map(|lag| lag.risk.as_ref());
        self.risk = risks.min_by_key(|risk| risk.in_ms).cloned();
        self
    }

    /// Why facts of this kind are missing for the group.
    pub fn gap(&self, fact: Fact) -> Option<&str> {
        Gap::about(&self.gaps, fact)
    }

    /// The lag in time, which is marked if it is only a lower limit. `span` formats a duration.
    pub fn behind(&self, span: impl Fn(u64) -> String) -> String {
        behind(self.lag_ms, self.lag_ms_is_minimum, span)
    }
}

/// The rebalances of the last five minutes, without those in which the group grew.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rebalances {
    pub count: u64,
    /// Milliseconds since the first one.
    pub first_ms: u64,
    /// Milliseconds since the last one.
    pub last_ms: u64,
    /// The client that has joined as a new member most often.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joiner: Option<String>,
}

/// `4 min`; `>4 min` for a lower limit, and `?` for one that says nothing.
fn behind(lag_ms: u64, is_minimum: bool, span: impl Fn(u64) -> String) -> String {
    if !is_minimum {
        span(lag_ms)
    } else if lag_ms < 1_000 {
        "?".to_owned()
    } else {
        format!(">{}", span(lag_ms))
    }
}

impl PartitionLag {
    /// A partition about which nothing is known yet.
    pub const fn new(topic: String, partition: PartitionIndex) -> Self {
        Self {
            topic,
            partition,
            leader: None,
            member: None,
            state: ReadState::Unknown,
            committed: None,
            committed_at_ms: None,
            log_start: None,
            end: None,
            lag_records: None,
            lag_bytes: None,
            lag_ms: None,
            lost_records: None,
            reads_per_s: None,
            appends_per_s: None,
            appends_bytes_per_s: None,
            deleted: None,
            risk: None,
            unknown: Vec::new(),
            stuck_ms: None,
            fetches_advance: None,
            repeats_commit: false,
            others_advance: false,
            lag_ms_is_minimum: false,
            is_shared: false,
            drops_records: false,
            growing_ms: None,
            held_by: None,
            queue: None,
        }
    }

    /// The same as [`GroupSummary::behind`].
    pub fn behind(&self, span: impl Fn(u64) -> String) -> Option<String> {
        Some(behind(self.lag_ms?, self.lag_ms_is_minimum, span))
    }

    /// The offset of the record that the group has to read next.
    pub fn next(&self) -> Option<Offset> {
        if self.queue.is_some() || self.is_shared {
            return self.committed.max(self.log_start);
        }
        Some(Offset(self.end?.0.saturating_sub_unsigned(self.lag_records?)))
    }
}
