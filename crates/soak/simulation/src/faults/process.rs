//! Kills, stops and pauses nodes, starves their threads, and cuts their power.

use std::{rc::Rc, time::Duration};

use futures::future::try_join_all;

use crate::{
    node::{Guard, Node},
    operator::{
        act::{Act, sleep_ms},
        nodes, partitions,
    },
    outcome::Failure,
    scenario::operations::Target,
};

/// A node that has not been started after this time is held down by another fault.
const START_MAX_MS: u64 = 150;

/// A sudden end of a process.
#[derive(Clone, Copy)]
pub(super) enum Blow {
    Kill,
    PowerCut,
}

/// The fields of the fault `starve-thread`.
#[derive(Clone, Copy)]
pub(super) struct Starving {
    pub(super) thread: usize,
    pub(super) stall_ms: u64,
    pub(super) for_ms: u64,
    pub(super) down_ms: Option<u64>,
    pub(super) rolls: bool,
}

impl Blow {
    fn hit(self, nodes: &[Rc<Node>]) -> Vec<Guard> {
        let hit = |node: &Rc<Node>| match self {
            Self::Kill => node.kill(),
            Self::PowerCut => node.cut_power(),
        };
        nodes.iter().map(hit).collect()
    }
}

pub(super) async fn strike(
    act: &Act<'_>,
    target: &Target,
    blow: Blow,
    for_ms: u64,
    again_after_ms: &[u64],
) {
    let nodes = target.nodes(&act.run.cluster).await;
    let held = blow.hit(&nodes);
    act.took_effect(&nodes);
    sleep_ms(for_ms).await;
    drop(held);
    for after_ms in again_after_ms {
        for _ in 0..START_MAX_MS {
            if nodes.iter().any(|node| node.is_running()) {
                break;
            }
            sleep_ms(1).await;
        }
        sleep_ms(*after_ms).await;
        drop(blow.hit(&nodes));
        act.took_effect(&nodes);
    }
}

pub(super) async fn stop(act: &Act<'_>, target: &Target, for_ms: u64) -> Result<(), Failure> {
    let nodes = target.nodes(&act.run.cluster).await;
    act.took_effect(&nodes);
    let _held = try_join_all(nodes.iter().map(|node| nodes::stop(node))).await?;
    sleep_ms(for_ms).await;
    Ok(())
}

pub(super) async fn pause(act: &Act<'_>, target: &Target, for_ms: u64) {
    let nodes = target.nodes(&act.run.cluster).await;
    let _paused: Vec<_> = nodes.iter().map(Node::pause).collect();
    act.took_effect(&nodes);
    sleep_ms(for_ms).await;
}

pub(super) async fn starve(
    act: &Act<'_>,
    target: &Target,
    starving: Starving,
) -> Result<(), Failure> {
    let Starving { thread, stall_ms, for_ms, down_ms, rolls } = starving;
    let nodes = target.nodes(&act.run.cluster).await;
    if let Some(down_ms) = down_ms {
        let _held = Blow::Kill.hit(&nodes);
        sleep_ms(down_ms).await;
    }
    for node in &nodes {
        node.machine.starve(thread, Duration::from_millis(stall_ms), Duration::from_millis(for_ms));
    }
    act.took_effect(&nodes);
    if rolls {
        return partitions::rollover(act, for_ms).await;
    }
    sleep_ms(for_ms).await;
    Ok(())
}
