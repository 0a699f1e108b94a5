//! `walrusctl why`: shows the cause that the cluster finds for its state, or for that of an object.

use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout};
use walrus_admin_api::{
    escape,
    finding::{Finding, Object, ObjectKind, Severity},
    plan::TopicOrPartition,
    printable,
    why::Why,
};
use walrus_admin_client::Client;
use walrus_types::NodeId;

use super::{keys, observed, timeline};
use crate::{
    cli::{self, Bootstrap},
    failure::{Exit, Failure},
    out::Console,
    progress::Progress,
};

/// A sample of keys must not make the answer take more than a second.
const SAMPLE_MAX: Duration = Duration::from_millis(600);
const TROUBLE_WAIT_MAX: Duration = Duration::from_secs(2);
/// During a watch the question is repeated, so that the observer keeps preferring its group.
const ASK_AGAIN_SECONDS: u64 = 5;

pub(super) async fn run(
    question: cli::Why,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    if client.observer().is_some() && (question.since.is_some() || question.at.is_some()) {
        let why = "Kafka keeps no history of its state";
        return Err(Failure::new(Exit::Usage, "--since and --at need a Walrus cluster", why)
            .next("leave them out; --watch-for DURATION watches from now on"));
    }
    let node = question.name.as_ref().or(question.first.as_ref());
    let node = node.and_then(|name| name.parse::<NodeId>().ok());
    let is_about_all = question.first.is_none();
    let mut path = match (question.first, question.name) {
        (None, _) => "/v1/why".to_owned(),
        (Some(name), None) => format!("/v1/why?name={}", escape(&name)),
        (Some(kind), Some(name)) => timeline::kind_of(&kind, "why")?.named(name).path(),
    };
    for (parameter, time) in [("since_ms", question.since), ("at_ms", question.at)] {
        if let Some(time) = time {
            let separator = if path.contains('?') { '&' } else { '?' };
            path += &format!("{separator}{parameter}={time}");
        }
    }
    if is_about_all {
        observed::until_groups_are_measured(client, console).await?;
    }
    let mut why: Why = client.get(&path).await?;
    // The metadata says all that can be known about a broker.
    let is_about_node = node.is_some_and(|node| is_about(&why.cause, node));
    if client.observer().is_some() && !is_about_node {
        why = watched(why, &path, question.watch_for, client, console).await?;
    }
    if let Some(TopicOrPartition { topic, partition: Some(partition) }) = &why.skewed {
        let bootstrap = Bootstrap { addresses: Vec::new() };
        let sample = keys::sample(client, &bootstrap, topic, partition.0);
        why.evidence.push(match timeout(SAMPLE_MAX, sample).await {
            Ok(Ok(keys)) => keys.line(),
            Ok(Err(failure)) => format!("its keys were not read: {}", failure.message),
            Err(_elapsed) => {
                format!("for its hottest keys: walrusctl topic keys {topic}/{partition}")
            }
        });
    }
    console.show(&why, text)
}

fn is_about(cause: &Finding, node: NodeId) -> bool {
    let object = cause.object.as_ref().filter(|object| object.kind == ObjectKind::Node);
    object.map_or(&cause.subject, |object| &object.name) == &node.to_string()
}

/// The answer after the observer has watched the cluster. Only offsets that move or stand still
/// show what a group does. A critical cause ends the watch, because clients are affected now.
async fn watched(
    mut why: Why,
    path: &str,
    duration: Duration,
    client: &Client,
    console: &Console,
) -> Result<Why, Failure> {
    let start = Instant::now();
    let seconds = duration.as_secs() + u64::from(duration.subsec_nanos() > 0);
    let mut progress = None;
    for second in 1..=seconds {
        if why.cause.severity == Severity::Critical {
            break;
        }
        let new_line = || Progress::new(console, "watching the cluster, in seconds", seconds);
        progress.get_or_insert_with(new_line).at(second - 1, "");
        sleep_until(start + duration.min(Duration::from_secs(second))).await;
        if second == seconds || second.is_multiple_of(ASK_AGAIN_SECONDS) {
            why = client.get(path).await?;
        }
    }
    Ok(why)
}

/// Shows an object by its explanation.
pub(super) async fn show(
    object: &Object,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let why: Why = client.get(&object.path()).await?;
    console.show(&why, text)
}

/// The lines about the trouble of an object, for the commands that show it. They are empty if it
/// has none, and if the cluster does not say: a user who has only ACLs still gets the object.
pub(super) async fn trouble_lines(object: &Object, client: &Client, console: &Console) -> String {
    if console.is_json() {
        return String::new();
    }
    let asked = timeout(TROUBLE_WAIT_MAX, client.get::<Why>(&object.path())).await;
    match asked {
        Ok(Ok(why)) if why.cause.severity > Severity::Note => trouble_text(&why.cause),
        _ => String::new(),
    }
}

fn trouble_text(finding: &Finding) -> String {
    format!("\ntrouble: {}", finding_text(finding))
}

fn finding_text(finding: &Finding) -> String {
    let mut text = format!("{}\n", printable(&finding.message));
    for line in finding.labelled_lines() {
        text += &format!("  {line}\n");
    }
    text
}

pub(super) fn text(why: &Why) -> String {
    let mut text = finding_text(&why.cause);
    // Without a heading, the evidence would seem to continue the labelled lines.
    if !why.evidence.is_empty() && !why.cause.labelled_lines().is_empty() {
        text += "evidence:\n";
    }
    for line in &why.evidence {
        text += &format!("  {}\n", printable(line));
    }
    for (heading, lines) in [("ruled out", &why.ruled_out), ("not checked", &why.not_checked)] {
        if !lines.is_empty() {
            text += &format!("{heading}:\n");
        }
        for line in lines {
            text += &format!("  {}\n", printable(line));
        }
    }
    if !why.timeline.is_empty() {
        text += "timeline:\n";
        text += &timeline::lines_text(&why.timeline, "  ");
    }
    text
}
