//! Simulates a playbook: its load and its faults at their times, hours in seconds, and the same
//! checker for what clients see.
//!
//! [`SimulationPlan`] finds out what can be simulated. [`play`] simulates it once, and [`search`]
//! with one seed after another until a check fails. [`shrink`] then leaves out every fault that the
//! failure does not need.
//!
//! Each node writes through the real storage engine to a simulated disk (`engine.rs`). Not simulated:
//! the records in batches, Kafka's protocol, retention, repair of sealed segments, and the wall clock.
//! Producers send a few batches per second, whatever the rate in the playbook.

mod faults;
mod groups;
mod history;
mod members;
mod plan;
mod progress;
mod search;
mod shrink;
mod state;
mod words;

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use walrus_checker::verdict::{Anomaly, Seen};

pub(crate) use self::{
    groups::{Offsets, Shard},
    history::History,
    members::{GroupMember, PendingRequest},
    state::{PlaybookEvent, PlaybookState},
};
pub use self::{
    plan::{SimulationPlan, Unplayable},
    progress::ProgressLine,
    search::{Found, Limit, Progress, search},
    shrink::{Shrunk, shrink},
    state::Happened,
};
use crate::{Counts, caught, invariants::mute, trace::Steps, world::World};

/// The parameters of a simulation. The same parameters give the same result.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Parameters {
    /// Determines the times of the faults and, without `chance`, everything else that is random.
    pub seed: u64,
    /// Another seed for the rest, such as the delay of messages and the choice of leaders.
    pub chance: Option<u64>,
    /// Only these faults occur, by number.
    pub only: Option<BTreeSet<usize>>,
    /// Start at this time of the playbook.
    pub from: Duration,
    /// Stop at this time instead of the end of the playbook.
    pub until: Option<Duration>,
    /// Check only what clients see, as with real nodes, and not the invariants of the cluster.
    pub as_clients: bool,
}

/// The result of a simulation.
#[derive(Debug, Clone)]
pub struct SimulationResult {
    /// The faults in their order.
    pub happened: Vec<Happened>,
    /// How often each kind of event happened.
    pub counts: Counts,
    /// What the clients' history contains.
    pub seen: Seen,
    pub simulated: Duration,
    /// The longest time between two acknowledgements of one partition.
    pub longest_pause_ms: u64,
    /// The failure, if a check failed.
    pub broken: Option<Broken>,
}

/// A failed check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broken {
    /// The broken invariant of the cluster, and where in the code it was checked.
    pub invariant: Option<String>,
    /// What clients saw and should never see.
    pub anomalies: Vec<Anomaly>,
    /// When, in milliseconds of the playbook.
    pub at_ms: u64,
    /// The last steps, if they were kept.
    pub trace: Vec<String>,
}

impl Broken {
    /// Identifies the kind of failure, without offsets and times.
    fn kind(&self) -> String {
        let words = match (&self.invariant, self.anomalies.first()) {
            (Some(invariant), _) => invariant.lines().nth(1).unwrap_or(invariant).to_owned(),
            (None, Some(anomaly)) => anomaly.kind.code(),
            (None, None) => String::new(),
        };
        words.chars().filter(|letter| !letter.is_ascii_digit()).take(40).collect()
    }
}

/// Simulates a plan once. `print` prints every step.
#[must_use]
pub fn play(plan: &SimulationPlan, parameters: &Parameters, print: bool) -> SimulationResult {
    play_with(plan, parameters, if print { Steps::Printed } else { Steps::Ignored })
}

fn play_with(plan: &SimulationPlan, parameters: &Parameters, steps: Steps) -> SimulationResult {
    finish(World::of_playbook(plan, parameters, steps), parameters.as_clients)
        .expect("there is no stop flag")
}

/// `None` if `stop` was set before the end.
fn play_until(
    plan: &SimulationPlan,
    parameters: &Parameters,
    stop: &Arc<AtomicBool>,
) -> Option<SimulationResult> {
    let mut world = World::of_playbook(plan, parameters, Steps::Ignored);
    if let Some(playbook) = &mut world.playbook {
        playbook.stop = Some(Arc::clone(stop));
    }
    finish(world, parameters.as_clients)
}

fn finish(mut world: World, as_clients: bool) -> Option<SimulationResult> {
    let mut is_whole = true;
    mute(as_clients);
    let ended = caught(|| {
        is_whole = world.play_playbook();
        if is_whole {
            world.read_back();
            for node in &mut world.nodes {
                node.disk.check_engine();
            }
        }
    });
    mute(false);
    let World { now, counts, trace, playbook, .. } = world;
    let PlaybookState { begun_at, happened, history, longest_pause_ms, .. } =
        *playbook.expect("it was made for a playbook");
    let verdict = history.verdict();
    let invariant = ended.err();
    let broken = (invariant.is_some() || !verdict.is_clean()).then(|| Broken {
        invariant,
        anomalies: verdict.anomalies,
        at_ms: now + begun_at,
        trace: trace.lines(),
    });
    let simulated = Duration::from_millis(now);
    is_whole.then_some(SimulationResult {
        happened,
        counts,
        seen: verdict.seen,
        simulated,
        longest_pause_ms,
        broken,
    })
}

fn ms(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX / 4)
}
