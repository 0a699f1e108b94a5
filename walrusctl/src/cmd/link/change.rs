//! Changes of links and their topics: the plan, the question, and the wait for the end.

use std::time::Duration;

use tokio::time::sleep;
use walrus_admin_api::{
    link::{LinkAction, LinkPartition, LinkPlan, LinkRequest, LinkState},
    printable,
    topic::TopicList,
};
use walrus_admin_client::Client;

use super::find::{self, ROUTE, Selection};
use crate::{
    cli::{Consent, LinkTopics},
    consent::confirm,
    failure::{Exit, Failure},
    follow::Deadline,
    out::{Console, sections},
    progress::Countdown,
};

/// The time between two requests while a command waits.
const POLL_EVERY: Duration = Duration::from_millis(250);

/// Changes a link itself. The change is complete with the response.
pub(super) async fn of_link(
    client: &Client,
    console: &Console,
    link: String,
    action: LinkAction,
    consent: Consent,
) -> Result<(), Failure> {
    let mut request = LinkRequest { link, action, topics: Vec::new(), dry_run: true };
    let plan = client.send(ROUTE, &request).await?;
    if !agreed(console, &plan, consent)? {
        return Ok(());
    }
    request.dry_run = false;
    let result = client.send(ROUTE, &request).await?;
    done(console, &result)
}

/// Changes topics of a link, and waits until the change has reached all their partitions.
pub(super) async fn of_topics(
    client: &Client,
    console: &Console,
    which: LinkTopics,
    action: LinkAction,
) -> Result<(), Failure> {
    let unlinked = unlinked_topics(client, &which, &action).await?;
    let Selection { link, topics } = find::topics(client, &which, &unlinked).await?;
    let mut request = LinkRequest { link: link.link, action, topics, dry_run: true };
    let plan = client.send(ROUTE, &request).await?;
    if !agreed(console, &plan, which.consent)? {
        return Ok(());
    }
    request.dry_run = false;
    let mut wait = Wait::new(console, which.timeout);
    let result = wait.until_accepted(client, &request).await?;
    console.goes_on("the change; walrusctl link status shows it");
    wait.until_finished(client, &request).await?;
    done(console, &result)
}

/// Shows a plan. Returns whether it is to be carried out.
pub(super) fn agreed(
    console: &Console,
    plan: &LinkPlan,
    consent: Consent,
) -> Result<bool, Failure> {
    if consent.dry_run || plan.changes.is_empty() {
        console.show(plan, plan_text)?;
        return Ok(false);
    }
    console.note(plan_text(plan).trim_end());
    confirm(console, consent.yes, "Go on?")?;
    Ok(true)
}

/// Shows that a plan was carried out.
pub(super) fn done(console: &Console, plan: &LinkPlan) -> Result<(), Failure> {
    console.show(plan, |_| "done; next: walrusctl link status\n".to_owned())
}

fn plan_text(plan: &LinkPlan) -> String {
    sections(&[
        ("Changes", &plan.changes),
        ("Effects", &plan.effects),
        ("Waits for", &plan.waits_for),
    ])
}

/// The topics that `action` may be for, although no link has them yet.
async fn unlinked_topics(
    client: &Client,
    which: &LinkTopics,
    action: &LinkAction,
) -> Result<Vec<String>, Failure> {
    let mut names = match action {
        // Any topic of this cluster can become a mirror.
        LinkAction::Demote => {
            let list: TopicList = client.get("/v1/topics").await?;
            list.items.into_iter().map(|topic| topic.topic).collect()
        }
        // A mirror that was deleted is in no list, so only the command line has its name.
        LinkAction::Retry => which.topics.clone(),
        _ => Vec::new(),
    };
    let is_internal = |name: &str| name.starts_with("__");
    let is_pattern = |name: &str| name.contains('*');
    names.retain(|name| !is_internal(name) && !is_pattern(name));
    Ok(names)
}

/// The wait for a change of topics. Both of its phases share the timeout and the progress line.
struct Wait<'a> {
    deadline: Deadline,
    partitions: Countdown<'a>,
}

impl<'a> Wait<'a> {
    fn new(console: &'a Console, timeout: Duration) -> Self {
        let partitions = Countdown::new(console, "partitions");
        Self { deadline: Deadline::after(timeout), partitions }
    }

    /// Repeats `request` until the cluster carries it out. A promotion, for example, changes
    /// nothing while producers still write to the source.
    async fn until_accepted(
        &mut self,
        client: &Client,
        request: &LinkRequest,
    ) -> Result<LinkPlan, Failure> {
        loop {
            let plan: LinkPlan = client.send(ROUTE, request).await?;
            if plan.waits_for.is_empty() {
                return Ok(plan);
            }
            self.pause(&plan.waits_for, "nothing was changed").await?;
        }
    }

    /// Waits until the change has reached all partitions, and then clears the progress line.
    async fn until_finished(
        mut self,
        client: &Client,
        request: &LinkRequest,
    ) -> Result<(), Failure> {
        loop {
            let unfinished = unfinished(client, request).await?;
            if unfinished.is_empty() {
                return Ok(());
            }
            self.pause(&unfinished, "the change goes on").await?;
        }
    }

    /// Shows the first of `reasons`, which must not be empty, and sleeps until the next request.
    ///
    /// # Errors
    /// The timeout has passed. The message begins with `outcome`.
    async fn pause(&mut self, reasons: &[String], outcome: &str) -> Result<(), Failure> {
        let first = &reasons[0];
        self.partitions.at(reasons.len() as u64, &printable(first));
        sleep(POLL_EVERY).await;
        if self.deadline.is_past() {
            return Err(Failure::new(Exit::Running, outcome, first).next("walrusctl link status"));
        }
        Ok(())
    }
}

/// A line with the name and the state of each partition that the change has not reached.
///
/// # Errors
/// Such a partition has stopped, so that the change will not reach it without an operator.
async fn unfinished(client: &Client, request: &LinkRequest) -> Result<Vec<String>, Failure> {
    let link = find::link(client, &request.link).await?;
    let mut lines = Vec::new();
    for topic in link.topics.iter().filter(|topic| request.topics.contains(&topic.sum.topic)) {
        for partition in &topic.partitions {
            if has_reached(&request.action, partition) {
                continue;
            }
            let reason = partition.problem.clone().unwrap_or_else(|| partition.state.word());
            let line = format!("{}/{}: {reason}", topic.sum.topic, partition.partition);
            let has_stopped = matches!(partition.state, LinkState::Stopped | LinkState::Diverged);
            // A failover needs nothing from the source, so it also reaches a stopped partition.
            if has_stopped && request.action != LinkAction::Failover {
                let failure = Failure::new(Exit::Failed, "a partition has stopped", line);
                return Err(failure.next("walrusctl link status"));
            }
            lines.push(line);
        }
    }
    Ok(lines)
}

fn has_reached(action: &LinkAction, partition: &LinkPartition) -> bool {
    match action {
        LinkAction::Promote { .. } | LinkAction::Failover => !partition.is_mirror,
        LinkAction::Demote => partition.is_mirror,
        LinkAction::Reverse => partition.state == LinkState::Reversed,
        // The other actions are complete with the response.
        _ => true,
    }
}
