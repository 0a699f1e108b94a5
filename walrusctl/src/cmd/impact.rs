//! `walrusctl impact` and `walrusctl node may-stop`.

use std::time::Duration;

use tokio::time::sleep;
use walrus_admin_api::{Code, cluster::ClusterStatus, finding::Severity, impact::NodeImpact};
use walrus_admin_client::{Client, ClientError};
use walrus_types::NodeId;

use crate::{
    cli::{Follow, Impact},
    failure::{Exit, Failure},
    follow::Deadline,
    out::{Console, list},
};

/// Each question makes a node read all chains.
pub(super) const ASK_EVERY: Duration = Duration::from_secs(1);

/// A node that is silent for longer serves nobody, so a stop hook ends.
const SILENCE_MAX: Duration = Duration::from_secs(60);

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
    match (client.get(&path).await, nodes) {
        (Err(why), [node]) if why.refusal().is_some_and(|it| it.code == Code::NotFound) => {
            by_health(client, *node, accepts_unreplicated).await?.ok_or(why)
        }
        (known, _) => known,
    }
}

/// For the upgrade from a version without the route. `None` if the node is unknown.
async fn by_health(
    client: &Client,
    node: NodeId,
    accepts_unreplicated: bool,
) -> Result<Option<NodeImpact>, ClientError> {
    let status: ClusterStatus = client.get("/v1/cluster").await?;
    let Some(known) = status.node(node) else { return Ok(None) };
    let findings = client.health().await?.findings.into_iter();
    let risks: Vec<String> =
        findings.filter(|it| it.severity > Severity::Note).map(|it| it.message).collect();
    let stops = [
        (status.group.voters <= status.group.quorum, "the metadata quorum has no voter to spare"),
        (
            known.holding.sole > 0 && !accepts_unreplicated,
            "the node has the only copy of some segments",
        ),
    ];
    let stops: Vec<String> =
        stops.iter().filter(|(is, _)| *is).map(|(_, why)| (*why).into()).collect();
    let notes = vec!["an older node has answered, so min.insync.replicas was not checked".into()];
    Ok(Some(NodeImpact {
        nodes: vec![node],
        safe: stops.is_empty() && risks.is_empty(),
        stops,
        risks,
        notes,
    }))
}

pub(super) fn reasons(impact: &NodeImpact) -> String {
    [&impact.stops[..], &impact.risks[..]].concat().join("; ")
}

/// Writes a note unless it is the last one again.
pub(super) fn progress(console: &Console, last: &mut String, now: String) {
    if *last != now {
        console.note(format_args!("waiting: {now}"));
        *last = now;
    }
}

pub(super) async fn run(what: Impact, client: &Client, console: &Console) -> Result<(), Failure> {
    let Impact { mut nodes, rack, accept_unreplicated, follow } = what;
    if let Some(rack) = rack {
        let status: ClusterStatus = client.get("/v1/cluster").await?;
        let named = nodes.len();
        nodes.extend(
            status.members().filter(|it| it.rack.as_ref() == Some(&rack)).map(|it| it.node),
        );
        if nodes.len() == named {
            return Err(
                Failure::new(Exit::NotFound, "no such rack", rack).next("walrusctl node list")
            );
        }
    }
    let until = Deadline::after(follow.timeout);
    let mut said = String::new();
    let impact = loop {
        let waits = follow.wait && !until.is_past();
        match ask(client, &nodes, accept_unreplicated).await {
            Ok(impact) if waits && !impact.safe => progress(console, &mut said, reasons(&impact)),
            Err(why) if waits && why.is_passing() => progress(console, &mut said, why.to_string()),
            known => break known?,
        }
        sleep(ASK_EVERY).await;
    };
    console.show(&impact, text)?;
    verdict(impact.safe, follow)
}

fn verdict(is_safe: bool, follow: Follow) -> Result<(), Failure> {
    let exit = if follow.wait { Exit::Running } else { Exit::Unhealthy };
    if is_safe { Ok(()) } else { Err(Failure::new(exit, "do not stop it", "it is still not safe")) }
}

fn text(impact: &NodeImpact) -> String {
    let mut text = format!(
        "{} to stop {} now\n",
        if impact.safe { "SAFE" } else { "NOT SAFE" },
        list(&impact.nodes)
    );
    for (kind, lines) in
        [("stops", &impact.stops), ("risk", &impact.risks), ("note", &impact.notes)]
    {
        text.extend(lines.iter().map(|line| format!("  {kind:5}  {line}\n")));
    }
    text
}

pub(super) async fn may_stop(
    follow: Follow,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    const NEEDED: &str = "the cluster needs this node now; walrusctl impact says why";
    let until = Deadline::after(follow.timeout);
    let mut said = String::new();
    let mut hangs = Deadline::after(SILENCE_MAX);
    let answer = loop {
        let waits = follow.wait && !until.is_past();
        match client.probe(&client.endpoints()[0], "/stopz").await {
            Ok(answer) if waits && answer.state != "may_stop" => {
                hangs = Deadline::after(SILENCE_MAX);
                progress(console, &mut said, NEEDED.into());
            }
            Err(why @ ClientError::NoAnswer { .. }) if waits && !hangs.is_past() => {
                progress(console, &mut said, why.to_string());
            }
            known => break known?,
        }
        sleep(ASK_EVERY).await;
    };
    let may = answer.state == "may_stop";
    console.show(&answer, |_| format!("{}\n", if may { "this node may stop" } else { NEEDED }))?;
    verdict(may, follow)
}
