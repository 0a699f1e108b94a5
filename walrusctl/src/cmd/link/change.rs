//! Changes of links and their topics: the plan, the question, and the wait for the end.

use std::{collections::BTreeSet, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_admin_api::{
    link::{LinkAction, LinkPartition, LinkPlan, LinkRequest, LinkState, LinkStatus},
    printable,
    topic::TopicList,
};
use walrus_admin_client::Client;
use walrus_link::settings::{Patterns, Settings};

use super::status::{self, ROUTE};
use crate::{
    cli::{Consent, LinkTopics},
    consent::confirm,
    failure::{Exit, Failure},
    out::{Console, sections},
    progress::Progress,
};

const LOOK_EVERY: Duration = Duration::from_millis(250);

fn text(plan: &LinkPlan) -> String {
    sections(&[
        ("Changes", &plan.changes),
        ("Effects", &plan.effects),
        ("Waits for", &plan.waits_for),
    ])
}

/// Shows a plan. Returns whether it is to be carried out.
pub(super) fn agreed(
    console: &Console,
    plan: &LinkPlan,
    consent: Consent,
) -> Result<bool, Failure> {
    if consent.dry_run || plan.changes.is_empty() {
        return console.show(plan, text).map(|()| false);
    }
    console.note(text(plan).trim_end());
    confirm(console, consent.yes, "Go on?").map(|()| true)
}

pub(super) fn done(console: &Console, plan: &LinkPlan) -> Result<(), Failure> {
    console.show(plan, |_| "done; next: walrusctl link status\n".to_owned())
}

pub(super) async fn of_link(
    client: &Client,
    console: &Console,
    link: String,
    action: LinkAction,
    consent: Consent,
) -> Result<(), Failure> {
    let request = LinkRequest { link, action, topics: Vec::new(), dry_run: true };
    if !agreed(console, &client.send(ROUTE, &request).await?, consent)? {
        return Ok(());
    }
    done(console, &client.send(ROUTE, &LinkRequest { dry_run: false, ..request }).await?)
}

/// The link that has all the named topics, and their names. `others` count for a link that names them.
pub(super) async fn chosen(
    client: &Client,
    which: &LinkTopics,
    others: &[String],
) -> Result<(LinkStatus, Vec<String>), Failure> {
    let mut found = Vec::new();
    for link in status::list(client, which.link.as_deref()).await?.items {
        let named = Settings::of(&link.settings).topics;
        let has: BTreeSet<_> = link
            .topics
            .iter()
            .map(|it| &it.sum.topic)
            .chain(others.iter().filter(|it| named.matches(it)))
            .cloned()
            .collect();
        let is_whole = which.topics == [&*link.link] && !has.contains(&link.link);
        let wanted = Patterns(if is_whole { "*".to_owned() } else { which.topics.join(",") });
        let is_there = |given: &str| {
            given.starts_with('!') || has.iter().any(|it| Patterns(given.to_owned()).matches(it))
        };
        if wanted.0.split(',').all(is_there) {
            found.push((link, has.into_iter().filter(|it| wanted.matches(it)).collect()));
        }
    }
    match <[_; 1]>::try_from(found) {
        Ok([one]) => Ok(one),
        Err(none) if none.is_empty() => Err(Failure::new(
            Exit::NotFound,
            "no link has all these topics",
            which.topics.join(", "),
        )
        .next("walrusctl link status")),
        Err(_) => Err(Failure::new(
            Exit::Usage,
            "several links have such topics",
            which.topics.join(", "),
        )
        .next("add --link NAME")),
    }
}

pub(super) async fn of_topics(
    client: &Client,
    console: &Console,
    which: LinkTopics,
    action: LinkAction,
) -> Result<(), Failure> {
    let mut others = match action {
        LinkAction::Demote => client
            .get::<TopicList>("/v1/topics")
            .await?
            .items
            .into_iter()
            .map(|it| it.topic)
            .collect(),
        LinkAction::Retry => which.topics.clone(),
        _ => Vec::new(),
    };
    others.retain(|name| !name.starts_with("__") && !name.contains('*'));
    let (link, topics) = chosen(client, &which, &others).await?;
    let mut request = LinkRequest { link: link.link, action, topics, dry_run: true };
    if !agreed(console, &client.send(ROUTE, &request).await?, which.consent)? {
        return Ok(());
    }
    request.dry_run = false;
    let until = Instant::now() + which.timeout;
    let mut progress = None;
    let mut wait = async |what: &str, left: &[String]| {
        let count = left.len() as u64;
        let (line, all) =
            progress.get_or_insert_with(|| (Progress::new(console, "partitions", count), count));
        line.at(all.saturating_sub(count), &printable(&left[0]));
        sleep(LOOK_EVERY).await;
        if Instant::now() < until {
            Ok(())
        } else {
            Err(Failure::new(Exit::Running, what, &left[0]).next("walrusctl link status"))
        }
    };
    let plan = loop {
        match client.send::<LinkPlan>(ROUTE, &request).await? {
            plan if plan.waits_for.is_empty() => break plan,
            plan => wait("nothing was changed", &plan.waits_for).await?,
        }
    };
    console.goes_on("the change; walrusctl link status shows it");
    while let left = unfinished(client, &request).await?
        && !left.is_empty()
    {
        wait("the change goes on", &left).await?;
    }
    drop(progress);
    done(console, &plan)
}

/// The partitions that the change has not reached.
async fn unfinished(client: &Client, request: &LinkRequest) -> Result<Vec<String>, Failure> {
    let is_done = |it: &LinkPartition| match request.action {
        LinkAction::Promote { .. } | LinkAction::Failover => !it.is_mirror,
        LinkAction::Demote => it.is_mirror,
        LinkAction::Reverse => it.state == LinkState::Reversed,
        _ => true,
    };
    let mut left = Vec::new();
    for topic in status::one(client, &request.link)
        .await?
        .topics
        .iter()
        .filter(|it| request.topics.contains(&it.sum.topic))
    {
        for one in topic.partitions.iter().filter(|it| !is_done(it)) {
            let why = format!(
                "{}/{}: {}",
                topic.sum.topic,
                one.partition,
                one.problem.clone().unwrap_or_else(|| one.state.word())
            );
            if matches!(one.state, LinkState::Stopped | LinkState::Diverged)
                && request.action != LinkAction::Failover
            {
                return Err(Failure::new(Exit::Failed, "a partition has stopped", why)
                    .next("walrusctl link status"));
            }
            left.push(why);
        }
    }
    Ok(left)
}
