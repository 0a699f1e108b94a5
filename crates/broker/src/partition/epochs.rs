//! Checks the leader epochs in client requests (KIP-320).
//!
//! The rule is [`Leadership::judge`]. This file handles clients that are ahead: brokers apply a
//! roll at slightly different times, so a client may know a new epoch before the leader does. The
//! request then waits a moment, because an error would cost the client a metadata refresh and a
//! backoff.
//!
//! [`Leadership::judge`]: walrus_metadata::Leadership::judge

use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use walrus_metadata::ClientEpoch;

use super::{Partition, read::FetchFailure, registry::Unavailable};
use crate::broker::Broker;

/// The longest time that a request waits for a newer epoch.
const WAIT_MAX: Duration = Duration::from_millis(200);

/// One deadline per request, however many partitions it has.
#[derive(Debug, Clone, Copy)]
pub struct EpochDeadline(Instant);

impl EpochDeadline {
    /// For a request that has just arrived.
    pub fn new() -> Self {
        Self(Instant::now() + WAIT_MAX)
    }
}

impl Default for EpochDeadline {
    fn default() -> Self {
        Self::new()
    }
}

impl Partition {
    /// Checks a client's leader epoch; a negative one is always valid.
    ///
    /// # Errors
    /// [`FetchFailure::EpochFenced`] after a change of leader or a loss of records,
    /// [`FetchFailure::EpochUnknown`] when this broker does not learn of the epoch in time,
    /// [`Unavailable`] when another broker leads.
    pub async fn check_epoch(
        &self,
        broker: &Broker,
        given: i32,
        patience: EpochDeadline,
    ) -> Result<(), FetchFailure> {
        let leadership = self.marks().leadership();
        let current = leadership.current;
        match leadership.judge(given) {
            ClientEpoch::Holds => return Ok(()),
            ClientEpoch::Fenced => return Err(FetchFailure::EpochFenced { given, current }),
            ClientEpoch::Ahead => {}
        }
        let mut views = broker.raft.watch();
        loop {
            let open = views.borrow_and_update().partition(self.id()).map(|chain| {
                let open = chain.open();
                (open.key.epoch, open.leader)
            });
            let (newest, leader) = open.ok_or(Unavailable::Unknown)?;
            if leader != broker.leader() {
                return Err(Unavailable::NotLeader.into());
            }
            if given <= newest.0 {
                return Ok(());
            }
            if !matches!(timeout_at(patience.0, views.changed()).await, Ok(Ok(()))) {
                return Err(FetchFailure::EpochUnknown { given, current: newest });
            }
        }
    }
}
