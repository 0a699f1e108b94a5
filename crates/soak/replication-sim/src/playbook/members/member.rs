//! What a member of a consumer group knows, and its requests.

use std::collections::BTreeMap;

use bytes::Bytes;
use walrus_groups::{Identity, Join, JoinedMember, Protocol};
use walrus_replication::Writer;
use walrus_types::{Offset, UptimeMs};

use crate::raft::Seg;

const SESSION_MS: i32 = 6_000;
const REBALANCE_MS: i32 = 10_000;

/// A request of a member to a coordinator.
#[derive(Debug, Clone)]
pub(crate) struct PendingRequest {
    pub(super) client: usize,
    pub(super) restarts: u64,
    pub(super) at: u64,
    pub(super) what: What,
}

#[derive(Debug, Clone)]
pub(super) enum What {
    Join,
    Sync { generation: i32 },
    Commit { generation: i32, offsets: Vec<(usize, Offset)> },
}

#[derive(Debug, Clone)]
pub(super) enum Doing {
    /// Not in the group: it will join.
    Out,
    Waits {
        until: u64,
    },
    Joined {
        members: Vec<JoinedMember>,
    },
    Works,
}

/// The position in a partition.
#[derive(Debug, Clone, Copy)]
pub(super) struct Position {
    pub(super) at: Offset,
    pub(super) committed: Offset,
}

/// A committed offset that a coordinator has read. It is valid only after a quorum has confirmed
/// that the node was still the leader when it was requested.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fetch {
    pub(super) from: usize,
    pub(super) writer: Writer,
    pub(super) seg: Seg,
    /// By the coordinator's clock. `at` is by the world's.
    pub(super) asked: UptimeMs,
    pub(super) at: u64,
    pub(super) offset: Option<i64>,
}

#[derive(Debug, Clone)]
pub(crate) struct GroupMember {
    pub(crate) group: String,
    pub(crate) topic: String,
    /// The indexes of its topic's partitions in the list of all partitions.
    pub(crate) parts: std::ops::Range<usize>,
    pub(crate) reader: u64,
    /// How often it leaves and joins again.
    pub(crate) churn_ms: Option<u64>,
    pub(super) restarts: u64,
    pub(super) member: String,
    pub(super) generation: i32,
    pub(super) doing: Doing,
    /// `None` if the committed offset is not known yet.
    pub(super) reads: BTreeMap<usize, Option<Position>>,
    pub(super) fetches: BTreeMap<usize, Fetch>,
    pub(super) beats_at: u64,
    pub(super) commits_at: u64,
    pub(super) leaves_at: u64,
}

impl GroupMember {
    pub(crate) fn new(
        group: &str,
        topic: &str,
        parts: std::ops::Range<usize>,
        reader: u64,
        churn_ms: Option<u64>,
    ) -> Self {
        Self {
            group: group.to_owned(),
            topic: topic.to_owned(),
            parts,
            reader,
            churn_ms,
            restarts: 0,
            member: String::new(),
            generation: -1,
            doing: Doing::Out,
            reads: BTreeMap::new(),
            fetches: BTreeMap::new(),
            beats_at: 0,
            commits_at: 0,
            leaves_at: u64::MAX,
        }
    }

    pub(super) fn identity(&self) -> Identity<'_> {
        Identity { member: &self.member, instance: None, generation: self.generation }
    }

    pub(super) fn join(&self, random: u64) -> Join {
        Join {
            group: self.group.clone(),
            member: self.member.clone(),
            instance: None,
            client_id: format!("c{}", self.reader),
            client_host: "/h".into(),
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            protocol_type: "consumer".into(),
            protocols: vec![Protocol { name: "range".into(), metadata: subscription(&self.topic) }],
            id_required: true,
            can_skip_assignment: false,
            random: random.to_string(),
        }
    }

    /// The assignments of the leader.
    pub(super) fn share(&self, members: &[JoinedMember]) -> Vec<(String, Bytes)> {
        let total = members.len();
        let mine = |at: usize| self.parts.clone().skip(at).step_by(total.max(1));
        let bytes = |at| mine(at).map(|part| u8::try_from(part - self.parts.start).unwrap());
        let each = members.iter().enumerate();
        each.map(|(at, member)| (member.member.clone(), bytes(at).collect())).collect()
    }

    pub(super) fn patience_ends(&mut self, now: u64) {
        if let Doing::Waits { until } = &mut self.doing {
            *until = now + 100;
        }
    }
}

/// A consumer's subscription, as Kafka's clients encode it.
fn subscription(topic: &str) -> Bytes {
    let mut bytes = vec![0, 0, 0, 0, 0, 1];
    bytes.extend(u16::try_from(topic.len()).unwrap().to_be_bytes());
    bytes.extend(topic.as_bytes());
    bytes.extend([0; 4]);
    bytes.into()
}
