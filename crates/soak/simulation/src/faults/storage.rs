//! Faults of the first drive and of the bucket that pass, and lose nothing that was flushed.

use std::time::Duration;

use futures::future::try_join_all;
use tokio::time::Instant;
use walrus_machines::{BucketFaults, DriveFaults};
use walrus_operator::State;

use crate::{
    layers::Layer,
    node::Node,
    operator::act::{Act, eventually, sleep_ms},
    outcome::{Failure, Rule},
    run::Run,
    scenario::operations::Target,
};

/// With less free space than this, the writes that a full node still makes may fail.
const ROOM_MIN_MIB: u64 = 16;
/// A node that has served for this time is not about to end because of an earlier error.
const STEADY_FOR: Duration = Duration::from_secs(3);

#[derive(Clone, Copy)]
pub(super) enum DriveTrouble {
    Slow { delay_ms: u64 },
    Hangs,
    Full { free_mib: u64 },
    Writes { percent: u8 },
    Flushes { percent: u8 },
}

#[derive(Clone, Copy)]
pub(super) enum BucketTrouble {
    Slow { delay_ms: u64 },
    Fails { percent: u8 },
    Silent { percent: u8 },
}

impl DriveTrouble {
    fn faults(self, for_ms: u64) -> DriveFaults {
        let mut faults = DriveFaults::default();
        match self {
            Self::Slow { delay_ms } => faults.delay = Duration::from_millis(delay_ms),
            Self::Hangs => faults.delay = Duration::from_millis(for_ms),
            Self::Full { free_mib } => faults.free_bytes_max = Some(free_mib << 20),
            Self::Writes { percent } => faults.write_fails = share(percent),
            Self::Flushes { percent } => faults.sync_fails = share(percent),
        }
        faults
    }

    fn may_end_a_node(self) -> bool {
        match self {
            Self::Slow { .. } | Self::Hangs => false,
            Self::Full { free_mib } => free_mib < ROOM_MIN_MIB,
            Self::Writes { .. } | Self::Flushes { .. } => true,
        }
    }
}

pub(super) async fn drive(
    act: &Act<'_>,
    target: &Target,
    trouble: DriveTrouble,
    for_ms: u64,
) -> Result<(), Failure> {
    let run = act.run;
    let nodes = target.nodes(&run.cluster).await;
    let at_risk = if trouble.may_end_a_node() { nodes.as_slice() } else { &[] };
    let _excused: Vec<_> = at_risk.iter().map(|node| node.excuse()).collect();
    let faults = trouble.faults(for_ms);
    let layers = nodes.iter().map(|node| Layer::Drive { machine: node.machine.clone(), faults });
    let laid = run.layers.lay(layers);
    act.took_effect(&nodes);
    sleep_ms(for_ms).await;
    drop(laid);
    try_join_all(at_risk.iter().map(|node| steady(run, node))).await?;
    Ok(())
}

/// Waits until a node has served for [`STEADY_FOR`], or is retired.
pub(super) async fn steady(run: &Run, node: &Node) -> Result<(), Failure> {
    let mut ready_since = Instant::now();
    let attempt = async || {
        let is_ready =
            node.inspect(|operator| async move { operator.state() == State::Ready }).await;
        if is_ready != Some(true) {
            ready_since = Instant::now();
        }
        if node.is_retired() || ready_since.elapsed() >= STEADY_FOR {
            return Ok(());
        }
        Err("it does not serve, or only for moments".to_owned())
    };
    let wanted = format!("{} serves after the fault of its drive", node.id);
    eventually(run, Rule::Recovery, &wanted, attempt).await
}

pub(super) async fn bucket(act: &Act<'_>, trouble: BucketTrouble, for_ms: u64) {
    let cluster = &act.run.cluster;
    if !cluster.plan.bucket {
        act.skip("the cluster has no bucket");
        return;
    }
    let mut faults = BucketFaults::default();
    match trouble {
        BucketTrouble::Slow { delay_ms } => faults.delay = Duration::from_millis(delay_ms),
        BucketTrouble::Fails { percent } => faults.fails = share(percent),
        BucketTrouble::Silent { percent } => faults.loses_answers = share(percent),
    }
    let _laid = act.run.layers.lay([Layer::Bucket { name: cluster.bucket_name(), faults }]);
    act.took_effect(&[]);
    sleep_ms(for_ms).await;
}

fn share(percent: u8) -> f64 {
    f64::from(percent) / 100.0
}
