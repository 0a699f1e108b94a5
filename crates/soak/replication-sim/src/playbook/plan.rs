//! Finds out which parts of a playbook can be simulated. The other ones are refused by name before
//! the simulation starts, or left out on request.

use std::{collections::BTreeSet, fmt, time::Duration};

use walrus_playbook::spec::{
    Acks, Action, Consume, Does, Fault, Phase, Playbook, Produce, Target, Topic,
};

/// The number of nodes if the playbook uses an existing cluster.
const NODES: u32 = 3;
/// With more nodes a simulation would be too slow.
const NODES_MAX: u32 = 30;
const PARTITIONS_MAX: u32 = 64;

/// A playbook that can be simulated.
#[derive(Debug, Clone)]
pub struct SimulationPlan {
    pub(crate) playbook: Playbook,
    pub(crate) nodes: u32,
    pub(crate) racks: Vec<String>,
    left_out: Vec<String>,
}

/// The parts of a playbook that cannot be simulated, with the reasons.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct Unplayable {
    /// Such as `fault throttle: bandwidth is not simulated`.
    pub what: Vec<String>,
}

impl fmt::Display for Unplayable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the simulator does not support this playbook:")?;
        self.what.iter().try_for_each(|what| write!(f, "\n  {what}"))
    }
}

impl SimulationPlan {
    /// `leave_out` leaves out what cannot be simulated.
    ///
    /// # Errors
    /// [`Unplayable`] names what cannot be simulated. With `leave_out`, that happens only if no
    /// load is left.
    pub fn new(playbook: &Playbook, leave_out: bool) -> Result<Self, Unplayable> {
        let mut playbook = playbook.clone();
        let mut what = BTreeSet::new();
        let mut missing = Vec::new();
        let (nodes, racks) = match &playbook.cluster {
            Target::Local(local) => (local.nodes, local.racks.clone()),
            Target::Existing(_) | Target::Kafka(_) => (NODES, Vec::new()),
        };
        if !(1..=NODES_MAX).contains(&nodes) {
            missing.push(format!("{nodes} nodes: the simulator supports 1 to {NODES_MAX}"));
        }
        let partitions: u32 = playbook.topics.iter().map(|topic| topic.partitions).sum();
        if partitions > PARTITIONS_MAX {
            let reason = format!("the simulator supports at most {PARTITIONS_MAX}");
            missing.push(format!("{partitions} partitions: {reason}"));
        }
        if playbook.rounds.is_some() {
            missing.push("rounds: their features need real nodes".to_owned());
        }
        playbook.workloads.retain(|workload| {
            let reason = no_load(&workload.does, &playbook.topics);
            what.extend(reason.map(|reason| format!("workload {}: {reason}", workload.name)));
            reason.is_none()
        });
        for phase in &mut playbook.phases {
            keep_playable(phase, &mut what);
        }
        let writes = |does: &Does| matches!(does, Does::Produce(_));
        if !playbook.workloads.iter().any(|workload| writes(&workload.does)) {
            missing.push("no workload that writes records is left".to_owned());
        }
        let left_out: Vec<String> = what.into_iter().collect();
        if !missing.is_empty() || !leave_out && !left_out.is_empty() {
            missing.extend(left_out);
            return Err(Unplayable { what: missing });
        }
        Ok(Self { playbook, nodes, racks, left_out })
    }

    /// What was left out because the simulator does not support it.
    #[must_use]
    pub fn left_out(&self) -> &[String] {
        &self.left_out
    }

    /// The duration of the playbook, without the time for recovery at the end.
    #[must_use]
    pub fn lasts(&self) -> Duration {
        self.playbook.phases.iter().map(|phase| phase.lasts).sum()
    }

    /// The producers of the playbook, and the phases in which each of them sends.
    pub(crate) fn produces(&self) -> impl Iterator<Item = (&str, &[String], &Produce)> {
        self.playbook.workloads.iter().filter_map(|workload| match &workload.does {
            Does::Produce(produce) => Some((&*workload.name, &*workload.phases, produce)),
            Does::Consume(_) | Does::Text(_) | Does::Churn(_) => None,
        })
    }

    pub(crate) fn consumes(&self) -> impl Iterator<Item = (&str, &Consume)> {
        self.playbook.workloads.iter().filter_map(|workload| match &workload.does {
            Does::Consume(consume) => Some((&*workload.name, consume)),
            Does::Produce(_) | Does::Text(_) | Does::Churn(_) => None,
        })
    }
}

fn keep_playable(phase: &mut Phase, what: &mut BTreeSet<String>) {
    let mut keep = |action: &Action| {
        let reason = no_fault(action);
        what.extend(reason.map(|reason| format!("fault {}: {reason}", action.fault.name())));
        reason.is_none()
    };
    phase.steps.retain(|step| keep(&step.action));
    if let Some(random) = &mut phase.random {
        random.any_of.retain(keep);
    }
    phase.random.take_if(|random| random.any_of.is_empty());
    if std::mem::take(&mut phase.quiet) | phase.until.take().is_some() {
        what.insert(format!("phase {}: `quiet` and `until` are not simulated", phase.name));
    }
}

/// Why a workload cannot be simulated.
fn no_load(does: &Does, topics: &[Topic]) -> Option<&'static str> {
    let has = |name: &str| topics.iter().any(|topic| topic.name == name);
    match does {
        Does::Produce(Produce { topic, .. }) | Does::Consume(Consume { topic, .. })
            if !has(topic) =>
        {
            Some("its topic is not one of the playbook's")
        }
        _ if does.library().is_some() => Some("client libraries are not simulated"),
        _ if does.uses_registry() => Some("schemas are not simulated"),
        Does::Consume(consume) if consume.is_streams() => Some("Streams groups are not simulated"),
        Does::Produce(Produce { keys: Some(_), .. }) => Some("keys are not simulated"),
        Does::Produce(Produce { transactions: Some(_), .. })
        | Does::Consume(Consume { copy: Some(_), .. }) => Some("transactions are not simulated"),
        Does::Consume(Consume { lag: Some(_), .. } | Consume { reread: Some(_), .. }) => {
            Some("simulated consumers read each record once, without a lag")
        }
        Does::Produce(Produce { acks: Acks::Idempotent, .. }) => None,
        Does::Produce(_) => Some("simulated producers are idempotent, with acks=all"),
        Does::Consume(Consume { queue: Some(_), .. }) => Some("share groups are not simulated"),
        Does::Consume(_) => None,
        Does::Text(_) => Some("the text protocol is not simulated"),
        Does::Churn(_) => Some("creating and deleting topics is not simulated"),
    }
}

/// Why a fault cannot be simulated.
fn no_fault(action: &Action) -> Option<&'static str> {
    match action.fault {
        Fault::Kill
        | Fault::Restart
        | Fault::RollingRestart
        | Fault::Pause
        | Fault::Isolate { .. }
        | Fault::Cut
        | Fault::Delay { .. }
        | Fault::Reset { .. }
        | Fault::Loss { .. }
        | Fault::SlowDisk { .. }
        | Fault::FailingDisk
        | Fault::Join
        | Fault::Drain
        | Fault::Rollover { .. }
        | Fault::TransferController
        | Fault::MoveLeaders { .. } => None,
        Fault::Upgrade { .. } | Fault::FinishUpgrade => {
            Some("all simulated nodes have the same version")
        }
        Fault::Unreachable => Some("the opening of connections is not simulated"),
        Fault::Throttle { .. } => Some("bandwidth is not simulated"),
        Fault::AddDisk | Fault::ReplaceDisk => Some("further disks are not simulated"),
        Fault::LimitCpu { .. } | Fault::LimitMemory { .. } | Fault::CarelessClients { .. } => {
            Some("CPU time and memory are not simulated")
        }
        Fault::FullDisk => Some("full disks are not simulated"),
        Fault::Clock { .. } => Some("wall clocks are not simulated"),
        Fault::Remove | Fault::Replace => Some("repair of sealed segments is not simulated"),
        Fault::Retention { .. } => Some("retention is not simulated"),
        Fault::Configure { .. } => Some("settings are not simulated"),
        Fault::Witnessed(_) => Some("the transactions of a witness are not simulated"),
        Fault::Recover => Some("a recovery is not simulated"),
        Fault::Restore { .. } => Some("the simulated cluster has no bucket"),
    }
}
