//! What the parts of one run share. They are tasks of one thread, on the machine of the clients.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    rc::Rc,
    time::Duration,
};

use tokio::sync::{Mutex, RwLock, watch};
use walrus_machines::World;
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::{
    cluster::Cluster,
    first_failure::FirstFailure,
    history::History,
    layers::Layers,
    outcome::Failure,
    scenario::{ClusterPlan, Scenario},
};

/// The parts of a run, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Clients work, and events happen.
    Events,
    /// All events have ended. Each writer gets a record into each partition, and ends.
    Healed,
    /// All writers have ended. Each reader reads to the end of the log, and ends.
    Written,
}

pub(crate) struct Run {
    pub(crate) scenario: Scenario,
    pub(crate) world: &'static World,
    /// The cluster of the scenario's topics and clients.
    pub(crate) cluster: Rc<Cluster>,
    pub(crate) history: History,
    /// Each event shares this while it lasts. One that needs all nodes and no other fault takes it
    /// alone.
    pub(crate) stage: RwLock<()>,
    /// An event that destroys replicas takes this, waits until all segments have their replicas, and
    /// keeps it until they have them again. So records are never lost by chance.
    pub(crate) redundancy: Mutex<()>,
    /// The faults of links, drives, clocks and buckets that last.
    pub(crate) layers: Layers,
    /// The last error of each client that has one, for the message when it does not end.
    pub(crate) troubles: RefCell<BTreeMap<String, String>>,
    pub(crate) events: RefCell<BTreeMap<String, u64>>,
    pub(crate) counts: RefCell<BTreeMap<String, u64>>,
    phase: watch::Sender<Phase>,
    failure: FirstFailure,
    clusters: Cell<u8>,
}

impl Run {
    pub(crate) fn new(scenario: Scenario, world: &'static World, failure: FirstFailure) -> Self {
        Self {
            cluster: Cluster::new(world, 1, scenario.cluster.clone(), failure.clone()),
            scenario,
            world,
            history: History::default(),
            stage: RwLock::default(),
            redundancy: Mutex::default(),
            layers: Layers::new(world),
            troubles: RefCell::default(),
            events: RefCell::default(),
            counts: RefCell::default(),
            phase: watch::Sender::new(Phase::Events),
            failure,
            clusters: Cell::new(1),
        }
    }

    /// One more cluster on new machines, for a restore or a link. It has no nodes yet.
    pub(crate) fn add_cluster(&self, plan: ClusterPlan) -> Rc<Cluster> {
        self.clusters.set(self.clusters.get() + 1);
        Cluster::new(self.world, self.clusters.get(), plan, self.failure.clone())
    }

    pub(crate) fn now(&self) -> Duration {
        self.world.now()
    }

    /// The time for an entry of the history.
    pub(crate) fn micros(&self) -> u64 {
        u64::try_from(self.now().as_micros()).expect("a run is shorter than that")
    }

    pub(crate) fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    pub(crate) fn enter(&self, phase: Phase) {
        tracing::info!(?phase, "the run enters a phase");
        self.phase.send_replace(phase);
    }

    /// Waits until the run has come to this phase.
    pub(crate) async fn reached(&self, phase: Phase) {
        let mut current = self.phase.subscribe();
        current.wait_for(|current| *current >= phase).await.expect("the sender is still here");
    }

    /// Ends the run with a failure.
    pub(crate) fn fail(&self, failure: Failure) {
        self.failure.report(failure);
    }

    /// Whether an event of this kind, as the YAML names it, has taken effect so far.
    pub(crate) fn has_happened(&self, event: &str) -> bool {
        self.events.borrow().contains_key(event)
    }

    /// Whether a file has been damaged so far.
    pub(crate) fn was_damaged(&self) -> bool {
        ["flip-bit", "flip-wal-bit", "damage-replica"].iter().any(|event| self.has_happened(event))
    }

    /// Whether a read may find a flipped bit. Its fault holds `redundancy` until the repair.
    pub(crate) fn may_have_damage(&self) -> bool {
        self.was_damaged() && self.redundancy.try_lock().is_err()
    }

    /// Whether a flipped bit explains this code in the response to a request that reads records.
    pub(crate) fn damage_explains(&self, code: Option<ResponseError>) -> bool {
        code == Some(ResponseError::CorruptMessage) && self.may_have_damage()
    }

    /// Counts an event that has taken effect.
    pub(crate) fn happened(&self, event: &str) {
        *self.events.borrow_mut().entry(event.to_owned()).or_default() += 1;
    }

    /// Counts something that clients or checks have done.
    pub(crate) fn count(&self, what: &str, times: u64) {
        *self.counts.borrow_mut().entry(what.to_owned()).or_default() += times;
    }

    /// Notes the last error of a client.
    pub(crate) fn note_trouble(&self, client: &str, why: impl std::fmt::Display) {
        tracing::debug!(client, %why, "a client has an error");
        let when = self.now().as_secs_f64();
        self.troubles.borrow_mut().insert(client.to_owned(), format!("{why} (at {when:.3} s)"));
    }
}
