//! `walrusctl cluster restart`: one node after the other, each behind the gate of `impact`.

use std::{io, process::Command};

use serde::Serialize;
use tokio::time::sleep;
use walrus_admin_api::{
    Endpoint, Kind, cluster::ClusterStatus, health::Verdict, in_shell, node::Node,
};
use walrus_admin_client::Client;
use walrus_types::NodeId;

use super::impact::{self, ASK_EVERY, progress, reasons};
use crate::{
    cli::Restart,
    consent::confirm,
    failure::{Exit, Failure},
    follow::{Deadline, POLL_EVERY, follow},
    out::{Console, list},
};

#[derive(Debug, Serialize)]
struct Restarted {
    /// In their order.
    nodes: Vec<NodeId>,
    /// False for a plan.
    done: bool,
}

impl Kind for Restarted {
    const KIND: &'static str = "ClusterRestart";
}

pub(super) async fn run(how: Restart, client: &Client, console: &Console) -> Result<(), Failure> {
    if !how.exec.contains("{node}") && !how.exec.contains("{host}") {
        return Err(Failure::new(
            Exit::Usage,
            "nothing was restarted",
            "the command names no node",
        )
        .next("put {node} or {host} into it"));
    }
    let rolling = Rolling { client: client.with_registered().await, console, how };
    let mut left = rolling.plan().await?;
    if rolling.how.consent.dry_run {
        return console.show(&Restarted { nodes: left, done: false }, |it| {
            format!("would restart {}\n", list(&it.nodes))
        });
    }
    confirm(console, rolling.how.consent.yes, "Restart these nodes?")?;
    let mut nodes = Vec::new();
    while !left.is_empty() {
        let rest = format!(
            "see walrusctl cluster health; to go on, repeat the command with the nodes that are left: {}",
            list(&left)
        );
        console.goes_on(&rest);
        let node = rolling.next(&left).await.map_err(|why| why.next(rest))?;
        left.retain(|other| *other != node);
        nodes.push(node);
    }
    console.show(&Restarted { nodes, done: true }, |it| format!("restarted {}\n", list(&it.nodes)))
}

struct Rolling<'c> {
    client: Client,
    console: &'c Console,
    how: Restart,
}

fn refused(why: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Refused, "it is not safe to restart", why)
}

fn check_all_run(status: &ClusterStatus) -> Result<(), Failure> {
    let down = status.members().find(|node| !node.state.serves());
    down.map_or(Ok(()), |it| {
        Err(refused(format!("{} is down", it.node)).next("start it, or remove it"))
    })
}

impl Rolling<'_> {
    /// Refuses at once what would stop the restart half way.
    async fn plan(&self) -> Result<Vec<NodeId>, Failure> {
        let status: ClusterStatus = self.client.get("/v1/cluster").await?;
        check_all_run(&status)?;
        let named = &self.how.nodes;
        if let Some(unknown) = named.iter().find(|id| status.members().all(|it| it.node != **id)) {
            return Err(
                Failure::new(Exit::NotFound, "no such node", unknown).next("walrusctl node list")
            );
        }
        let mut nodes: Vec<&Node> =
            status.members().filter(|it| named.is_empty() || named.contains(&it.node)).collect();
        nodes.sort_by_key(|it| Some(it.node) == status.group.leader);
        for node in &nodes {
            let impact =
                impact::ask(&self.client, &[node.node], self.how.accept_unreplicated).await?;
            if !impact.stops.is_empty() {
                return Err(refused(format!("without {}, {}", node.node, reasons(&impact))).next("add nodes or replicas; --accept-unreplicated lets topics with one replica stop"));
            }
            self.console.note(format_args!("  {}: {}", node.node, self.command(node)?));
        }
        Ok(nodes.iter().map(|it| it.node).collect())
    }

    fn command(&self, node: &Node) -> Result<String, Failure> {
        let command = self.how.exec.replace("{node}", &node.node.0.to_string());
        // Quotes would not help: the place may be within quotes.
        match node.addresses.peer.parse::<Endpoint>() {
            Ok(at) if in_shell(at.host()) == at.host() && !at.host().starts_with('-') => {
                Ok(command.replace("{host}", at.host()))
            }
            _ if !command.contains("{host}") => Ok(command),
            _ => Err(refused(format!("{:?} has no plain host name", node.addresses.peer))),
        }
    }

    /// Restarts one of these nodes.
    async fn next(&self, left: &[NodeId]) -> Result<NodeId, Failure> {
        let node = self.gate(left).await?;
        let id = node.node;
        let until = || Deadline::after(self.how.timeout);
        self.console.note(format_args!("{id}: restarting"));
        self.execute(&node).await?;
        self.console.note(format_args!("{id}: waiting until it serves again"));
        let is_back = |status: &ClusterStatus| {
            status
                .node(id)
                .filter(|it| it.incarnation > node.incarnation && it.state.serves())
                .map(drop)
        };
        follow(
            until(),
            || self.client.get("/v1/cluster"),
            is_back,
            |_| format!("{id} has not started again"),
        )
        .await?;
        follow(
            until(),
            || self.client.health(),
            |health| {
                let check = health.checks.iter().find(|check| check.node == id)?;
                let is_ready =
                    check.answer.as_ref().map_or_else(|| check.runs(), |it| it.state == "ready");
                (is_ready && health.verdict != Verdict::Failed).then_some(id)
            },
            |last| last.map(|health| health.summary.clone()).unwrap_or_default(),
        )
        .await
    }

    /// Waits until the next node may stop.
    async fn gate(&self, left: &[NodeId]) -> Result<Node, Failure> {
        let until = Deadline::after(self.how.timeout);
        let mut said = String::new();
        loop {
            let status: ClusterStatus = self.client.get("/v1/cluster").await?;
            check_all_run(&status)?;
            let next = status
                .members()
                .filter(|it| left.contains(&it.node))
                .min_by_key(|it| Some(it.node) == status.group.leader);
            let next = next.ok_or_else(|| refused("a node was removed meanwhile"))?;
            let why =
                match impact::ask(&self.client, &[next.node], self.how.accept_unreplicated).await {
                    Ok(impact) if impact.safe => return Ok(next.clone()),
                    Ok(impact) => format!("without {}, {}", next.node, reasons(&impact)),
                    Err(why) if why.is_passing() => why.to_string(),
                    Err(why) => return Err(why.into()),
                };
            if until.is_past() {
                return Err(refused(why));
            }
            progress(self.console, &mut said, why);
            sleep(ASK_EVERY).await;
        }
    }

    async fn execute(&self, node: &Node) -> Result<(), Failure> {
        let failed = |why: String| {
            Failure::new(Exit::Failed, format!("the command for {} failed", node.node), why)
        };
        let child =
            Command::new("sh").args(["-c", &self.command(node)?]).stdout(io::stderr()).spawn();
        let mut child = child.map_err(|why| failed(why.to_string()))?;
        let until = Deadline::after(self.how.timeout);
        loop {
            match child.try_wait().map_err(|why| failed(why.to_string()))? {
                Some(status) if status.success() => return Ok(()),
                Some(status) => return Err(failed(status.to_string())),
                // It may be in the middle of an upgrade, so it is not killed.
                None if until.is_past() => {
                    return Err(failed(format!(
                        "process {} still runs after {:?}",
                        child.id(),
                        until.timeout()
                    )));
                }
                None => sleep(POLL_EVERY).await,
            }
        }
    }
}
