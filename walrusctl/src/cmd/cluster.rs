//! `walrusctl cluster`.

use std::time::Duration;

use walrus_admin_api::{
    ApiError, Code, Endpoint,
    cluster::{BootstrapRequest, ClusterStatus, FormAnswer, JoinRequest, ProcessState, SelfStatus},
    finding::{Finding, count},
    health::{ClusterHealth, Verdict},
    plan::Danger,
    preview::Preview,
    printable,
};
use walrus_admin_client::{Client, ClientError};

use super::{features, node};
use crate::{
    cli::{Cluster, Consent, Follow, Found, Join, Upgrade},
    consent::{Prompt, Proposal, show_unchanged},
    failure::{Exit, Failure},
    follow::{Deadline, POLL_EVERY, follow},
    journal::Journal,
    out::Console,
};

/// With `--wait`, the time that a node gets to open its admin port.
const START_MAX: Duration = Duration::from_secs(10);
/// When a bootstrap or a join takes longer than this, the command shows what the node waits for.
const FORMING_USUAL: Duration = Duration::from_secs(3);

/// Runs a verb of `walrusctl cluster`.
///
/// # Errors
/// The request failed, or the cluster is not healthy.
pub(super) async fn run(verb: Cluster, client: &Client, console: &Console) -> Result<(), Failure> {
    match verb {
        Cluster::Restart(how) => super::restart::run(how, client, console).await,
        Cluster::Resize(how) => Box::pin(super::resize::run(how, client, console)).await,
        Cluster::Bootstrap(Found { consent, follow }) => {
            let what = "start a new cluster";
            form(client, console, what, None, &consent, follow).await
        }
        Cluster::Remove(what) => node::run(crate::cli::Node::Remove(what), client, console).await,
        Cluster::Join(Join { peer, consent, follow }) => {
            let what = format!("join the cluster of the node at {peer}");
            let peer = peer.to_string();
            form(client, console, &what, Some(peer), &consent, follow).await
        }
        Cluster::Status => {
            let status: ClusterStatus = client.get("/v1/cluster").await?;
            console.show(&status, status_text)
        }
        Cluster::Restore(what) => super::bucket::restore(what, client, console).await,
        Cluster::Features => features::show(client, console).await,
        Cluster::Upgrade { verb: Upgrade::Finish { consent, without } } => {
            features::finish(client, console, &consent, without).await
        }
        Cluster::Health(crate::cli::Health { nodes, follow }) => {
            health(client, console, nodes, follow).await
        }
    }
}

/// Makes the node at the first endpoint start a new cluster, or join the one of `peer`.
async fn form(
    client: &Client,
    console: &Console,
    what: &str,
    peer: Option<String>,
    consent: &Consent,
    wait: Follow,
) -> Result<(), Failure> {
    let at = &client.endpoints()[0];
    let patience = if wait.wait { START_MAX.min(wait.timeout) } else { Duration::ZERO };
    let myself = when_started(client, at, peer.is_none(), Deadline::after(patience)).await?;
    if let (Some(who), None) = (&myself.identity, &peer) {
        let answer = FormAnswer { told: false, cluster: Some(who.cluster.clone()) };
        let text = format!("nothing to do: {} is already in cluster {}\n", who.node, who.cluster);
        return show_unchanged(console, &answer, &text);
    }
    // One that still looks for its cluster takes another address.
    let may_accept =
        myself.awaits_bootstrap || (peer.is_some() && myself.state == ProcessState::Starting);
    if consent.dry_run && !may_accept {
        return Err(not_waiting(&myself).into());
    }
    let mut preview = Preview::new(Danger::Moderate, format!("the node at {at} will {what}"));
    if peer.is_some() {
        preview = preview.unknown("whether that cluster responds, and accepts the node");
    }
    // A node that does not wait for this returns an error with the reason.
    let prompt = if may_accept { Prompt::default() } else { Prompt::PlanOnly };
    // The journal that takes a reason exists only when the node is in its cluster.
    let waits = wait.wait || consent.reason().is_some();
    let send = async || -> Result<(), Failure> {
        let answer: FormAnswer = match peer.clone() {
            Some(peer) => client.send_at(at, "/v1/cluster/join", &JoinRequest { peer }).await?,
            None => client.send_at(at, "/v1/cluster/bootstrap", &BootstrapRequest {}).await?,
        };
        console
            .goes_on(format!("the node at {at} has accepted the request to {what} and continues"));
        if !waits {
            return console.show(&answer, |_| format!("accepted: the node will {what}\n"));
        }
        until_formed(client, console, at, answer, Deadline::after(wait.timeout)).await
    };
    let proposal = Proposal::new(consent, Journal::Automatic(client), preview).prompt(prompt);
    proposal.carry_out(console, send).await?;
    Ok(())
}

/// The status of the node at `at`. People start a node and run the next command at once, so the node
/// has `until` to open its admin port and, if it is to found a cluster, to begin to wait for that.
async fn when_started(
    client: &Client,
    at: &Endpoint,
    is_founder: bool,
    until: Deadline,
) -> Result<SelfStatus, ClientError> {
    loop {
        let status: Result<SelfStatus, ClientError> = client.get_at(at, "/v1/self").await;
        let is_early = match &status {
            Ok(node) => is_founder && node.identity.is_none() && !node.awaits_bootstrap,
            Err(why) => why.is_passing(),
        };
        if !is_early || until.is_past() {
            return status;
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

/// What a node that does not wait for a cluster would respond. A dry run must not send the request
/// to find that out, because the node may have begun to wait meanwhile.
fn not_waiting(node: &SelfStatus) -> ApiError {
    if let Some(who) = &node.identity {
        let what = format!("{} already belongs to cluster {}", who.node, who.cluster);
        return ApiError::new(Code::InCluster, what)
            .hint("to join another cluster, start it with an empty data directory");
    }
    ApiError::new(Code::Starting, "the node does not wait for this command")
        .hint("only a node that was started with --await-bootstrap waits for it")
}

/// Waits until the node that has given `answer` serves clients.
async fn until_formed(
    client: &Client,
    console: &Console,
    at: &Endpoint,
    answer: FormAnswer,
    until: Deadline,
) -> Result<(), Failure> {
    let usual = Deadline::after(FORMING_USUAL);
    let mut shown_reason = None;
    let ended = |node: &SelfStatus| match (ProcessState::find(&node.state), &node.identity) {
        (Some(ProcessState::Ready), Some(who)) => Some(Ok(who.clone())),
        (Some(ProcessState::Failed), _) => {
            Some(Err(not_formed(node.reason.as_deref().unwrap_or("the node failed"))))
        }
        _ => {
            if usual.is_past()
                && let Some(reason) = &node.reason
                && shown_reason.as_ref() != Some(reason)
            {
                console.note(reason);
                shown_reason = Some(reason.clone());
            }
            None
        }
    };
    let left = |told: Option<&SelfStatus>| {
        let why = told.and_then(|told| told.reason.clone());
        why.unwrap_or_else(|| "the node does not serve clients yet".into())
    };
    let ask = || client.get_at(at, "/v1/self");
    let next = "the node keeps trying; if the address is not a peer port (--raft-port), repeat \
                the command with the correct address";
    let who = follow(until, ask, ended, left).await.map_err(|why| why.next(next))??;
    let answer = FormAnswer { cluster: Some(who.cluster.clone()), ..answer };
    console.show(&answer, |_| {
        format!("{} is in cluster {} and serves clients\n", who.node, who.cluster)
    })
}

/// Splits the reason that a failed node reports into the cause and the next step.
fn not_formed(reason: &str) -> Failure {
    let reason = reason.strip_prefix("failed: ").unwrap_or(reason);
    let (why, next) = match reason.split_once("\n  next: ") {
        Some((why, next)) => (why, Some(next)),
        None => (reason, None),
    };
    let failure = Failure::new(Exit::Refused, "the node could not do this", why);
    next.into_iter().fold(failure, Failure::next)
}

async fn health(
    client: &Client,
    console: &Console,
    nodes: usize,
    wait: Follow,
) -> Result<(), Failure> {
    let until = Deadline::after(wait.timeout);
    let mut said = String::new();
    loop {
        let health = client.health().await;
        let is_over = !wait.wait || until.is_past();
        match health {
            Ok(health) if health.verdict == Verdict::Ok && health.checks.len() < nodes => {
                let why = format!("{} of {nodes} nodes have joined it", health.checks.len());
                if is_over {
                    return Err(Failure::new(Exit::Unhealthy, "the cluster", why)
                        .next("check --peers and the logs of the others"));
                }
                if why != said {
                    console.note(&why);
                    said = why;
                }
            }
            Ok(health) if health.verdict == Verdict::Ok || is_over => {
                console.show(&health, health_text)?;
                return match health.verdict {
                    Verdict::Ok => Ok(()),
                    Verdict::Degraded | Verdict::Failed => {
                        Err(Failure::new(Exit::Unhealthy, "the cluster", &health.summary))
                    }
                };
            }
            Ok(health) if health.summary != said => {
                console.note(&health.summary);
                said = health.summary;
            }
            Ok(_) => {}
            Err(why) if is_over || !why.is_passing() => return Err(why.into()),
            Err(why) => {
                let why = why.to_string();
                if why != said {
                    console.note(&why);
                    said = why;
                }
            }
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

fn health_text(health: &ClusterHealth) -> String {
    let lines = |findings: &[Finding]| {
        let mut text = String::new();
        let mut last_step = None;
        for Finding { severity, message, next, caused_by, .. } in findings {
            let indent = if caused_by.is_some() { "  " } else { "" };
            text += &format!("  {:8}  {indent}{}\n", severity.name(), printable(message));
            if let Some(next) = next.as_ref().filter(|next| last_step.replace(*next) != Some(*next))
            {
                text += &format!("            {indent}next: {}\n", printable(next));
            }
        }
        text
    };
    let beside = if health.troubles.is_empty() { "" } else { "Beside the verdict:\n" };
    format!("{}\n{}{beside}{}", health.summary, lines(&health.findings), lines(&health.troubles))
}

fn status_text(status: &ClusterStatus) -> String {
    let ClusterStatus { cluster, group, segments, .. } = status;
    let leader = group.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string());
    let mut text = format!(
        "cluster     {cluster}\n\
         controller  {leader}, term {}, quorum {} of {}\n\
         metadata    version {}, reported by {}\n\
         topics      {} with {}\n\
         segments    {}, {} of them open\n",
        group.term,
        group.quorum,
        count(group.voters, "voter"),
        status.metadata_version,
        status.answered_by,
        status.topics,
        count(status.partitions, "partition"),
        segments.total,
        segments.open,
    );
    let copies = [
        (segments.leaderless, "without a leader"),
        (segments.unreachable, "without a replica on a running node"),
        (segments.below_min_insync, "with fewer replicas than min.insync.replicas"),
        (segments.repairable, "under-replicated, being copied"),
        (
            segments.below_target - segments.repairable.min(segments.below_target),
            "under-replicated, because too few nodes are active",
        ),
        (segments.losses, "sealed with possible loss of records"),
    ];
    for (number, what) in copies.into_iter().filter(|(number, _)| *number > 0) {
        text += &format!("            {number} {what}\n");
    }
    text + "\n" + &node::table_of(status.members())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_node_says_when_it_gives_up_is_told_with_its_next_step() {
        for (reason, why, next) in [
            ("failed: n2 may not\n  next: remove it", "n2 may not", Some("remove it")),
            ("failed: the disk is gone", "the disk is gone", None),
            ("the node failed", "the node failed", None),
        ] {
            let failure = not_formed(reason);
            assert_eq!(failure.exit, Exit::Refused);
            assert!(failure.message.ends_with(&format!(": {why}")), "{failure}");
            assert_eq!(failure.next.as_deref(), next);
        }
    }
}
