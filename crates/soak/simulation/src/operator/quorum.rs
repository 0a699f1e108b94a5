//! Changes the leader and the voters of the metadata quorum.

use std::collections::BTreeSet;

use walrus_admin_api::{plan::Wanted, raft::RaftStatus};
use walrus_types::{NodeId, limits::VOTERS_MAX};

use super::{
    act::{Act, eventually, sleep_ms},
    admin,
    nodes::NODES_MIN,
    target::{from_position, wrapping},
};
use crate::outcome::{Failure, Rule};

const ROUTE: &str = "/v1/raft";

pub(super) async fn transfer(act: &Act<'_>, position: usize) -> Result<(), Failure> {
    let run = act.run;
    let attempt = async || admin::get::<RaftStatus>(run, ROUTE).await;
    let status = eventually(run, Rule::Recovery, "a node shows the quorum", attempt).await?;
    let mut candidates = run.cluster.nodes();
    let voters = voters_of(&status);
    candidates.retain(|node| voters.contains(&node.id) && Some(node.id) != status.leader);
    let Some(node) = wrapping(&candidates, position) else {
        act.skip("there is no other voter");
        return Ok(());
    };
    match admin::try_out(run, &Wanted::TransferRaft { to: node.id }).await? {
        Some(_done) => act.took_effect_on(node),
        None => act.skip("the transfer was refused, has failed, or was not needed"),
    }
    Ok(())
}

pub(super) async fn set_voters(
    act: &Act<'_>,
    position: usize,
    voters: usize,
    for_ms: u64,
) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let nodes = from_position(&run.cluster, position, voters.min(VOTERS_MAX));
    if nodes.len() < NODES_MIN {
        act.skip("there are too few nodes");
        return Ok(());
    }
    let chosen: BTreeSet<_> = nodes.iter().map(|node| node.id).collect();
    admin::carry_out(run, &Wanted::SetVoters { nodes: chosen.iter().copied().collect() }).await?;
    let attempt = async || {
        let voters = voters_of(&admin::get::<RaftStatus>(run, ROUTE).await?);
        if voters == chosen { Ok(()) } else { Err(format!("the voters are {voters:?}")) }
    };
    eventually(run, Rule::OperationsEnd, &format!("{chosen:?} vote"), attempt).await?;
    act.took_effect(&nodes);
    sleep_ms(for_ms).await;
    admin::carry_out(run, &Wanted::SetVoters { nodes: Vec::new() }).await?;
    Ok(())
}

fn voters_of(status: &RaftStatus) -> BTreeSet<NodeId> {
    status.members.iter().filter(|member| member.votes).map(|member| member.node).collect()
}
