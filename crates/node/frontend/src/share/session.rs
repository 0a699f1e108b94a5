//! A share session: the partitions that one member fetches at this node.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::Notify;
use walrus_types::TopicPartition;
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::{codes::Refusal, net::clients::Connection};

/// The epoch of a request that opens a session.
pub(crate) const FIRST_EPOCH: i32 = 0;
/// The epoch of a request that closes its session.
const FINAL_EPOCH: i32 = -1;
/// The most partitions that one session has.
const PARTITIONS_MAX: usize = 5_000;

/// A member has at most one session at a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SessionId {
    pub group: Arc<str>,
    pub member: Arc<str>,
}

/// The state that the requests of one member share.
#[derive(Debug)]
pub(crate) struct Session {
    pub group: Arc<str>,
    pub member: Arc<str>,
    /// The session ends when this connection does.
    pub connection: Arc<Connection>,
    /// Wakes the waiting fetch of the session.
    pub wake: Arc<Notify>,
    state: Mutex<State>,
}

/// A partition that a session fetches.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SessionPartition {
    pub id: TopicPartition,
    /// Whether the coordinator has confirmed the claim of the queue since the session added it.
    pub is_confirmed: bool,
}

#[derive(Debug, Default)]
struct State {
    /// The epoch of the last request.
    epoch: i32,
    is_closed: bool,
    /// The values are [`SessionPartition::is_confirmed`].
    partitions: BTreeMap<TopicPartition, bool>,
    /// The position in `partitions` at which the last fetch began.
    rotation: usize,
}

impl Session {
    pub(super) fn new(id: SessionId, connection: &Arc<Connection>) -> Arc<Self> {
        Arc::new(Self {
            group: id.group,
            member: id.member,
            connection: Arc::clone(connection),
            wake: Arc::default(),
            state: Mutex::default(),
        })
    }

    /// Accepts the epoch of a further request, which must be the next one or the final one.
    pub(super) fn advance(&self, epoch: i32) -> Result<(), Refusal> {
        let mut state = self.state.lock();
        // The epoch wraps around to 1, because 0 would open a new session.
        let expected = state.epoch.checked_add(1).unwrap_or(1);
        if epoch != expected && epoch != FINAL_EPOCH {
            return Err(Refusal::new(
                ResponseError::InvalidShareSessionEpoch,
                format!("the session expects epoch {expected}"),
            ));
        }
        state.epoch = expected;
        Ok(())
    }

    /// Marks the session as closed, and ends the wait of its fetch.
    pub(super) fn close(&self) {
        self.state.lock().is_closed = true;
        self.wake.notify_one();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    /// Adds partitions to the session, and then removes the forgotten ones.
    pub(crate) fn update(
        &self,
        added: impl Iterator<Item = TopicPartition>,
        forgotten: impl Iterator<Item = TopicPartition>,
    ) -> Result<(), Refusal> {
        let mut state = self.state.lock();
        for id in added {
            if state.partitions.len() >= PARTITIONS_MAX && !state.partitions.contains_key(&id) {
                return Err(Refusal::invalid(format!(
                    "a share session has {PARTITIONS_MAX} partitions at most"
                )));
            }
            state.partitions.entry(id).or_insert(false);
        }
        for id in forgotten {
            state.partitions.remove(&id);
        }
        Ok(())
    }

    /// The partitions in the order for the next fetch. Each fetch begins with another partition,
    /// so that a busy one cannot starve the others.
    pub(crate) fn rotate_partitions(&self) -> Vec<SessionPartition> {
        let mut state = self.state.lock();
        let mut partitions: Vec<_> = state
            .partitions
            .iter()
            .map(|(&id, &is_confirmed)| SessionPartition { id, is_confirmed })
            .collect();
        state.rotation = (state.rotation + 1) % partitions.len().max(1);
        partitions.rotate_left(state.rotation);
        partitions
    }

    /// Notes that the coordinator has confirmed the claim of the partition's queue.
    pub(crate) fn confirm(&self, id: TopicPartition) {
        if let Some(is_confirmed) = self.state.lock().partitions.get_mut(&id) {
            *is_confirmed = true;
        }
    }
}
