//! Delays responses until the partitions of a failed node have new leaders.
//!
//! When a leader fails, its clients request metadata from another node at once, usually before the
//! controller has elected a new leader. A client that gets "no leader", or the failed node, retries
//! only after its own timer: 100 ms to a second. So the response waits for a moment.
//!
//! Only responses about a partition of the failed node wait. Later requests of the same connection
//! are processed meanwhile; their responses follow this one, as Kafka's protocol requires.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::{
    sync::watch,
    time::{Instant, timeout},
};
use walrus_broker::Broker;
use walrus_metadata::Metadata;
use walrus_types::StorageId;

/// The longest delay of a response to a client that asks until it gets a leader.
const HELD_MAX: Duration = Duration::from_millis(100);
/// The longest delay for a client that stops asking after three errors. Three of them must last
/// longer than `HIDDEN_MAX` in `failed_nodes.rs`.
const HELD_FOR_FEW_TRIES_MAX: Duration = Duration::from_secs(2);
/// Most responses that wait at once. Further ones are sent immediately, without a leader.
const HELD_AT_ONCE_MAX: usize = 10_000;
/// A new controller decides nothing earlier than this after the old one failed: first the voters
/// wait for their election timeout (`election_timeout_min` in `crates/node/raft`).
const NEXT_CONTROLLER_AFTER: Duration = Duration::from_millis(300);

/// How often a client asks while there is no leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tries {
    /// Until it gets one.
    Unlimited,
    /// Three times. Then it may wait for ever, so its response also waits for a new controller.
    Few,
}

/// The input of [`wait_time`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Situation {
    /// Whether the response contains a partition or group that a failed node led.
    pub names_lost: bool,
    /// How often the client asks.
    pub tries: Tries,
    /// How long ago the controller failed, if it did.
    pub controller_lost_for: Option<Duration>,
    /// How long this response has waited.
    pub held_for: Duration,
    /// Other responses that wait now.
    pub others_held: usize,
}

/// How long the response waits for the next change of the metadata; `None`: it is sent now.
pub(crate) fn wait_time(facts: Situation) -> Option<Duration> {
    let held_max = match facts.tries {
        Tries::Unlimited => HELD_MAX,
        Tries::Few => HELD_FOR_FEW_TRIES_MAX,
    };
    let left = held_max.checked_sub(facts.held_for).filter(|left| !left.is_zero())?;
    // Without a controller no leader is elected. Waiting would only delay other responses of the
    // connection.
    let no_decision_for = facts
        .controller_lost_for
        .map_or(Duration::ZERO, |lost| NEXT_CONTROLLER_AFTER.saturating_sub(lost));
    let is_worth_it = facts.names_lost && no_decision_for < left;
    (is_worth_it && facts.others_held < HELD_AT_ONCE_MAX).then_some(left)
}

/// The number of responses that wait.
#[derive(Debug, Default)]
pub struct WaitingResponses(AtomicUsize);

/// Counts one response in [`WaitingResponses`] until it is dropped.
#[derive(Debug)]
struct WaitingGuard<'a>(&'a WaitingResponses);

impl WaitingResponses {
    fn others(&self) -> usize {
        self.0.load(Relaxed)
    }

    fn enter(&self) -> WaitingGuard<'_> {
        self.0.fetch_add(1, Relaxed);
        WaitingGuard(self)
    }
}

impl Drop for WaitingGuard<'_> {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Relaxed);
    }
}

/// One response that may have to wait.
#[derive(Debug)]
pub struct LeaderWait<'a> {
    broker: &'a Broker,
    waiting: &'a WaitingResponses,
    began: Instant,
    tries: Tries,
    views: watch::Receiver<Arc<Metadata>>,
}

impl<'a> LeaderWait<'a> {
    /// `began` is when the request arrived. Time that it waited for earlier requests of its
    /// connection counts.
    pub fn new(broker: &'a Broker, waiting: &'a WaitingResponses, began: Instant) -> Self {
        Self { broker, waiting, began, tries: Tries::Unlimited, views: broker.raft.watch() }
    }

    /// The same for a client that asks as often as `tries` says.
    #[must_use]
    pub fn with_tries(self, tries: Tries) -> Self {
        Self { tries, ..self }
    }

    /// The current metadata. [`Self::wait`] waits for changes after this call.
    pub fn metadata(&mut self) -> Arc<Metadata> {
        Arc::clone(&self.views.borrow_and_update())
    }

    /// How long the response waits; `None`: it is sent now.
    pub fn time(&self, names_lost: bool) -> Option<Duration> {
        if !names_lost {
            return None;
        }
        let controller = self.broker.raft.quorum().leader().map(StorageId::from);
        let controller = controller.and_then(|disk| self.views.borrow().node_of(disk));
        wait_time(Situation {
            names_lost,
            tries: self.tries,
            controller_lost_for: controller
                .and_then(|node| self.broker.leader_context().lost_for(node)),
            held_for: self.began.elapsed(),
            others_held: self.waiting.others(),
        })
    }

    /// Waits until the metadata changes. Returns false if the response has to be sent as it is.
    pub async fn wait(&mut self, names_lost: bool) -> bool {
        let Some(time) = self.time(names_lost) else { return false };
        let _place = self.waiting.enter();
        matches!(timeout(time, self.views.changed()).await, Ok(Ok(())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_waits_only_while_a_new_leader_is_possible_in_time() {
        let ms = Duration::from_millis;
        let lost = Situation {
            names_lost: true,
            tries: Tries::Unlimited,
            controller_lost_for: None,
            held_for: ms(0),
            others_held: 0,
        };
        let few = Situation { tries: Tries::Few, ..lost };
        for (facts, held) in [
            (lost, Some(100)),
            (Situation { names_lost: false, ..lost }, None),
            (Situation { held_for: ms(40), ..lost }, Some(60)),
            (Situation { held_for: ms(100), ..lost }, None),
            (Situation { held_for: ms(5_000), ..lost }, None),
            (Situation { others_held: HELD_AT_ONCE_MAX - 1, ..lost }, Some(100)),
            (Situation { others_held: HELD_AT_ONCE_MAX, ..lost }, None),
            (Situation { controller_lost_for: Some(ms(0)), ..lost }, None),
            (Situation { controller_lost_for: Some(ms(200)), ..lost }, None),
            (Situation { controller_lost_for: Some(ms(201)), ..lost }, Some(100)),
            (Situation { controller_lost_for: Some(ms(900)), ..lost }, Some(100)),
            (Situation { controller_lost_for: Some(ms(0)), ..few }, Some(2_000)),
            (Situation { held_for: ms(2_000), ..few }, None),
            (Situation { names_lost: false, ..few }, None),
        ] {
            assert_eq!(wait_time(facts), held.map(ms), "{facts:?}");
        }
    }
}
