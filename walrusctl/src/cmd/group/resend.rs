//! `walrusctl group resend`: a share group delivers the records of its dead letters again.
//!
//! `letters.rs` finds out whether the log still has those records, and `walrus-queues` decides
//! which of them are sent.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use walrus_admin_api::{
    Kind,
    definition::Definition,
    escape,
    finding::count,
    group::GroupStatus,
    plan::Danger,
    preview::Preview,
    printable,
    queue::{
        Candidate, Identity, LetterId, Overrides, QueueStatus, Redelivery, ResendPlan, Resent,
        SkipReason, Skipped,
    },
};
use walrus_admin_client::Client;
use walrus_config::group::DEAD_LETTER_TOPIC;
use walrus_kafka_client::Client as Kafka;
use walrus_types::{Offset, PartitionIndex, TimestampMs};

use super::{
    letters::{self, Letters, Origin},
    queue::redeliver,
};
use crate::{
    cli::{Bootstrap, Consent},
    cmd::kafka,
    consent::{Proposal, Recheck},
    failure::{Exit, Failure},
    journal::Journal,
    out::{Console, Flush, table},
    progress::Progress,
};

/// The dead letters whose records an operator wants sent.
#[derive(Debug, Clone, Copy)]
pub(in crate::cmd) struct Selection {
    pub since: TimestampMs,
    pub again: bool,
    pub unverified: bool,
}

/// The plan or the result of the command.
#[derive(Debug, Default, Serialize)]
struct Report {
    /// False for a plan.
    done: bool,
    /// The requests, or in a result the records that they have sent. None is without offsets.
    items: Vec<Redelivery>,
    /// The number of dead letters whose records are not in the log any more.
    gone: usize,
    /// The records that are not sent.
    left_out: Vec<LeftOut>,
    /// What could not be made sure about the records that are sent.
    doubts: BTreeSet<String>,
}

impl Kind for Report {
    const KIND: &'static str = "GroupResend";
}

/// The records of one partition that are not sent for one reason.
#[derive(Debug, Serialize)]
struct LeftOut {
    topic: String,
    partition: PartitionIndex,
    reason: SkipReason,
    records: usize,
    first_offset: Offset,
}

/// The letters of a group, with the connections that its records need.
struct Sender<'a> {
    client: &'a Client,
    kafka: &'a Kafka,
    group: &'a str,
    letters: BTreeMap<Origin, Letters>,
    overrides: Overrides,
}

/// Delivers the records of the selected dead letters of `group` again.
pub(in crate::cmd) async fn resend(
    client: &Client,
    console: &Console,
    group: &str,
    bootstrap: &Bootstrap,
    selection: Selection,
    consent: &Consent,
) -> Result<(), Failure> {
    let Selection { since, again, unverified } = selection;
    kafka::check_one_cluster(client, bootstrap).await?;
    let letter_topic = dead_letter_topic(client, group).await?;
    let kafka = kafka::connect(client, bootstrap).await?;
    let letters = Box::pin(letters::read(&kafka, &letter_topic, group, since)).await?;
    if letters.is_empty() {
        console.note(format_args!(
            "found no dead letters of group {group} in topic {letter_topic} since that time"
        ));
    }
    let overrides = Overrides { again, unverified };
    let sender = Sender { client, kafka: &kafka, group, letters, overrides };
    let mut report = Box::pin(sender.plan()).await?;

    let records = count(report.records(), "record");
    let mut preview = Preview::empty(Danger::Moderate);
    if !report.items.is_empty() {
        preview.changes.push(format!("deliver {records} again to group {group}"));
    }
    preview.warnings = report.warnings(&letter_topic);
    preview.unknowns = report.doubts.iter().cloned().collect();
    // A run without records counts as done, and not as a plan.
    if report.items.is_empty() && !consent.dry_run {
        for warning in &preview.warnings {
            console.note(warning);
        }
    } else {
        let proposal = Proposal::new(consent, Journal::Note(client), preview)
            .document(&report)
            .details(report.table())
            // More letters may have come since. Only those of the plan are sent, and each only once.
            .recheck(Recheck::Facts(Vec::new()))
            .question(format!("Deliver {records} again?"));
        let send = async || sender.send_all(console, &report.items).await;
        let Some(sent) = proposal.carry_out(console, send).await? else { return Ok(()) };
        // The plan has shown its own warnings, and these have arisen since.
        for warning in sent.warnings(&letter_topic) {
            console.note(warning);
        }
        report.items = sent.items;
        report.gone += sent.gone;
        report.left_out.extend(sent.left_out);
    }
    report.done = true;
    console.show(&report, |report| format!("sent {} again\n", count(report.records(), "record")))
}

async fn dead_letter_topic(client: &Client, group: &str) -> Result<String, Failure> {
    let definition: Definition = client.get("/v1/definition").await?;
    let topic = definition.groups.get(group).and_then(|configs| configs.get(DEAD_LETTER_TOPIC));
    match topic {
        Some(topic) if !topic.is_empty() => Ok(topic.clone()),
        _ => {
            let why = format!("group {group} has no {DEAD_LETTER_TOPIC}");
            Err(Failure::new(Exit::NotFound, "nothing to send", why))
        }
    }
}

impl Sender<'_> {
    async fn plan(&self) -> Result<Report, Failure> {
        let mut report = Report::default();
        if self.letters.is_empty() {
            return Ok(report);
        }
        let status: GroupStatus =
            self.client.get(&format!("/v1/groups/{}", escape(self.group))).await?;
        for (origin, letters) in &self.letters {
            let candidates = letters.compare(self.kafka, origin, &letters.offsets()).await?;
            let queue = queue_of(&status, origin)?;
            let resent = queue.map(|queue| queue.resent.clone().unwrap_or_default());
            let plan =
                ResendPlan::new(letters.oldest, &candidates, resent.as_ref(), self.overrides);
            if let Some(queue) = queue {
                report.doubts.extend(doubts(&plan, &candidates, letters, queue));
            }
            let replaced = |&offset: &Offset| Skipped { offset, reason: SkipReason::Replaced };
            report.leave_out(origin, letters.replaced.iter().map(replaced).chain(plan.skipped));
            for request in plan.requests {
                let topic = origin.topic.clone();
                report.items.push(Redelivery::of_letters(topic, origin.partition, request));
            }
        }
        Ok(report)
    }

    async fn send_all(
        &self,
        console: &Console,
        requests: &[Redelivery],
    ) -> Result<Report, Failure> {
        let mut report = Report::default();
        let mut progress = None;
        for (index, request) in requests.iter().enumerate() {
            if index > 0 {
                let new_line = || Progress::new(console, "requests", requests.len() as u64);
                progress.get_or_insert_with(new_line).at(index as u64, "");
            }
            if let Err(mut failure) = self.send(request, &mut report).await {
                let records = count(report.records(), "record");
                failure.message += &format!(" (the first {records} of the plan were sent)");
                return Err(failure);
            }
        }
        Ok(report)
    }

    /// Compares the records once more before it sends them, because the log may have changed while
    /// the operator read the plan.
    async fn send(&self, planned: &Redelivery, report: &mut Report) -> Result<(), Failure> {
        let origin = Origin { topic: planned.topic.clone(), partition: planned.partition };
        let offsets: BTreeSet<Offset> = planned.offsets.iter().copied().collect();
        let candidates = self.letters[&origin].compare(self.kafka, &origin, &offsets).await?;
        let from = planned.resend.as_ref().expect("a plan has only requests with letters").from;
        // The queue itself checks what was sent meanwhile.
        let plan = ResendPlan::new(from, &candidates, Some(&Resent::default()), self.overrides);
        report.leave_out(&origin, plan.skipped);
        for resend in plan.requests {
            let request = Redelivery::of_letters(origin.topic.clone(), origin.partition, resend);
            let response = redeliver(self.client, self.group, &request).await?;
            report.leave_out(&origin, response.skipped.iter().copied());
            // Scripts count the offsets of a result as the records that were sent.
            let offsets: Vec<Offset> = response.sent().collect();
            if !offsets.is_empty() {
                let sent = Redelivery { offsets, resend: None, skipped: Vec::new(), ..response };
                report.items.push(sent);
            }
        }
        Ok(())
    }
}

/// The queue of the group in a partition, or `None` if it has none there.
fn queue_of<'a>(
    status: &'a GroupStatus,
    origin: &Origin,
) -> Result<Option<&'a QueueStatus>, Failure> {
    let Origin { topic, partition } = origin;
    let lag = status.items.iter().find(|lag| lag.topic == *topic && lag.partition == *partition);
    let Some(lag) = lag else { return Ok(None) };
    if status.is_share_group() && lag.committed.is_some() && lag.queue.is_none() {
        let why =
            format!("the queue of {topic}/{partition} is unknown: {}", lag.unknown.join("; "));
        return Err(
            Failure::new(Exit::Failed, "nothing was sent", why).next("try again in a moment")
        );
    }
    Ok(lag.queue.as_deref())
}

/// What cannot be made sure about the records that a plan sends.
fn doubts(
    plan: &ResendPlan,
    candidates: &[Candidate],
    letters: &Letters,
    queue: &QueueStatus,
) -> BTreeSet<String> {
    let planned: BTreeSet<LetterId> =
        plan.requests.iter().flat_map(|request| request.letters.iter().copied()).collect();
    // If there are more letters than the queue has written, the oldest are from another queue.
    let foreign_letters = letters.total.saturating_sub(queue.dead_letters);
    let mut doubts = BTreeSet::new();
    for (rank, candidate) in (0..).zip(candidates) {
        if !planned.contains(&candidate.letter) {
            continue;
        }
        if matches!(candidate.identity, Identity::Presumed | Identity::Unverified) {
            doubts.insert(
                "whether each record is the one that has failed: some letters have no fingerprint \
                 or their records cannot be read, so at most the timestamps were compared",
            );
        }
        if queue.resent.is_none() {
            doubts.insert(
                "whether these records were sent before: the cluster remembers that only after \
                 walrusctl cluster upgrade finish",
            );
        } else if rank < foreign_letters {
            doubts.insert(
                "whether the oldest of these records were sent before: their letters may be from \
                 another site, or from before the group was reset or deleted",
            );
        }
    }
    doubts.into_iter().map(str::to_owned).collect()
}

impl Report {
    fn records(&self) -> usize {
        self.items.iter().map(|item| item.offsets.len()).sum()
    }

    fn leave_out(&mut self, origin: &Origin, skipped: impl IntoIterator<Item = Skipped>) {
        let mut by_reason = BTreeMap::new();
        for Skipped { offset, reason } in skipped {
            let left_out = by_reason.entry(reason).or_insert_with(|| LeftOut {
                topic: origin.topic.clone(),
                partition: origin.partition,
                reason,
                records: 0,
                first_offset: offset,
            });
            left_out.records += 1;
            left_out.first_offset = left_out.first_offset.min(offset);
            self.gone += usize::from(reason == SkipReason::Gone);
        }
        self.left_out.extend(by_reason.into_values());
    }

    fn warnings(&self, letter_topic: &str) -> Vec<String> {
        self.left_out.iter().map(|left_out| left_out.text(letter_topic)).collect()
    }

    fn table(&self) -> String {
        let head =
            [("TOPIC/P", Flush::Left), ("RECORDS", Flush::Right), ("FIRST OFFSET", Flush::Right)];
        let mut rows = Vec::new();
        for Redelivery { topic, partition, offsets, .. } in &self.items {
            let first = offsets.iter().min().map(Offset::to_string).unwrap_or_default();
            rows.push(vec![format!("{topic}/{partition}"), offsets.len().to_string(), first]);
        }
        table(&head, &rows)
    }
}

impl LeftOut {
    fn text(&self, letter_topic: &str) -> String {
        let look_there = format!("the letters in {letter_topic} may have copies");
        let why = match self.reason {
            SkipReason::Gone => format!("deleted or compacted; {look_there}"),
            SkipReason::Replaced => format!(
                "other records have their offsets, because the topic was created again or its \
                 log was cut; {look_there}"
            ),
            SkipReason::Unverified => "unreadable, or newer than their letters, which have no \
                 fingerprint; --unverified sends them"
                .to_owned(),
            SkipReason::SentBefore => "already sent; --again sends them once more".to_owned(),
            SkipReason::Forgotten => {
                "the queue does not know whether they were sent before; --again sends them"
                    .to_owned()
            }
            SkipReason::Unfinished => "the queue delivers them anyway".to_owned(),
            SkipReason::Archiving => {
                "their letters are still being written; run this command again".to_owned()
            }
            SkipReason::NoQueue => "the group has not begun to read this partition".to_owned(),
        };
        format!(
            "leaving out {} of {}/{}, from offset {}: {why}",
            count(self.records, "record"),
            printable(&self.topic),
            self.partition,
            self.first_offset
        )
    }
}
