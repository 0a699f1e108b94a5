//! `walrusctl node`.

use walrus_admin_api::{
    cluster::{Readiness, SelfStatus},
    finding::{Object, count},
    node::{Addresses, Holding, Node, NodeList, NodeState},
    operation::OperationState,
    plan::Wanted,
};
use walrus_admin_client::Client;
use walrus_types::NodeId;

use super::operation::{Asked, begun};
use crate::{
    cli,
    failure::{Exit, Failure},
    out::{Console, Flush, Table},
};

/// Lists the nodes.
///
/// # Errors
/// No node responds.
async fn list(client: &Client, console: &Console, all: bool) -> Result<(), Failure> {
    let mut list: NodeList = client.get("/v1/nodes").await?;
    list.items.retain(|node| all || node.state != NodeState::Removed);
    console.list(&list, |list| table_of(list.items.iter()))
}

/// Checks whether the node at the first endpoint serves clients.
///
/// # Errors
/// It does not, or it does not respond.
async fn ready(client: &Client, console: &Console) -> Result<(), Failure> {
    let at = &client.endpoints()[0];
    let asked = client.get_at::<SelfStatus>(at, "/v1/self").await;
    let Readiness { state, reason } = match asked {
        Ok(told) => {
            console.show(&told, |told| format!("{at} is {}\n", told.state))?;
            Readiness { state: told.state, reason: told.reason }
        }
        // Health checks have no login, and connect to an address that may lack a certificate.
        Err(why) => {
            let told = client.readiness(at).await.map_err(|_same| why)?;
            console.show(&told, |told| format!("{at} is {}\n", told.state))?;
            told
        }
    };
    if state == "ready" {
        return Ok(());
    }
    let why = reason.unwrap_or(state);
    Err(Failure::new(Exit::Unhealthy, format_args!("the node at {at} does not serve clients"), why))
}

/// Formats nodes as a table.
pub(super) fn table_of<'a>(nodes: impl Iterator<Item = &'a Node>) -> Table {
    let head = [
        ("NODE", Flush::Left),
        ("STATE", Flush::Left),
        ("RAFT", Flush::Left),
        ("LEADS", Flush::Right),
        ("OPEN", Flush::Right),
        ("SEALED", Flush::Right),
        ("SOLE REPLICA", Flush::Right),
        ("RACK", Flush::Left),
        ("CLIENTS", Flush::Left),
        ("ADMIN", Flush::Left),
    ];
    let rows: Vec<Vec<String>> = nodes
        .map(|node| {
            let part = node.raft.as_ref().map_or("", |raft| match (raft.leads, raft.votes) {
                (true, _) => "leader",
                (false, true) => "voter",
                (false, false) => "learner",
            });
            let state = walrus_diagnosis::changes::state_words(node.state, node.drains);
            let Holding { leads, open, sealed, sole, .. } = node.holding;
            vec![
                node.node.to_string(),
                match node.stale_ms {
                    Some(ms) => format!("unknown, no quorum ({state} {} ago)", crate::out::age(ms)),
                    None if node.unproven => format!("{state}, unproven"),
                    None if node.leaders_drained => format!("{state}, leaders drained"),
                    None => state.to_owned(),
                },
                part.to_owned(),
                leads.to_string(),
                open.to_string(),
                sealed.to_string(),
                sole.to_string(),
                node.rack.clone().unwrap_or_default(),
                clients(&node.addresses),
                node.addresses.admin.clone(),
            ]
        })
        .collect();
    Table::new(&head, rows).spare(&["ADMIN", "SEALED", "OPEN", "CLIENTS"])
}

/// The address of each client listener: `node1:9091 inside=node1:19091`.
fn clients(addresses: &Addresses) -> String {
    let further = addresses.listeners.iter().map(|(name, at)| format!(" {name}={at}"));
    addresses.client.clone() + &further.collect::<String>()
}

/// Runs a `node` command.
///
/// # Errors
/// The cluster refused the change, or no node responds.
pub(super) async fn run(
    verb: cli::Node,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    match verb {
        cli::Node::List { .. } if client.observer().is_some() => {
            super::brokers::list(client, console).await
        }
        cli::Node::List { all } => list(client, console, all).await,
        cli::Node::Get { node } => super::why::show(&Object::node(node), client, console).await,
        cli::Node::Ready => ready(client, console).await,
        cli::Node::Drain { change, leaders_only: false } => drain(client, console, change).await,
        cli::Node::Drain { change: cli::Change { node, how }, leaders_only: true } => {
            Asked::new(Wanted::DrainLeaders { node }, how).run(client, console).await
        }
        cli::Node::Relieve { node, bytes, how } => {
            Asked::new(Wanted::Relieve { node, bytes }, how).run(client, console).await
        }
        cli::Node::Undrain(cli::Change { node, how }) => {
            let asked = Asked::new(Wanted::Undrain { node }, how);
            let Some(told) = asked.carry_out(client, console).await? else { return Ok(()) };
            console.show(&told, |_| format!("{node} is active\n"))
        }
        cli::Node::Logs { node, tail, follow } => {
            super::logs::run(client, console, node, tail, follow).await
        }
        cli::Node::MayStop(wait) => super::impact::may_stop(wait, client, console).await,
        cli::Node::Release { node, confirm, consent } => {
            super::gate::release(node, confirm, &consent, client, console).await
        }
        cli::Node::Unlock { node, consent } => {
            super::gate::unlock(node, &consent, client, console).await
        }
        cli::Node::Remove(cli::Remove { node, confirm, how }) => {
            let confirm = confirm.map(|node| node.0.to_string());
            let asked = Asked::by_name(Wanted::Remove { node }, confirm, how);
            let Some(told) = asked.carry_out(client, console).await? else { return Ok(()) };
            console.show(&told, |told| match told.state {
                OperationState::Done => {
                    format!(
                        "{node} is removed: it exits by itself; disable its service and delete \
                         its data directory\n"
                    )
                }
                _ => begun(told),
            })
        }
    }
}

async fn drain(client: &Client, console: &Console, change: cli::Change) -> Result<(), Failure> {
    let cli::Change { node, how } = change;
    let asked = Asked::new(Wanted::Drain { node }, how);
    let Some(told) = asked.carry_out(client, console).await? else { return Ok(()) };
    if told.state != OperationState::Done {
        return console.show(&told, begun);
    }
    // A drained node may still have the only replica of sealed segments.
    let list: NodeList = client.get("/v1/nodes").await?;
    let holding = list.items.iter().find(|listed| listed.node == node).map(|listed| listed.holding);
    console.show(&told, |_| drained_text(node, holding.unwrap_or_default()))
}

fn drained_text(node: NodeId, holding: Holding) -> String {
    let Holding { sealed, sole, .. } = holding;
    let segments = count(sealed, "sealed segment");
    let text =
        format!("{node} is drained: it leads no partition and has no replica of an open segment\n");
    if holding.is_spare() {
        text + &format!(
            "you can stop it for a while; other nodes or the bucket also have its {segments}\n"
        )
    } else {
        text + &format!(
            "no other running node has a replica of {sole} of its {segments}: \
             while it is stopped, those records cannot be read\n"
        )
    }
}
