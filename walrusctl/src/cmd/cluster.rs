//! `walrusctl cluster`.

use std::time::Duration;

use walrus_admin_api::{
    ApiError, Code, Endpoint, LastResort,
    cluster::{
        BootstrapRequest, ClusterStatus, FormAnswer, Identity, JoinRequest, ProcessState,
        SelfStatus,
    },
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
    consent::{Proposal, show_unchanged},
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
        Cluster::Status if client.observer().is_some() => {
            super::brokers::status(client, console).await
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
    let patience = if wait.wait { wait.timeout } else { Duration::ZERO };
    let myself = when_started(client, console, peer.is_none(), patience).await?;
    if let Some(who) = &myself.identity {
        let is_unchanged = match &peer {
            None => true,
            Some(peer) if consent.dry_run => return Err(not_compared(who, peer).into()),
            // Only the node can find out whether `peer` is of its cluster. If not, it rejects this.
            Some(peer) => !request(client, Some(peer)).await?.told,
        };
        if is_unchanged {
            let answer = FormAnswer { told: false, cluster: Some(who.cluster.clone()) };
            let text =
                format!("nothing to do: {} is already in cluster {}\n", who.node, who.cluster);
            return show_unchanged(console, &answer, &text);
        }
    }
    // One that still looks for its cluster takes another address.
    let may_accept =
        myself.awaits_bootstrap || (peer.is_some() && myself.state == ProcessState::Starting);
    if !may_accept {
        return Err(not_waiting(&myself).into());
    }
    let mut preview = Preview::new(Danger::Moderate, format!("the node at {at} will {what}"));
    if peer.is_some() {
        preview = preview
            .effect(walrus_admin_api::cluster::OLD_SEGMENTS_FOLLOW)
            .unknown("whether that cluster responds, and accepts the node");
    }
    // The journal that takes a reason exists only when the node is in its cluster.
    let waits = wait.wait || consent.reason().is_some();
    let send = async || -> Result<(), Failure> {
        let until = Deadline::after(wait.timeout);
        let mut reasons = Reasons::new(console);
        let answer = loop {
            match request(client, peer.as_deref()).await {
                Err(why) if wait.wait && has_code(&why, Code::Starting) && !until.is_past() => {
                    reasons.pause(format!("waiting: {why}")).await;
                }
                answer => break answer?,
            }
        };
        console
            .goes_on(format!("the node at {at} has accepted the request to {what} and continues"));
        if !waits && answer.told {
            return console.show(&answer, |_| format!("accepted: the node will {what}\n"));
        }
        until_formed(client, console, at, answer, until).await
    };
    Proposal::new(consent, Journal::Automatic(client), preview).carry_out(console, send).await?;
    Ok(())
}

/// Sends a join with `peer`, and a bootstrap without, to the node at the first endpoint.
async fn request(client: &Client, peer: Option<&str>) -> Result<FormAnswer, ClientError> {
    let at = &client.endpoints()[0];
    match peer {
        Some(peer) => {
            client.send_at(at, "/v1/cluster/join", &JoinRequest { peer: peer.to_owned() }).await
        }
        None => client.send_at(at, "/v1/cluster/bootstrap", &BootstrapRequest {}).await,
    }
}

fn has_code(why: &ClientError, code: Code) -> bool {
    why.refusal().is_some_and(|refusal| refusal.code == code)
}

/// The status of the node at the first endpoint. People start a node and run the next command at
/// once, so the node gets time to open its admin port. If it is to found a cluster, it also gets
/// `patience` to begin to wait for that.
async fn when_started(
    client: &Client,
    console: &Console,
    is_founder: bool,
    patience: Duration,
) -> Result<SelfStatus, ClientError> {
    let at = &client.endpoints()[0];
    let until = Deadline::after(patience);
    let until_open = Deadline::after(patience.min(START_MAX));
    let is_early = |node: &SelfStatus| {
        node.state == ProcessState::Starting && node.identity.is_none() && !node.awaits_bootstrap
    };
    let mut reasons = Reasons::new(console);
    loop {
        let reason = match client.get_at::<SelfStatus>(at, "/v1/self").await {
            Ok(node) if is_founder && is_early(&node) && !until.is_past() => {
                not_waiting(&node).message
            }
            Err(why) if why.is_passing() && !until_open.is_past() => why.to_string(),
            status => return status,
        };
        reasons.pause(format!("waiting: {reason}")).await;
    }
}

/// What a node that does not wait for a cluster would respond. The request is not sent to find that
/// out, because the node may have begun to wait meanwhile, and nobody has confirmed the change.
fn not_waiting(node: &SelfStatus) -> ApiError {
    let reason = node.reason.as_ref().unwrap_or(&node.state);
    ApiError::new(Code::Starting, format!("the node does not wait for this command: {reason}"))
        .hint("only a node that was started with --await-bootstrap waits for it")
}

/// The result of a dry run for a node that has a cluster. A dry run never sends the request.
fn not_compared(who: &Identity, peer: &str) -> ApiError {
    let what = format!("{} already belongs to cluster {}", who.node, who.cluster);
    ApiError::new(Code::InCluster, what).hint(format!(
        "if {peer} is in that cluster, there is nothing to do; to join another cluster, start the \
         node with an empty data directory"
    ))
}

/// The progress lines of a command that waits.
struct Reasons<'a> {
    console: &'a Console,
    last: String,
}

impl<'a> Reasons<'a> {
    const fn new(console: &'a Console) -> Self {
        Self { console, last: String::new() }
    }

    /// Shows `reason` unless it is the same as the last one.
    fn show(&mut self, reason: String) {
        if reason != self.last {
            self.console.note(&reason);
            self.last = reason;
        }
    }

    /// Shows `reason`, and sleeps until the next request.
    async fn pause(&mut self, reason: String) {
        self.show(reason);
        tokio::time::sleep(POLL_EVERY).await;
    }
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
    let mut reasons = Reasons::new(console);
    let ended = |node: &SelfStatus| match (ProcessState::find(&node.state), &node.identity) {
        (Some(ProcessState::Ready), Some(who)) => Some(Ok(who.clone())),
        (Some(ProcessState::Failed), _) => Some(Err(not_formed(detail_of(node)))),
        // It has rejected the address, or it was restarted.
        _ if node.awaits_bootstrap => {
            let mut failure = not_formed(detail_of(node));
            failure.message += "; the node waits for another command";
            Some(Err(failure))
        }
        _ => {
            if usual.is_past()
                && let Some(reason) = &node.reason
            {
                reasons.show(reason.clone());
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

/// Why a node is not ready. One of an earlier version sends only the reason.
fn detail_of(node: &SelfStatus) -> &str {
    node.detail.as_ref().or(node.reason.as_ref()).unwrap_or(&node.state)
}

/// Splits the reason that a node reports into the cause and the next step.
fn not_formed(reason: &str) -> Failure {
    const WHAT: &str = "the node could not do this";
    let Some((why, advice)) = reason.split_once("\n  next: ") else {
        return Failure::new(Exit::Refused, WHAT, reason);
    };
    let mut failure = Failure::new(Exit::Refused, WHAT, why);
    let mut next = Vec::new();
    for line in advice.lines() {
        match LastResort::parse(line.trim_start()) {
            Some(last_resort) => failure.last_resorts.push(last_resort),
            None => next.push(line),
        }
    }
    failure.next(next.join("\n"))
}

async fn health(
    client: &Client,
    console: &Console,
    nodes: usize,
    wait: Follow,
) -> Result<(), Failure> {
    let until = Deadline::after(wait.timeout);
    let mut reasons = Reasons::new(console);
    let health = loop {
        let health = client.health_with_minimum(nodes).await;
        let may_wait = wait.wait && !until.is_past();
        match health {
            Ok(health) if may_wait && health.verdict != Verdict::Ok => {
                reasons.pause(health.summary).await;
            }
            // Another command may be about to give the node its cluster.
            Err(why) if may_wait && (why.is_passing() || has_code(&why, Code::NoCluster)) => {
                reasons.pause(why.to_string()).await;
            }
            health => break health?,
        }
    };
    console.show(&health, health_text)?;
    if client.observer().is_some() && !console.is_json() {
        console.note("to see what a move to Walrus takes: walrusctl link assess");
    }
    match health.verdict {
        Verdict::Ok => Ok(()),
        Verdict::Degraded | Verdict::Failed => {
            Err(Failure::new(Exit::Unhealthy, "the cluster", &health.summary))
        }
    }
}

fn health_text(health: &ClusterHealth) -> String {
    let lines = |findings: &[Finding]| {
        let mut text = String::new();
        let mut last_advice = Vec::new();
        for finding in findings {
            let Finding { severity, message, caused_by, .. } = finding;
            let indent = if caused_by.is_some() { "  " } else { "" };
            text += &format!("  {:8}  {indent}{}\n", severity.name(), printable(message));
            let advice = finding.labelled_lines();
            // Findings in a row often share their next step, which is then said once.
            let is_only_advice = finding.why.is_none() && finding.since.is_none();
            if advice.is_empty() || (is_only_advice && advice == last_advice) {
                continue;
            }
            for line in &advice {
                text += &format!("            {indent}{line}\n");
            }
            last_advice = advice;
        }
        text
    };
    let beside = if health.troubles.is_empty() { "" } else { "Beside the verdict:\n" };
    format!("{}\n{}{beside}{}", health.summary, lines(&health.findings), lines(&health.troubles))
}

fn status_text(status: &ClusterStatus) -> String {
    let ClusterStatus { cluster, group, segments, .. } = status;
    let leader = group.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string());
    let name = match &status.name {
        Some(name) => format!("name        {}\n", printable(name)),
        None => String::new(),
    };
    let mut text = format!(
        "{name}\
         cluster     {cluster}\n\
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
    text + "\n" + &node::table_of(status.members()).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_node_says_when_it_gives_up_is_told_with_its_next_step() {
        for (reason, why, next) in [
            ("n2 may not\n  next: remove it", "n2 may not", Some("remove it")),
            ("no\n  next: wait\n  last resort (loses all): go", "no", Some("wait")),
            ("the disk is gone", "the disk is gone", None),
            ("the node failed", "the node failed", None),
        ] {
            let failure = not_formed(reason);
            assert_eq!(failure.exit, Exit::Refused);
            assert!(failure.message.ends_with(&format!(": {why}")), "{failure}");
            assert_eq!(failure.next_text(), next);
        }
    }
}
