//! Kills, stops and pauses nodes, and cuts their power.

use std::rc::Rc;

use futures::future::try_join_all;

use crate::{
    node::{Guard, Node},
    operator::{
        act::{Act, sleep_ms},
        nodes,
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
