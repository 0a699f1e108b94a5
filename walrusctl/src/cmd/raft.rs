//! `walrusctl raft`.

use walrus_admin_api::{operation::OperationState, plan::Wanted, raft::RaftStatus};
use walrus_admin_client::Client;
use walrus_types::NodeId;

use super::{
    addresses::addresses,
    operation::{Asked, begun},
};
use crate::{
    cli::Planned,
    failure::Failure,
    out::{Console, Flush, table},
};

/// Shows the metadata quorum, as its leader reports it if the leader responds.
///
/// # Errors
/// No node responds.
pub(super) async fn status(client: &Client, console: &Console) -> Result<(), Failure> {
    let mut status: RaftStatus = client.get("/v1/raft").await?;
    // Only the leader knows how far the others are behind.
    if let Some(leader) = status.leader.filter(|leader| *leader != status.answered_by)
        && let Ok(known) = addresses(client).await
        && let Some((_, at)) = known.iter().find(|(node, _)| *node == leader)
        && let Ok(there) = client.get_at(at, "/v1/raft").await
    {
        status = there;
    }
    console.show(&status, status_text)
}

fn status_text(status: &RaftStatus) -> String {
    let none =
        status.silent_ms.map(|ms| format!("unknown (no quorum for {})", crate::out::age(ms)));
    let leader = status
        .leader
        .map_or_else(|| none.unwrap_or_else(|| "none".to_owned()), |leader| leader.to_string());
    let text = format!(
        "leader       {leader} in term {}; quorum {} of {} voters\n\
         log          committed {}, last {}, applied {}, snapshot {}, purged up to {}\n\
         reported by  {}, {}\n\n",
        status.term,
        status.quorum,
        status.voters,
        status.committed,
        status.last_log,
        status.applied,
        status.snapshot,
        status.purged,
        status.answered_by,
        status.state,
    );
    let head = [
        ("NODE", Flush::Left),
        ("ROLE", Flush::Left),
        ("LAG", Flush::Right),
        ("PEER", Flush::Left),
        ("STORAGE", Flush::Left),
    ];
    let rows: Vec<Vec<String>> = status
        .members
        .iter()
        .map(|member| {
            let role = match (status.leader == Some(member.node), member.votes) {
                (true, _) => "leader",
                (false, true) => "voter",
                (false, false) => "learner",
            };
            vec![
                member.node.to_string(),
                role.to_owned(),
                member.lag_entries.map_or_else(String::new, |lag| lag.to_string()),
                member.peer.clone(),
                member.storage.to_string(),
            ]
        })
        .collect();
    text + &table(&head, &rows)
}

/// Moves the leadership of the metadata quorum to another voter.
///
/// # Errors
/// The node cannot lead, or does not within the timeout.
pub(super) async fn transfer(
    client: &Client,
    console: &Console,
    to: NodeId,
    how: Planned,
) -> Result<(), Failure> {
    let asked = Asked::new(Wanted::TransferRaft { to }, how);
    let Some(told) = asked.carry_out(client, console).await? else { return Ok(()) };
    console.show(&told, |told| match told.state {
        OperationState::Done => format!("{to} is the leader\n"),
        _ => begun(told),
    })
}
