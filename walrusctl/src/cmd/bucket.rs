//! `walrusctl bucket`, and the commands that get records back from the bucket.

use std::{collections::BTreeSet, fmt::Write as _, time::Duration};

use walrus_admin_api::{
    bucket::{
        Amount, BucketStatus, BucketTask, NodeBucket, RestorePlan, RestoredTopic, TaskRequest,
    },
    health::count,
    printable,
};
use walrus_admin_client::Client;
use walrus_types::{PartitionIndex, time::Utc};

use super::drill;
use crate::{
    cli::{Bucket, Consent, FromBucket, Place, Restore},
    consent::confirm,
    failure::Failure,
    out::{Console, Flush, age, bytes, table},
    progress::Progress,
};

const ASK_EVERY: Duration = Duration::from_millis(50);
/// A shorter task shows no progress.
const QUIET_ASKS: u32 = 20;
/// Topics in the sentence about a loss of all nodes.
const NAMED_MAX: usize = 5;

pub(super) async fn run(verb: Bucket, client: &Client, console: &Console) -> Result<(), Failure> {
    let (request, done) = match verb {
        Bucket::Status => return console.show(&client.get("/v1/bucket").await?, status_text),
        Bucket::Add { url, consent } if consent.dry_run => {
            (TaskRequest::Check { url: Some(url) }, "The bucket can be added.")
        }
        Bucket::Add { url, consent } => {
            // A script that names the bucket has no reason to be asked.
            let is_agreed = consent.yes || !console.can_ask();
            confirm(console, is_agreed, "Upload all topics to this bucket from now on?")?;
            (
                TaskRequest::Add { url },
                "The bucket is added. To follow the uploads: walrusctl bucket status",
            )
        }
        Bucket::Check { url } => (TaskRequest::Check { url }, "The bucket can be used."),
        Bucket::Verify { all } => (TaskRequest::Verify { all }, "A restore would get this back."),
        Bucket::Drill { url, cluster } => {
            return drill::run((url, cluster), client.answer_max(), console).await;
        }
        Bucket::Replace { url, discard, consent } => {
            return replace(client, console, Some(url), discard, consent).await;
        }
        Bucket::Remove { discard, consent } => {
            return replace(client, console, None, discard, consent).await;
        }
        Bucket::Skip { partition, consent } => {
            return skip(client, console, &partition, consent).await;
        }
        Bucket::Purge { topic, yes } => {
            confirm(
                console,
                yes,
                format_args!("Delete the deleted topic {topic} from the bucket?"),
            )?;
            return purge(client, console, topic).await;
        }
    };
    let task = carry_out(client, console, &request).await?;
    console.show(&task, |task| task_text(task, done))
}

async fn replace(
    client: &Client,
    console: &Console,
    url: Option<String>,
    discard: bool,
    consent: Consent,
) -> Result<(), Failure> {
    let (question, done) = match url {
        Some(_) => (
            "Replace the bucket?",
            "The bucket is replaced. Keep the old one until nothing waits in walrusctl bucket status.",
        ),
        None => ("Remove the bucket?", "The cluster has no bucket any more."),
    };
    let how = FromBucket { at: None, plan: consent.dry_run, yes: consent.yes };
    let request = |only_plan| TaskRequest::Replace { url: url.clone(), discard, only_plan };
    planned(client, console, how, request, question, done).await
}

async fn skip(
    client: &Client,
    console: &Console,
    place: &Place,
    consent: Consent,
) -> Result<(), Failure> {
    let (topic, partition) = super::segment::one(place, "bucket skip")?;
    let request =
        |to| TaskRequest::Skip { topic: topic.into(), partition: PartitionIndex(partition), to };
    let plan = carry_out(client, console, &request(None)).await?;
    if consent.dry_run {
        return console.show(&plan, |task| task_text(task, "Nothing was changed."));
    }
    console.note(task_text(&plan, "").trim_end());
    confirm(console, consent.yes, "Delete these records?")?;
    let task = carry_out(client, console, &request(plan.skip_to)).await?;
    console.show(&task, |task| task_text(task, "The records are deleted."))
}

pub(super) async fn purge(
    client: &Client,
    console: &Console,
    topic: String,
) -> Result<(), Failure> {
    let task = carry_out(client, console, &TaskRequest::Purge { topic }).await?;
    console.show(&task, |task| task_text(task, ""))
}

pub(super) async fn restore(
    what: Restore,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let Restore { url, cluster, verify, take_over, read_only, hold_retention, how } = what;
    let at_ms = how.at;
    let hold_ms = u64::try_from(hold_retention.as_millis()).unwrap_or(u64::MAX);
    let request = |only_plan| {
        let url = url.clone();
        let cluster = cluster.clone();
        TaskRequest::Restore {
            url,
            cluster,
            at_ms,
            verify,
            take_over,
            hold_ms,
            read_only,
            only_plan,
        }
    };
    let done = match (read_only, at_ms) {
        (false, _) => {
            format!("The cluster is restored. Retention deletes nothing for {}.", age(hold_ms))
        }
        (true, Some(_)) => "The cluster serves these records, and refuses producers.".into(),
        (true, None) => {
            "The cluster serves these records and later uploads, and refuses producers.".into()
        }
    };
    planned(client, console, how, request, "Restore this?", &done).await
}

/// Creates the topic `name` from `source`, which may be `deleted`.
pub(super) async fn fork(
    client: &Client,
    console: &Console,
    source: &str,
    name: &str,
    deleted: bool,
    how: FromBucket,
) -> Result<(), Failure> {
    let request = |only_plan| TaskRequest::Fork {
        source: source.into(),
        name: name.into(),
        deleted,
        at_ms: how.at,
        only_plan,
    };
    let texts = (format!("Create {name} with these records?"), format!("Topic {name} is created."));
    planned(client, console, how, request, &texts.0, &texts.1).await
}

/// Shows the plan and asks, unless `--yes` is given; then carries it out.
async fn planned(
    client: &Client,
    console: &Console,
    how: FromBucket,
    request: impl Fn(bool) -> TaskRequest,
    question: &str,
    done: &str,
) -> Result<(), Failure> {
    if how.plan || !how.yes {
        let task = carry_out(client, console, &request(true)).await?;
        if how.plan {
            return console.show(&task, |task| task_text(task, "Nothing was changed."));
        }
        console.note(task_text(&task, "").trim_end());
        confirm(console, false, question)?;
    }
    let task = carry_out(client, console, &request(false)).await?;
    console.show(&task, |task| task_text(task, done))
}

/// Starts a task on the first node that responds, and follows it there to its end.
pub(super) async fn carry_out(
    client: &Client,
    console: &Console,
    request: &TaskRequest,
) -> Result<BucketTask, Failure> {
    let mut at = &client.endpoints()[0];
    for endpoint in client.endpoints() {
        if client.get_at::<BucketStatus>(endpoint, "/v1/bucket").await.is_ok() {
            at = endpoint;
            break;
        }
    }
    let mut task: BucketTask = client.send_at(at, "/v1/bucket/tasks", request).await?;
    let path = format!("/v1/bucket/tasks/{}", task.id);
    let mut asks = 0;
    console.goes_on(format!("the task goes on at {at}: {path}"));
    let mut progress: Option<(String, Progress<'_>)> = None;
    while !task.ended {
        tokio::time::sleep(ASK_EVERY).await;
        task = client.get_at(at, &path).await?;
        asks += 1;
        if asks >= QUIET_ASKS {
            progress.take_if(|(step, _)| *step != task.step);
            let new = || (task.step.clone(), Progress::new(console, &task.step, task.total));
            progress.get_or_insert_with(new).1.at(task.done, "");
        }
    }
    drop(progress);
    let Some(error) = task.error.take() else { return Ok(task) };
    task.notes.iter().for_each(|note| console.error(printable(note)));
    Err(error.into())
}

fn task_text(task: &BucketTask, done: &str) -> String {
    let mut text = task.plan.as_ref().map(plan_text).unwrap_or_default();
    let effects = walrus_admin_api::cut::sentences(&task.cuts);
    let lines = task.notes.iter().chain(&effects).map(String::as_str).chain([done]);
    for line in lines.filter(|line| !line.is_empty()) {
        text += &printable(line);
        text.push('\n');
    }
    text
}

pub(super) fn plan_text(plan: &RestorePlan) -> String {
    let head = [
        ("TOPIC", Flush::Left),
        ("PARTITIONS", Flush::Right),
        ("OFFSETS", Flush::Right),
        ("SIZE", Flush::Right),
        ("KNOWN MISSING", Flush::Right),
        ("NEWEST UPLOAD", Flush::Left),
    ];
    let row = |RestoredTopic { name, bytes: size, partitions }: &RestoredTopic| {
        let until = partitions.iter().filter_map(|one| one.until_ms).max();
        vec![
            name.clone(),
            partitions.len().to_string(),
            partitions.iter().map(|one| one.end.since(one.start)).sum::<u64>().to_string(),
            bytes(*size),
            partitions.iter().map(|one| one.missing).sum::<u64>().to_string(),
            until.map_or_else(|| "none".into(), |at| Utc::from(at).to_string()),
        ]
    };
    format!(
        "cluster {}: topics, configs and {} as of {}\n\n{}\n\
         Records that were written after the newest upload of their partition are missing too.\n",
        printable(&plan.cluster),
        count(usize::try_from(plan.users).unwrap_or(usize::MAX), "user"),
        Utc::from(plan.snapshot_ms),
        table(&head, &plan.topics.iter().map(row).collect::<Vec<_>>()),
    )
}

fn status_text(status: &BucketStatus) -> String {
    let Some(url) = &status.url else {
        return "The cluster has no bucket. To add one: walrusctl bucket add URL\n".into();
    };
    let amount = |of: Amount| {
        let segments = count(usize::try_from(of.segments).unwrap_or(usize::MAX), "segment");
        format!("{segments}, {}", bytes(of.bytes))
    };
    let mut text = format!(
        "bucket      {}\nuploaded    {}\nonly there  {}\nwaiting     {}\n",
        printable(url),
        amount(status.stored),
        amount(status.only_stored),
        amount(status.waiting),
    );
    let views = || status.nodes.iter().filter_map(|node| node.view.as_ref());
    let sampled = count(views().map(|view| view.sampled).sum::<u64>(), "object");
    let _written = writeln!(
        text,
        "sampled     {sampled} since the nodes started; all: walrusctl bucket verify --all"
    );
    for one in
        views().flat_map(|view| &view.unreadable).map(ToString::to_string).collect::<BTreeSet<_>>()
    {
        let _written = writeln!(text, "unreadable  {}", printable(&one));
    }
    if let Some(until) = status.retention_held_until_ms {
        let _written = writeln!(text, "retention   deletes nothing before {}", Utc::from(until));
    }
    let head = [
        ("NODE", Flush::Left),
        ("UPLOADED", Flush::Right),
        ("REQUESTS", Flush::Right),
        ("ERRORS", Flush::Right),
        ("STATE", Flush::Left),
    ];
    let row = |NodeBucket { node, view }: &NodeBucket| {
        let Some(view) = view else {
            return vec![
                node.to_string(),
                "-".into(),
                "-".into(),
                "-".into(),
                "no response".into(),
            ];
        };
        let state = if view.unreadable.is_empty() { "ok" } else { "cannot read objects" };
        let state = view.problem.clone().unwrap_or_else(|| state.into());
        let requests = view.requests.to_string();
        let errors = view.errors.to_string();
        vec![node.to_string(), bytes(view.uploaded.bytes), requests, errors, state]
    };
    let nodes = table(&head, &status.nodes.iter().map(row).collect::<Vec<_>>());
    format!("{text}\n{nodes}\n{}\n", loss_text(status))
}

fn loss_text(status: &BucketStatus) -> String {
    if let Some(source) = &status.source {
        return format!("This cluster is read-only: it serves cluster {}.", printable(source));
    }
    let named = status.exposed.iter().take(NAMED_MAX);
    let mut parts: Vec<_> =
        named.map(|one| format!("{} of {}", age(one.age_ms), printable(&one.topic))).collect();
    if let more @ 1.. = status.exposed.len() - parts.len() {
        parts.push(format!("less of {more} more topics"));
    }
    if status.nodes.iter().any(|node| node.view.is_none()) {
        parts.push("an unknown part of what nodes without a response lead".into());
    }
    let views = || status.nodes.iter().filter_map(|node| node.view.as_ref());
    if views().any(|view| !view.unreadable.is_empty()) {
        parts.push("the unreadable segments, and what follows them in their partitions".into());
    }
    if views().any(|view| view.problem.is_some()) {
        parts.push("an unknown part, while nodes cannot use the bucket".into());
    }
    if parts.is_empty() && status.waiting.segments > 0 {
        parts.push("the segments that wait".into());
    }
    if parts.is_empty() {
        return "All records of the bucket's topics were uploaded, and no read of them has failed."
            .into();
    }
    format!("If every node were lost now, this would be missing: {}.", parts.join(", "))
}
