//! A share session: the partitions that one member fetches at this node.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::Notify;
use walrus_types::TopicPartition;
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::{codes::Refusal, net::clients::Connection};

const PARTITIONS_MAX: usize = 5_000;

#[derive(Debug)]
pub(crate) struct Session {
    pub group: Arc<str>,
    pub member: Arc<str>,
    /// The session ends with it.
    pub connection: Arc<Connection>,
    /// Wakes its fetch.
    pub news: Arc<Notify>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Of the last request.
    epoch: i32,
    is_closed: bool,
    /// Each with whether the claim of its queue was confirmed since it was added.
    partitions: BTreeMap<TopicPartition, bool>,
    fetches: usize,
}

impl Session {
    pub(super) fn new(
        (group, member): (Arc<str>, Arc<str>),
        connection: &Arc<Connection>,
    ) -> Arc<Self> {
        Arc::new(Self {
            group,
            member,
            connection: Arc::clone(connection),
            news: Arc::default(),
            state: Mutex::default(),
        })
    }

    pub(super) fn advance(&self, epoch: i32) -> Result<(), Refusal> {
        let mut state = self.state.lock();
        let next = state.epoch.checked_add(1).unwrap_or(1);
        if ![next, -1].contains(&epoch) {
            return Err(Refusal::new(
                ResponseError::InvalidShareSessionEpoch,
                format!("the session expects epoch {next}"),
            ));
        }
        state.epoch = next;
        Ok(())
    }

    pub(super) fn close(&self) {
        self.state.lock().is_closed = true;
        self.news.notify_one();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    pub(crate) fn update(
        &self,
        named: impl Iterator<Item = TopicPartition>,
        forgotten: impl Iterator<Item = TopicPartition>,
    ) -> Result<(), Refusal> {
        let partitions = &mut self.state.lock().partitions;
        for id in named {
            if partitions.len() >= PARTITIONS_MAX && !partitions.contains_key(&id) {
                return Err(Refusal::invalid(format!(
                    "a share session has {PARTITIONS_MAX} partitions at most"
                )));
            }
            partitions.entry(id).or_default();
        }
        for id in forgotten {
            partitions.remove(&id);
        }
        Ok(())
    }

    /// Each fetch begins with another one.
    pub(crate) fn partitions(&self) -> Vec<(TopicPartition, bool)> {
        let mut state = self.state.lock();
        let mut all: Vec<_> = state.partitions.iter().map(|(id, is)| (*id, *is)).collect();
        state.fetches = (state.fetches + 1) % all.len().max(1);
        all.rotate_left(state.fetches);
        all
    }

    pub(crate) fn confirm(&self, id: TopicPartition) {
        self.state.lock().partitions.entry(id).and_modify(|is| *is = true);
    }
}
