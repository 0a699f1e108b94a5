//! Checks before a run that machine and cluster support all faults of the playbook.

use std::path::Path;

use walrus_playbook::{
    requires::Bucket,
    spec::{Action, BUCKET_FOLDER, Commands, Does, Fault, Local, Playbook, Target},
};

use crate::{
    error::{Error, Kind},
    node_process::ProcessAction,
};

/// All actions of a playbook, random ones included.
pub fn actions(playbook: &Playbook) -> impl Iterator<Item = &Action> {
    playbook.phases.iter().flat_map(|phase| {
        let steps = phase.steps.iter().map(|step| &step.action);
        steps.chain(phase.random.iter().flat_map(|random| &random.any_of))
    })
}

/// What injects a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Injector {
    /// Signals, or the playbook's shell commands.
    Process(ProcessAction),
    /// The proxies between local nodes.
    Network,
    /// The nodes' test hooks.
    Hooks,
    /// The runner, by starting local nodes.
    Nodes,
    Admin,
    Kafka,
}

/// What injects this fault.
pub const fn injector(fault: &Fault) -> Injector {
    match fault {
        Fault::Kill => Injector::Process(ProcessAction::Kill),
        Fault::Restart | Fault::RollingRestart => Injector::Process(ProcessAction::Stop),
        Fault::Pause => Injector::Process(ProcessAction::Pause),
        Fault::Isolate { .. }
        | Fault::Cut
        | Fault::Unreachable
        | Fault::Delay { .. }
        | Fault::Reset { .. }
        | Fault::Loss { .. }
        | Fault::Throttle { .. } => Injector::Network,
        Fault::SlowDisk { .. }
        | Fault::FullDisk
        | Fault::FailingDisk
        | Fault::AddDisk
        | Fault::ReplaceDisk
        | Fault::Clock { .. } => Injector::Hooks,
        Fault::Join
        | Fault::Replace
        | Fault::Configure { .. }
        | Fault::LimitCpu { .. }
        | Fault::LimitMemory { .. }
        | Fault::CarelessClients { .. }
        | Fault::Recover
        | Fault::Upgrade { .. }
        | Fault::Witnessed(_)
        | Fault::Restore { .. } => Injector::Nodes,
        Fault::Drain
        | Fault::Remove
        | Fault::Rollover { .. }
        | Fault::TransferController
        | Fault::FinishUpgrade => Injector::Admin,
        Fault::MoveLeaders { .. } | Fault::Retention { .. } => Injector::Kafka,
    }
}

/// Why a cluster does not support a fault. `None`: it does.
pub fn why_not(fault: &Fault, cluster: &Target) -> Option<String> {
    let (commands, is_walrus) = match cluster {
        Target::Local(local) => return why_not_local(fault, local),
        Target::Existing(existing) => (&existing.commands, true),
        Target::Kafka(kafka) => (&kafka.commands, false),
    };
    match injector(fault) {
        Injector::Process(action) => {
            let has = |commands: &Commands| action.commands(commands).is_some();
            let (does, undoes) = action.names();
            (commands.is_empty() || !commands.values().all(has)).then(|| {
                format!("the playbook needs the commands {does} and {undoes} for each node")
            })
        }
        Injector::Network | Injector::Hooks | Injector::Nodes => {
            Some("this fault needs local nodes (--against local)".into())
        }
        Injector::Admin if !is_walrus => Some("this fault needs the admin API of Walrus".into()),
        Injector::Admin | Injector::Kafka => None,
    }
}

/// Why local nodes do not support a fault. `None`: they do.
fn why_not_local(fault: &Fault, local: &Local) -> Option<String> {
    if let Some(why) = why_not_bucket(fault.bucket(), local.bucket.as_deref()) {
        return Some(why.into());
    }
    if injector(fault) == Injector::Network && !Path::new("/proc/self/net/tcp").is_file() {
        return Some(
            "network faults need Linux, as the runner identifies connections by /proc".into(),
        );
    }
    match fault {
        Fault::Witnessed(_) if local.nodes < 3 => {
            Some("the playbook needs three nodes, so that one may be down".into())
        }
        Fault::Restore { .. } if local.secured => {
            Some("the runner restores only nodes that are not `secured`".into())
        }
        Fault::LimitCpu { .. } | Fault::LimitMemory { .. }
            if !Path::new("/proc/self/stat").is_file() =>
        {
            Some("limits need Linux, as the runner measures processes by /proc".into())
        }
        Fault::Upgrade { walrusd } if !Path::new(walrusd).is_file() => {
            Some(format!("the file {walrusd} does not exist"))
        }
        _ => None,
    }
}

/// Why the bucket of a playbook is not the one that a fault requires.
fn why_not_bucket(required: Bucket, given: Option<&str>) -> Option<&'static str> {
    match (required, given) {
        (Bucket::Any | Bucket::Folder, None) => {
            Some("the playbook needs a bucket, like `cluster: {bucket: folder}`")
        }
        (Bucket::Folder, Some(bucket)) if bucket != BUCKET_FOLDER => {
            Some("the runner damages only its own bucket: `bucket: folder`")
        }
        (Bucket::Absent, Some(_)) => {
            Some("the bucket would have the lost records: leave out `bucket`")
        }
        _ => None,
    }
}

/// Why a cluster does not support a workload. `None`: it does.
fn why_not_workload(does: &Does, cluster: &Target) -> Option<&'static str> {
    if does.uses_registry() && !matches!(cluster, Target::Local(_)) {
        return Some(
            "its schemas would stay in the registry, so it needs local nodes (--against local)",
        );
    }
    let is_streams = matches!(does, Does::Consume(consume) if consume.is_streams());
    if is_streams && matches!(cluster, Target::Kafka(_)) {
        return Some("its members commit with a version that Kafka rejects in Streams groups");
    }
    None
}

/// Refuses a playbook with unsupported workloads or faults. For a Kafka cluster [`fit`] removes
/// such faults.
///
/// # Errors
/// The first unsupported workload, or all unsupported faults, by name.
pub fn check(playbook: &Playbook) -> Result<(), Error> {
    for workload in &playbook.workloads {
        if let Some(why) = why_not_workload(&workload.does, &playbook.cluster) {
            let what = format!("this cluster does not support workload {}", workload.name);
            return Err(Error::new(Kind::Refused, what, why));
        }
    }
    if matches!(playbook.cluster, Target::Kafka(_)) {
        return Ok(());
    }
    let mut refused: Vec<String> = Vec::new();
    for action in actions(playbook) {
        if let Some(why) = why_not(&action.fault, &playbook.cluster) {
            let line = format!("{}: {why}", action.fault.name());
            if !refused.contains(&line) {
                refused.push(line);
            }
        }
    }
    if refused.is_empty() {
        return Ok(());
    }
    let what = format!("this cluster does not support all faults of playbook {}", playbook.name);
    Err(Error::new(Kind::Refused, what, refused.join("\n  ")))
}

/// Removes what a Kafka cluster does not support, and lists it.
pub fn fit(playbook: &mut Playbook) -> Vec<String> {
    let cluster = playbook.cluster.clone();
    if !matches!(cluster, Target::Kafka(_)) {
        return Vec::new();
    }
    let mut left_out = Vec::new();
    let mut applies = |fault: &Fault| {
        let Some(why) = why_not(fault, &cluster) else { return true };
        left_out.push(format!("skipped: {}: {why}", fault.name()));
        false
    };
    for phase in &mut playbook.phases {
        phase.steps.retain(|step| applies(&step.action.fault));
        if let Some(random) = &mut phase.random {
            random.any_of.retain(|action| applies(&action.fault));
        }
        phase.random.take_if(|random| random.any_of.is_empty());
    }
    playbook.workloads.retain(|workload| {
        let is_text = matches!(workload.does, Does::Text(_));
        if is_text {
            left_out.push(format!("skipped: {}: Kafka has no text protocol", workload.name));
        }
        !is_text
    });
    left_out.sort();
    left_out.dedup();
    left_out
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use walrus_playbook::{
        spec::{Existing, Kafka, RestoreCase},
        witnessed::Witnessed,
    };
    use walrus_types::NodeId;

    use super::*;

    #[test]
    fn what_a_cluster_cannot_do_is_known_before() {
        let local = Target::Local(Local::new(3));
        let kill =
            Commands { kill: Some("k".into()), start: Some("s".into()), ..Commands::default() };
        let with = |kill: &Commands| BTreeMap::from([(NodeId(1), kill.clone())]);
        let existing = |commands| Target::Existing(Existing { context: None, commands });
        let kafka = |commands| Target::Kafka(Kafka { bootstrap: vec![], commands });
        let upgrade = Fault::Upgrade { walrusd: "/nowhere".into() };
        let with_bucket = Target::Local(Local { bucket: Some("s3://b".into()), ..Local::new(3) });
        for (fault, cluster, expected) in [
            (Fault::Witnessed(Witnessed::BucketSkip), &local, "needs a bucket"),
            (Fault::Witnessed(Witnessed::BucketSkip), &with_bucket, "only its own bucket"),
            (Fault::Witnessed(Witnessed::LoseSegment), &with_bucket, "leave out `bucket`"),
            (Fault::Witnessed(Witnessed::UnsafeSeal), &with_bucket, ""),
            (Fault::Witnessed(Witnessed::UnsafeSeal), &Target::Local(Local::new(2)), "three nodes"),
            (Fault::Kill, &local, ""),
            (Fault::Cut, &local, ""),
            (Fault::Restore { case: RestoreCase::Latest }, &local, "needs a bucket"),
            (upgrade, &local, "the file /nowhere does not exist"),
            (Fault::Kill, &existing(with(&kill)), ""),
            (Fault::Pause, &existing(with(&kill)), "pause and resume"),
            (Fault::Kill, &existing(BTreeMap::new()), "kill and start"),
            (Fault::Cut, &existing(with(&kill)), "this fault needs local nodes"),
            (Fault::Drain, &existing(BTreeMap::new()), ""),
            (Fault::Drain, &kafka(with(&kill)), "admin API"),
            (Fault::Kill, &kafka(with(&kill)), ""),
        ] {
            let found = why_not(&fault, cluster).unwrap_or_default();
            let is_right = found.is_empty() == expected.is_empty() && found.contains(expected);
            assert!(is_right, "{fault:?}: {found:?}");
        }
    }
}
