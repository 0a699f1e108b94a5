//! `walrusctl impact` and `walrusctl node may-stop`: whether it is safe to stop some nodes now.

use std::time::Duration;

use tokio::time::sleep;
use walrus_admin_api::{
    Code,
    cluster::{ClusterStatus, Readiness},
    finding::Severity,
    impact::NodeImpact,
};
use walrus_admin_client::{Client, ClientError};
use walrus_types::NodeId;

use crate::{
    cli::{Follow, Impact},
    failure::{Exit, Failure},
    follow::Deadline,
    out::{Console, list},
};

/// The time between two requests. It is long, because each one makes a node read all chains.
const POLL_EVERY: Duration = Duration::from_secs(1);

/// How long `may-stop` waits for a node that does not respond. Such a node serves nobody, so a stop
/// hook gains nothing by waiting longer.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// Why a node may not stop. Its probe needs no login, and so it gives no details.
const NEEDED: &str =
    "the cluster needs this node now; its log and walrusctl cluster health say why";

/// Shows what would stop, or be at risk, without some nodes.
///
/// # Errors
/// It is not safe to stop them.
pub(super) async fn run(args: Impact, client: &Client, console: &Console) -> Result<(), Failure> {
    let Impact { mut nodes, rack, accept_unreplicated, follow } = args;
    if let Some(rack) = rack {
        nodes.extend(nodes_of_rack(client, &rack).await?);
    }
    let deadline = Deadline::after(follow.timeout);
    let mut pauses = Pauses::new(console);
    let impact = loop {
        let may_wait = follow.wait && !deadline.is_past();
        match ask(client, &nodes, accept_unreplicated).await {
            Ok(impact) if may_wait && !impact.safe => pauses.pause(impact.reasons()).await,
            Err(why) if may_wait && why.is_passing() => pauses.pause(why.to_string()).await,
            result => break result?,
        }
    };
    console.show(&impact, text)?;
    if impact.safe { Ok(()) } else { Err(not_safe(follow)) }
}

/// Asks the node of the first endpoint whether it may stop. A yes takes the stop lock.
///
/// # Errors
/// It may not.
pub(super) async fn may_stop(
    follow: Follow,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let allows_stop = |readiness: &Readiness| readiness.state == "may_stop";
    let deadline = Deadline::after(follow.timeout);
    let mut silence = Deadline::after(SILENCE_MAX);
    let mut pauses = Pauses::new(console);
    let readiness = loop {
        let may_wait = follow.wait && !deadline.is_past();
        match client.probe(&client.endpoints()[0], "/stopz").await {
            Ok(readiness) if may_wait && !allows_stop(&readiness) => {
                silence = Deadline::after(SILENCE_MAX);
                pauses.pause(NEEDED.to_owned()).await;
            }
            Err(why @ ClientError::NoAnswer { .. }) if may_wait && !silence.is_past() => {
                pauses.pause(why.to_string()).await;
            }
            result => break result?,
        }
    };
    if allows_stop(&readiness) {
        return console.show(&readiness, |_| "this node may stop\n".to_owned());
    }
    console.show(&readiness, |_| format!("{NEEDED}\n"))?;
    Err(not_safe(follow))
}

/// Asks the cluster what would happen without `nodes`.
pub(super) async fn ask(
    client: &Client,
    nodes: &[NodeId],
    accepts_unreplicated: bool,
) -> Result<NodeImpact, ClientError> {
    let path = format!(
        "/v1/impact?nodes={}&accept_unreplicated={}",
        list(nodes),
        u8::from(accepts_unreplicated)
    );
    let why = match client.get(&path).await {
        Ok(impact) => return Ok(impact),
        Err(why) => why,
    };
    // Either the node is unknown, or the cluster runs a version that lacks the route.
    let is_not_found = why.refusal().is_some_and(|refusal| refusal.code == Code::NotFound);
    if is_not_found
        && client.observer().is_none()
        && let [node] = nodes
        && let Some(impact) = estimate_from_health(client, *node, accepts_unreplicated).await?
    {
        return Ok(impact);
    }
    Err(why)
}

/// Replaces the route `/v1/impact`, so that a rolling restart can upgrade a cluster that lacks it.
/// `None` if the node is unknown.
async fn estimate_from_health(
    client: &Client,
    node: NodeId,
    accepts_unreplicated: bool,
) -> Result<Option<NodeImpact>, ClientError> {
    let status: ClusterStatus = client.get("/v1/cluster").await?;
    let Some(member) = status.node(node) else { return Ok(None) };
    let mut risks = Vec::new();
    for finding in client.health().await?.findings {
        if finding.severity > Severity::Note {
            risks.push(finding.one_line());
        }
    }
    let mut stops = Vec::new();
    if status.group.voters <= status.group.quorum {
        stops.push("the metadata quorum has no voter to spare".to_owned());
    }
    if member.holding.sole > 0 && !accepts_unreplicated {
        stops.push("the node has the only copy of some segments".to_owned());
    }
    let safe = stops.is_empty() && risks.is_empty();
    let notes = vec!["an older node responded, so min.insync.replicas was not checked".into()];
    Ok(Some(NodeImpact { nodes: vec![node], safe, stops, risks, notes, locked: Vec::new() }))
}

/// The pauses between the requests of a command that waits until nodes may stop.
pub(super) struct Pauses<'a> {
    console: &'a Console,
    last_reason: String,
}

impl<'a> Pauses<'a> {
    pub(super) const fn new(console: &'a Console) -> Self {
        Self { console, last_reason: String::new() }
    }

    /// Shows `reason` unless the last pause had the same one, and sleeps until the next request.
    pub(super) async fn pause(&mut self, reason: String) {
        if reason != self.last_reason {
            self.console.note(format_args!("waiting: {reason}"));
            self.last_reason = reason;
        }
        sleep(POLL_EVERY).await;
    }
}

async fn nodes_of_rack(client: &Client, rack: &str) -> Result<Vec<NodeId>, Failure> {
    let nodes: Vec<NodeId> = if client.observer().is_some() {
        let brokers = super::brokers::of(client).await?.items.into_iter();
        let members = brokers.filter(|broker| broker.rack.as_deref() == Some(rack));
        members.map(|broker| broker.node).collect()
    } else {
        let status: ClusterStatus = client.get("/v1/cluster").await?;
        let members = status.members().filter(|member| member.rack.as_deref() == Some(rack));
        members.map(|member| member.node).collect()
    };
    if nodes.is_empty() {
        return Err(Failure::new(Exit::NotFound, "no such rack", rack).next("walrusctl node list"));
    }
    Ok(nodes)
}

/// With `--wait`, the exit status is that of every timeout.
fn not_safe(follow: Follow) -> Failure {
    let exit = if follow.wait { Exit::Running } else { Exit::Unhealthy };
    Failure::new(exit, "do not stop it", "it is still not safe")
}

fn text(impact: &NodeImpact) -> String {
    let verdict = if impact.safe { "SAFE" } else { "NOT SAFE" };
    let mut text = format!("{verdict} to stop {} now\n", list(&impact.nodes));
    let kinds = [("stops", &impact.stops), ("risk", &impact.risks), ("note", &impact.notes)];
    for (kind, lines) in kinds {
        for line in lines {
            text += &format!("  {kind:5}  {line}\n");
        }
    }
    text
}
