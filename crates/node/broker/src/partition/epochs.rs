//! Checks the leader epochs in client requests (KIP-320).
//!
//! The rule is [`Chain::judge`]. This file handles clients that are ahead: brokers apply a
//! roll at slightly different times, so a client may know a new epoch before the leader does. The
//! request then waits a moment, because an error would cost the client a metadata refresh and a
//! backoff.
//!
//! [`Chain::judge`]: walrus_metadata::Chain::judge

use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use walrus_metadata::{Chain, ClientEpoch};

use super::{read::FetchFailure, registry::Unavailable, served::Served};
use crate::broker::Broker;

/// The longest time that a request waits for a newer epoch.
const WAIT_MAX: Duration = Duration::from_millis(200);

/// Until when a request waits for this broker to catch up with a roll. It is the same for all its
/// partitions.
#[derive(Debug, Clone, Copy)]
pub struct EpochDeadline(pub(super) Instant);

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

impl Served {
    /// Checks a client's leader epoch with `judge`; a negative one is always valid.
    ///
    /// # Errors
    /// [`FetchFailure::EpochFenced`] after a change of leader or a loss of records,
    /// [`FetchFailure::EpochUnknown`] when this broker does not learn of the epoch in time,
    /// [`Unavailable`] when this broker was the leader and is not any more.
    pub async fn check_epoch(
        &self,
        broker: &Broker,
        given: i32,
        judge: fn(&Chain, i32) -> ClientEpoch,
        patience: EpochDeadline,
    ) -> Result<(), FetchFailure> {
        if given < 0 {
            return Ok(());
        }
        let mut views = broker.raft.watch();
        loop {
            let chain = views.borrow_and_update().partition(self.id()).cloned();
            let chain = chain.ok_or(Unavailable::Unknown)?;
            if matches!(self, Self::Leader(_)) && chain.open().leader != broker.leader() {
                return Err(Unavailable::NotLeader.into());
            }
            let current = chain.leader_epoch();
            match judge(&chain, given) {
                ClientEpoch::Holds => return Ok(()),
                ClientEpoch::Fenced => return Err(FetchFailure::EpochFenced { given, current }),
                ClientEpoch::Ahead => {}
            }
            if !matches!(timeout_at(patience.0, views.changed()).await, Ok(Ok(()))) {
                return Err(FetchFailure::EpochUnknown { given, current });
            }
        }
    }
}
