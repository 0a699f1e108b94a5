//! What a leader keeps for share groups: their queues and the sessions of their members. The requests
//! are in `api/share/`, and `task.rs` keeps a queue in step with its coordinator.

mod letters;
mod live;
pub(crate) mod peers;
pub(crate) mod serve;
mod session;
pub(crate) mod task;
mod tools;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use walrus_broker::{Broker, partition::Partition};
use walrus_types::TopicPartition;
use walrus_wire::kafka_protocol::error::ResponseError;

pub(crate) use self::{
    live::{Live, Place},
    session::Session,
};
pub use self::{
    serve::answer,
    tools::{redeliver, statuses},
};
use crate::{codes::Refusal, net::clients::Connection};

/// Of one node.
const QUEUES_MAX: usize = 20_000;
const SESSIONS_MAX: usize = 10_000;

/// A group and a member.
pub(crate) type Who = (Arc<str>, Arc<str>);
/// A partition and a group.
type QueueId = (TopicPartition, Arc<str>);

#[derive(Debug, Default)]
pub(crate) struct Shares {
    queues: Mutex<BTreeMap<QueueId, Arc<Live>>>,
    sessions: Mutex<BTreeMap<Who, Arc<Session>>>,
}

impl Shares {
    pub(crate) fn find(&self, group: &Arc<str>, id: TopicPartition) -> Option<Arc<Live>> {
        self.queues
            .lock()
            .get(&(id, Arc::clone(group)))
            .cloned()
            .filter(|it| !it.partition.is_closed())
    }

    /// The queue, and whether it is new. Then the caller starts its task.
    pub(crate) fn open(
        &self,
        broker: &Arc<Broker>,
        group: &Arc<str>,
        partition: Arc<Partition>,
    ) -> Result<(Arc<Live>, bool), Refusal> {
        let mut all = self.queues.lock();
        let key = (partition.id(), Arc::clone(group));
        if let Some(known) = all.get(&key).filter(|it| Arc::ptr_eq(&it.partition, &partition)) {
            return Ok((Arc::clone(known), false));
        }
        if all.len() >= QUEUES_MAX {
            return Err(Refusal::new(
                ResponseError::PolicyViolation,
                format!("the node serves {QUEUES_MAX} queues, the maximum: add nodes"),
            ));
        }
        let live = Live::new(broker, group, partition);
        all.insert(key, Arc::clone(&live));
        Ok((live, true))
    }

    pub(crate) fn remove(&self, live: &Arc<Live>) {
        let mut all = self.queues.lock();
        let key = (live.partition.id(), Arc::clone(&live.group));
        if all.get(&key).is_some_and(|it| Arc::ptr_eq(it, live)) {
            all.remove(&key);
        }
        drop(all);
        live.end();
    }

    /// The queues of a partition, or all.
    pub(crate) fn of(&self, id: Option<TopicPartition>) -> Vec<Arc<Live>> {
        let all = self.queues.lock();
        let Some(id) = id else { return all.values().cloned().collect() };
        all.range((id, Arc::from(""))..)
            .take_while(|(key, _)| key.0 == id)
            .map(|(_, it)| Arc::clone(it))
            .collect()
    }

    pub(crate) async fn settle(&self, id: Option<TopicPartition>, limit: Duration) {
        join_all(self.of(id).iter().map(|it| it.settle(limit))).await;
    }

    /// The session of a request. Epoch 0 replaces it, and leaves the member its records.
    pub(crate) fn session(
        &self,
        who: Who,
        epoch: i32,
        connection: &Arc<Connection>,
    ) -> Result<Arc<Session>, Refusal> {
        let mut all = self.sessions.lock();
        if epoch != 0 {
            let missing =
                || Refusal::new(ResponseError::ShareSessionNotFound, "the share session has ended");
            let session = all.get(&who).ok_or_else(missing)?;
            return session.advance(epoch).map(|()| Arc::clone(session));
        }
        all.remove(&who).inspect(|old| old.close());
        if all.len() >= SESSIONS_MAX {
            return Err(Refusal::new(
                ResponseError::ShareSessionLimitReached,
                format!("the node has {SESSIONS_MAX} share sessions, the maximum"),
            ));
        }
        let session = Session::new(who.clone(), connection);
        all.insert(who, Arc::clone(&session));
        Ok(session)
    }

    pub(crate) fn disconnected(&self, connection: &Arc<Connection>) {
        self.close(|session| Arc::ptr_eq(&session.connection, connection));
    }

    /// Ends sessions, and releases the records of their members.
    pub(crate) fn close(&self, is_meant: impl Fn(&Arc<Session>) -> bool) {
        let mut ended = Vec::new();
        self.sessions.lock().retain(|_, it| {
            ended.extend(is_meant(it).then(|| Arc::clone(it)));
            !is_meant(it)
        });
        for session in ended {
            session.close();
            let of_group: Vec<_> = self
                .queues
                .lock()
                .values()
                .filter(|it| it.group == session.group)
                .cloned()
                .collect();
            for live in of_group {
                if live.leads().is_ok() {
                    live.with(|queue, now| queue.release_all(&session.member, now));
                } else {
                    live.with(|queue, _| queue.take_back(&session.member));
                }
            }
        }
    }
}
