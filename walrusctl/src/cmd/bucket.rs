//! `walrusctl bucket`, and the commands that get records back from the bucket.

use std::{collections::BTreeSet, fmt::Write as _, time::Duration};

use serde::Serialize;
use walrus_admin_api::{
    Kind,
    bucket::{
        Amount, BucketStatus, BucketTask, Exposed, NodeBucket, RestorePlan, RestoredTopic,
        STATUS_AGE_MAX, TaskRequest,
    },
    health::count,
    plan::Danger,
    preview::Preview,
    printable,
};
use walrus_admin_client::Client;
use walrus_types::{PartitionIndex, time::Utc};

use super::drill;
use crate::{
    cli::{Bucket, Consent, FromBucket, PartitionSelector, Restore},
    consent::{Prompt, Proposal, Recheck, show_unchanged},
    failure::Failure,
    journal::Journal,
    out::{Console, Flush, age, bytes, table},
    progress::Progress,
};

const ASK_EVERY: Duration = Duration::from_millis(50);
/// A shorter task shows no progress.
const QUIET_ASKS: u32 = 20;
/// Topics in the sentence about a loss of all nodes.
const NAMED_MAX: usize = 5;
/// The warning in the plan of a purge.
pub(super) const NO_UNDELETE: &str = "the bucket loses the records too, so no undelete is possible";

pub(super) async fn run(verb: Bucket, client: &Client, console: &Console) -> Result<(), Failure> {
    match verb {
        Bucket::Status => show_status(client, console).await,
        Bucket::List => super::bucket_list::run(client, console).await,
        Bucket::Check { url } => {
            let task = run_task(client, console, &TaskRequest::Check { url }).await?;
            console.show(&task, |task| task_text(task, "The bucket can be used."))
        }
        Bucket::Verify { all } => {
            let task = run_task(client, console, &TaskRequest::Verify { all }).await?;
            console.show(&task, |task| task_text(task, "A restore would get this back."))
        }
        Bucket::Drill { url, cluster } => {
            drill::run(url, cluster, client.answer_max(), console).await
        }
        Bucket::Add { url, consent } => add(client, console, url, &consent).await,
        Bucket::Replace { url, discard, consent } => {
            replace(client, console, Some(url), discard, &consent).await
        }
        Bucket::Remove { discard, consent } => {
            replace(client, console, None, discard, &consent).await
        }
        Bucket::Skip { partition, consent } => skip(client, console, &partition, &consent).await,
        Bucket::Purge { topic, consent } => {
            let change = format!("delete the deleted topic {topic} from the bucket");
            let preview = Preview::new(Danger::Severe, change)
                .warning(NO_UNDELETE)
                .unknown("whether the bucket has a deleted topic of this name");
            let proposal = Proposal::new(&consent, Journal::Note(client), preview);
            proposal.carry_out(console, async || purge(client, console, &topic).await).await?;
            Ok(())
        }
    }
}

/// What the last line of `bucket status` says.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum UploadState {
    NoBucket,
    ReadOnly,
    /// Records are missing in the bucket, or it is not known whether they are.
    Incomplete,
    AllUploaded,
}

impl UploadState {
    fn of(status: &BucketStatus) -> Self {
        if status.url.is_none() {
            Self::NoBucket
        } else if status.source.is_some() {
            Self::ReadOnly
        } else if missing_parts(status).is_empty() {
            Self::AllUploaded
        } else {
            Self::Incomplete
        }
    }
}

/// The API has no verdict, because one response may be too old for it.
#[derive(Debug, Serialize)]
struct StatusDocument {
    verdict: UploadState,
    #[serde(flatten)]
    status: BucketStatus,
}

impl Kind for StatusDocument {
    const KIND: &'static str = BucketStatus::KIND;
}

/// People stop their producers, read that all records are uploaded, and delete the nodes. So that
/// sentence must come from reports that the nodes have made after this command began.
async fn show_status(client: &Client, console: &Console) -> Result<(), Failure> {
    let mut status: BucketStatus = client.get("/v1/bucket").await?;
    if UploadState::of(&status) == UploadState::AllUploaded {
        console.note("waiting: a few seconds, until the nodes have reported their newest records");
        tokio::time::sleep(STATUS_AGE_MAX).await;
        status = client.get("/v1/bucket").await?;
    }
    let document = StatusDocument { verdict: UploadState::of(&status), status };
    console.show(&document, |document| status_text(&document.status))
}

/// A change that a task of a node makes.
struct TaskChange<'a> {
    /// The plan without what a node finds out.
    preview: Preview,
    prompt: Prompt,
    journal: Journal<'a>,
    /// The task that has planned the change. It is empty if nobody needs the plan.
    plan: BucketTask,
    request: TaskRequest,
    /// The last line of the result.
    done: &'a str,
}

impl TaskChange<'_> {
    async fn carry_out(
        self,
        client: &Client,
        console: &Console,
        consent: &Consent,
    ) -> Result<(), Failure> {
        let Self { preview, prompt, journal, plan, request, done } = self;
        let proposal = Proposal::new(consent, journal, preview.with_task(&plan))
            .document(&plan)
            .details(plan.plan.as_ref().map(plan_text).unwrap_or_default())
            .prompt(prompt)
            .recheck(Recheck::WhenSent);
        let send = async || run_task(client, console, &request).await;
        let Some(task) = proposal.carry_out(console, send).await? else { return Ok(()) };
        console.show(&task, |task| task_text(task, done))
    }
}

/// Runs a task that only plans. Such a task may read the whole bucket, and the task that makes the
/// change checks the same, so `--yes` leaves it out.
async fn plan_unless_agreed(
    client: &Client,
    console: &Console,
    request: &TaskRequest,
    consent: &Consent,
) -> Result<BucketTask, Failure> {
    if consent.yes && !consent.shows_plan(console) {
        return Ok(BucketTask::default());
    }
    run_task(client, console, request).await
}

async fn add(
    client: &Client,
    console: &Console,
    url: String,
    consent: &Consent,
) -> Result<(), Failure> {
    let status: BucketStatus = client.get("/v1/bucket").await?;
    // A read-only cluster uploads nothing, and rejects the task.
    if let Some(known) = status.url.filter(|_| status.source.is_none())
        && known.trim_end_matches('/') == url.trim_end_matches('/')
    {
        let text = format!("nothing to do: the cluster already uses {}\n", printable(&known));
        return show_unchanged(
            console,
            &BucketTask { ended: true, ..BucketTask::default() },
            &text,
        );
    }
    // The task that adds a bucket begins with the same check.
    let plan = if consent.dry_run {
        run_task(client, console, &TaskRequest::Check { url: Some(url.clone()) }).await?
    } else {
        BucketTask::default()
    };
    let question = "Upload all topics to this bucket from now on?";
    let change = TaskChange {
        preview: Preview::new(Danger::Moderate, "add a bucket, and upload all topics to it")
            .effect(
                "the check writes and deletes probe objects of about 17 MiB, also in a dry run",
            ),
        // A script that names the bucket has no reason to be asked.
        prompt: Prompt::QuestionAtTerminal(question.to_owned()),
        journal: Journal::Note(client),
        plan,
        request: TaskRequest::Add { url },
        done: "The bucket is added. To follow the uploads: walrusctl bucket status",
    };
    change.carry_out(client, console, consent).await
}

async fn replace(
    client: &Client,
    console: &Console,
    url: Option<String>,
    discard: bool,
    consent: &Consent,
) -> Result<(), Failure> {
    let (what, done) = match url {
        Some(_) => (
            "replace the bucket",
            "The bucket is replaced. Keep the old one until nothing waits in walrusctl bucket status.",
        ),
        None => ("remove the bucket", "The cluster has no bucket any more."),
    };
    let danger = if discard { Danger::Severe } else { Danger::Moderate };
    let request = |only_plan| TaskRequest::Replace { url: url.clone(), discard, only_plan };
    let plan = plan_unless_agreed(client, console, &request(true), consent).await?;
    let change = TaskChange {
        preview: Preview::new(danger, what),
        prompt: Prompt::default(),
        journal: Journal::Note(client),
        plan,
        request: request(false),
        done,
    };
    change.carry_out(client, console, consent).await
}

async fn skip(
    client: &Client,
    console: &Console,
    place: &PartitionSelector,
    consent: &Consent,
) -> Result<(), Failure> {
    let (topic, partition) = super::segment::one(place, "bucket skip")?;
    let request =
        |to| TaskRequest::Skip { topic: topic.into(), partition: PartitionIndex(partition), to };
    let plan = run_task(client, console, &request(None)).await?;
    let what = format!("delete the records of {topic}/{partition} up to its lost segments");
    let change = TaskChange {
        preview: Preview::new(Danger::Severe, what),
        prompt: Prompt::Question("Delete these records?".to_owned()),
        journal: Journal::Note(client),
        request: request(plan.skip_to),
        plan,
        done: "The records are deleted.",
    };
    change.carry_out(client, console, consent).await
}

/// Deletes a deleted topic from the bucket. The user has confirmed that.
pub(super) async fn purge(client: &Client, console: &Console, topic: &str) -> Result<(), Failure> {
    let task = run_task(client, console, &TaskRequest::Purge { topic: topic.to_owned() }).await?;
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
        (true, Some(_)) => "The cluster serves these records, and rejects producers.".into(),
        (true, None) => {
            "The cluster serves these records and later uploads, and rejects producers.".into()
        }
    };
    let plan = plan_unless_agreed(client, console, &request(true), &how.consent).await?;
    let change = TaskChange {
        preview: Preview::new(Danger::Severe, "restore the cluster from a bucket"),
        prompt: Prompt::Question("Restore this?".to_owned()),
        journal: Journal::Automatic(client),
        plan,
        request: request(false),
        done: &done,
    };
    change.carry_out(client, console, &how.consent).await
}

/// Creates the topic `name` from `source`, which may be `deleted`.
pub(super) async fn fork(
    client: &Client,
    console: &Console,
    source: &str,
    name: &str,
    deleted: bool,
    how: &FromBucket,
) -> Result<(), Failure> {
    let request = |only_plan| TaskRequest::Fork {
        source: source.into(),
        name: name.into(),
        deleted,
        at_ms: how.at,
        only_plan,
    };
    let plan = plan_unless_agreed(client, console, &request(true), &how.consent).await?;
    let what = format!("create topic {name} with the records that the bucket has of {source}");
    let done = format!("Topic {name} is created.");
    let change = TaskChange {
        preview: Preview::new(Danger::Low, what),
        prompt: Prompt::Question(format!("Create {name} with these records?")),
        journal: Journal::Automatic(client),
        plan,
        request: request(false),
        done: &done,
    };
    change.carry_out(client, console, &how.consent).await
}

/// Starts a task on the first node that responds, and follows it there to its end.
pub(super) async fn run_task(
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
    console.goes_on(format!("the task continues at {at}: {path}"));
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
        let until = partitions.iter().filter_map(|partition| partition.until_ms).max();
        vec![
            name.clone(),
            partitions.len().to_string(),
            partitions
                .iter()
                .map(|partition| partition.end.since(partition.start))
                .sum::<u64>()
                .to_string(),
            bytes(*size),
            partitions.iter().map(|partition| partition.missing).sum::<u64>().to_string(),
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
    for object in
        views().flat_map(|view| &view.unreadable).map(ToString::to_string).collect::<BTreeSet<_>>()
    {
        let _written = writeln!(text, "unreadable  {}", printable(&object));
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
            return vec![node.to_string(), "-".into(), "-".into(), "-".into(), "no report".into()];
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
    let parts = missing_parts(status);
    if parts.is_empty() {
        return "All records of the bucket's topics were uploaded, and no read of them has failed."
            .into();
    }
    format!("If every node were lost now, this would be missing: {}.", parts.join(", "))
}

/// An age of 0 would read as if nothing were missing.
fn exposed_text(Exposed { topic, age_ms }: &Exposed) -> String {
    let span = if *age_ms < 1_000 { "less than 1 s".to_owned() } else { age(*age_ms) };
    format!("{span} of {}", printable(topic))
}

/// What a restore would lack, in words.
fn missing_parts(status: &BucketStatus) -> Vec<String> {
    let named = status.exposed.iter().take(NAMED_MAX);
    let mut parts: Vec<_> = named.map(exposed_text).collect();
    if let more @ 1.. = status.exposed.len() - parts.len() {
        parts.push(format!("less of {more} more topics"));
    }
    if status.nodes.iter().any(|node| node.view.is_none()) {
        parts.push("an unknown number of records on the nodes that have not reported".into());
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
    parts
}

#[cfg(test)]
mod tests {
    use walrus_types::NodeId;

    use super::*;

    fn with_bucket() -> BucketStatus {
        BucketStatus { url: Some("s3://backups".into()), ..BucketStatus::default() }
    }

    #[test]
    fn an_empty_list_of_exposed_topics_is_not_enough_for_all_uploaded() {
        let silent = NodeBucket { node: NodeId(3), view: None };
        let waiting = Amount { segments: 1, bytes: 9 };
        for (status, expected) in [
            (BucketStatus::default(), UploadState::NoBucket),
            (BucketStatus { source: Some("other".into()), ..with_bucket() }, UploadState::ReadOnly),
            (BucketStatus { nodes: vec![silent], ..with_bucket() }, UploadState::Incomplete),
            (BucketStatus { waiting, ..with_bucket() }, UploadState::Incomplete),
            (with_bucket(), UploadState::AllUploaded),
        ] {
            assert_eq!(UploadState::of(&status), expected, "{status:?}");
        }
    }

    #[test]
    fn missing_records_never_have_the_age_zero() {
        for (age_ms, expected) in [(0, "less than 1 s of o"), (2_500, "2 s of o")] {
            assert_eq!(exposed_text(&Exposed { topic: "o".into(), age_ms }), expected);
        }
    }
}
