//! A minority of the voters loses its network and returns, and the controller stays.

use std::rc::Rc;

use walrus_admin_api::raft::RaftStatus;

use super::isolation;
use crate::{
    node::Node,
    operator::{
        act::{Act, eventually, sleep_ms},
        admin,
    },
    outcome::{Failure, Rule},
    run::Run,
    scenario::faults::Direction,
};

/// After this time the voters have connected again, and have exchanged their terms.
const RETURN_MS: u64 = 15_000;

pub(super) async fn isolate(act: &Act<'_>, for_ms: u64) -> Result<(), Failure> {
    let run = act.run;
    let before = quorum(run).await?;
    let away = minority(run, &before);
    if away.is_empty() {
        act.skip("the quorum can spare no voter");
        return Ok(());
    }
    let laid = run.layers.lay(isolation(&run.cluster, &away, Direction::Both));
    act.took_effect(&away);
    sleep_ms(for_ms).await;
    drop(laid);
    sleep_ms(RETURN_MS).await;

    let after = quorum(run).await?;
    if after.term != before.term {
        let what = format!("the term went from {} to {}", before.term, after.term);
        return Err(Rule::TermStays.broken(what));
    }
    Ok(())
}

async fn quorum(run: &Run) -> Result<RaftStatus, Failure> {
    let attempt = async || {
        let status = admin::get::<RaftStatus>(run, "/v1/raft").await?;
        status.leader.map(|_known| status).ok_or_else(|| "there is no controller".to_owned())
    };
    eventually(run, Rule::Recovery, "a node shows the quorum", attempt).await
}

/// As many voters as the quorum can spare, without the controller.
fn minority(run: &Run, status: &RaftStatus) -> Vec<Rc<Node>> {
    let mut voters = run.cluster.nodes();
    voters
        .retain(|node| status.members.iter().any(|member| member.node == node.id && member.votes));
    let spare = voters.len().saturating_sub(1) / 2;
    voters.retain(|node| Some(node.id) != status.leader);
    voters.truncate(spare);
    voters
}
