//! What a leader keeps for share groups: their queues and the sessions of their members.
//!
//! `walrus-queues` decides. The requests, and the task of each queue, are in `api/share/`.
//! `codes.rs` decides which error codes members get.

mod codes;
mod live;
mod session;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use walrus_broker::{Broker, partition::Partition, retries::Retries};
use walrus_types::TopicPartition;
use walrus_wire::kafka_protocol::error::ResponseError;

pub(crate) use self::{
    live::{LiveQueue, WaitingFetch},
    session::{FIRST_EPOCH, Session, SessionId, SessionPartition},
};
use crate::{codes::Refusal, net::clients::Connection};

/// The most queues that one node serves.
const QUEUES_MAX: usize = 20_000;
/// The most share sessions that one node has.
const SESSIONS_MAX: usize = 10_000;

/// The queues and the share sessions of this node.
#[derive(Debug, Default)]
pub(crate) struct Shares {
    queues: Mutex<BTreeMap<QueueId, Arc<LiveQueue>>>,
    sessions: Mutex<BTreeMap<SessionId, Arc<Session>>>,
    /// Of the queues that cannot store their state or their dead letters.
    pub(crate) retries: Retries,
}

/// The partition comes first, so that the queues of a partition are neighbours in a map.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct QueueId {
    partition: TopicPartition,
    group: Arc<str>,
}

impl QueueId {
    fn new(partition: TopicPartition, group: &Arc<str>) -> Self {
        Self { partition, group: Arc::clone(group) }
    }
}

/// The result of [`Shares::open`].
pub(crate) enum Opened {
    Existing(Arc<LiveQueue>),
    /// The caller must start the task of this queue.
    New(Arc<LiveQueue>),
}

impl Shares {
    /// The queue of a group, unless it belongs to a leadership that has ended.
    pub(crate) fn find(&self, group: &Arc<str>, id: TopicPartition) -> Option<Arc<LiveQueue>> {
        let queues = self.queues.lock();
        let live = queues.get(&QueueId::new(id, group))?;
        if live.partition.is_closed() {
            return None;
        }
        Some(Arc::clone(live))
    }

    /// Finds or creates the queue of a group. It replaces the queue of an earlier leadership.
    pub(crate) fn open(
        &self,
        broker: &Arc<Broker>,
        group: &Arc<str>,
        partition: Arc<Partition>,
    ) -> Result<Opened, Refusal> {
        let mut queues = self.queues.lock();
        let id = QueueId::new(partition.id(), group);
        if let Some(live) = queues.get(&id)
            && Arc::ptr_eq(&live.partition, &partition)
        {
            return Ok(Opened::Existing(Arc::clone(live)));
        }
        if queues.len() >= QUEUES_MAX {
            return Err(Refusal::new(
                ResponseError::PolicyViolation,
                format!("the node serves {QUEUES_MAX} queues, the maximum: add nodes"),
            ));
        }
        let live = LiveQueue::new(broker, group, partition);
        queues.insert(id, Arc::clone(&live));
        Ok(Opened::New(live))
    }

    /// Ends a queue. If a queue of a later leadership has replaced it, that one stays.
    pub(crate) fn remove(&self, live: &Arc<LiveQueue>) {
        let mut queues = self.queues.lock();
        let id = QueueId::new(live.partition.id(), &live.group);
        if queues.get(&id).is_some_and(|current| Arc::ptr_eq(current, live)) {
            queues.remove(&id);
        }
        drop(queues);
        live.end();
    }

    /// The queues of all groups that read a partition.
    pub(crate) fn queues_of_partition(&self, partition: TopicPartition) -> Vec<Arc<LiveQueue>> {
        let queues = self.queues.lock();
        let first = QueueId { partition, group: Arc::from("") };
        queues
            .range(first..)
            .take_while(|(id, _)| id.partition == partition)
            .map(|(_, live)| Arc::clone(live))
            .collect()
    }

    pub(crate) fn queues_of_group(&self, group: &Arc<str>) -> Vec<Arc<LiveQueue>> {
        self.queues.lock().values().filter(|live| live.group == *group).cloned().collect()
    }

    /// Prepares the queues of one partition, or of all for `None`, for a move of the leader.
    /// Returns after `limit` at the latest.
    pub(crate) async fn settle(&self, partition: Option<TopicPartition>, limit: Duration) {
        let queues: Vec<_> = match partition {
            Some(partition) => self.queues_of_partition(partition),
            None => self.queues.lock().values().cloned().collect(),
        };
        join_all(queues.iter().map(|live| live.settle(limit))).await;
    }

    /// The session of a request with this epoch.
    ///
    /// [`FIRST_EPOCH`] replaces an earlier session of the member, which keeps its acquired records.
    pub(crate) fn session(
        &self,
        id: SessionId,
        epoch: i32,
        connection: &Arc<Connection>,
    ) -> Result<Arc<Session>, Refusal> {
        let mut sessions = self.sessions.lock();
        if epoch != FIRST_EPOCH {
            let Some(session) = sessions.get(&id) else {
                let why = "the share session has ended";
                return Err(Refusal::new(ResponseError::ShareSessionNotFound, why));
            };
            session.advance(epoch)?;
            return Ok(Arc::clone(session));
        }

        if let Some(replaced) = sessions.remove(&id) {
            replaced.close();
        }
        if sessions.len() >= SESSIONS_MAX {
            return Err(Refusal::new(
                ResponseError::ShareSessionLimitReached,
                format!("the node has {SESSIONS_MAX} share sessions, the maximum"),
            ));
        }
        let session = Session::new(id.clone(), connection);
        sessions.insert(id, Arc::clone(&session));
        Ok(session)
    }

    /// Closes the sessions of a connection that has ended, and releases their records.
    pub(crate) fn disconnected(&self, connection: &Arc<Connection>) {
        self.close_sessions(|session| Arc::ptr_eq(&session.connection, connection));
    }

    /// Closes a session and releases its records, unless another session has replaced it.
    pub(crate) fn close_session(&self, session: &Arc<Session>) {
        self.close_sessions(|other| Arc::ptr_eq(other, session));
    }

    fn close_sessions(&self, should_close: impl Fn(&Arc<Session>) -> bool) {
        let mut removed = Vec::new();
        self.sessions.lock().retain(|_, session| {
            let closes = should_close(session);
            if closes {
                removed.push(Arc::clone(session));
            }
            !closes
        });
        for session in removed {
            session.close();
            self.release_records(&session);
        }
    }

    /// Makes the records that the member of a closed session holds available to other members.
    fn release_records(&self, session: &Session) {
        for live in self.queues_of_group(&session.group) {
            if live.check_leadership().is_ok() {
                live.with_queue(|queue, now| queue.release_all(&session.member, now));
            } else {
                // The member could not have acknowledged here, so the delivery does not count.
                live.with_queue(|queue, _| queue.take_back(&session.member));
            }
        }
    }
}
