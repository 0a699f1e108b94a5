//! `walrusctl topic delete-records`: advances the log start offsets of partitions.

use uuid::Uuid;
use walrus_admin_api::{
    edit::{Edit, LogStart},
    finding::count,
    plan::Danger,
    preview::Preview,
};
use walrus_admin_client::Client;
use walrus_kafka_client::Client as Kafka;
use walrus_types::{Offset, PartitionIndex};

use super::show::{self, Change};
use crate::{
    cli::{Bootstrap, Consent, PartitionSelector, Position},
    cmd::{edit, group::chosen, kafka::connect},
    consent::{Proposal, Recheck},
    failure::{Exit, Failure},
    journal::Journal,
    out::Console,
};

/// A request with this many partitions gets its response in time, also from a small node.
const PARTITIONS_AT_ONCE_MAX: usize = 500;

/// What a command deletes.
#[derive(Debug, Default)]
struct Deletion {
    /// The new log start offset of each partition that loses records.
    log_starts: Vec<LogStart>,
    /// The number of offsets before them.
    records: i64,
    /// The old and the new offset of each of these partitions, for the plan.
    lines: Vec<String>,
    /// The same offsets mean other records in a later topic of this name.
    topic_id: Uuid,
}

/// Deletes the records before `position`, in one partition or in all partitions of a topic.
pub(super) async fn delete(
    client: &Client,
    bootstrap: &Bootstrap,
    console: &Console,
    place: PartitionSelector,
    position: Position,
    consent: &Consent,
) -> Result<(), Failure> {
    let kafka = connect(client, bootstrap).await?;
    let topic = place.topic.clone();
    let Deletion { log_starts, records, lines, topic_id } = plan(&kafka, place, position).await?;
    if log_starts.is_empty() {
        let change = Change::new(&topic, "has no such records", consent.dry_run);
        return console.show(&change, show::change);
    }
    let what = if consent.dry_run { "records can be deleted" } else { "records deleted" };
    let mut change = Change::new(&topic, what, consent.dry_run);
    let records = count(records, "record");
    let mut preview = Preview::new(Danger::Severe, format!("delete {records} of {topic}"));
    preview.effects = lines;
    let edit = Edit::DeleteRecords { topic: topic.clone(), before: log_starts.clone() };
    change.plan = edit::advise(client, bootstrap, vec![edit], &mut preview).await;
    let question = format!("Delete {records} of {topic}?");
    change.detail = Some(records);
    let proposal = Proposal::new(consent, Journal::of_client_port(client, bootstrap), preview)
        .document(&change)
        .recheck(Recheck::Facts(vec![topic_id.to_string()]))
        .question(question);
    let send = async || -> Result<(), Failure> {
        console.goes_on("the records of some partitions may be deleted");
        for some in log_starts.chunks(PARTITIONS_AT_ONCE_MAX) {
            let before = some.iter().map(|start| (start.partition.0, start.offset.0)).collect();
            kafka.delete_records_of(&topic, &before).await?;
        }
        Ok(())
    };
    if proposal.carry_out(console, send).await?.is_none() {
        return Ok(());
    }
    console.show(&change, show::change)
}

/// Finds the new log start offsets.
async fn plan(
    kafka: &Kafka,
    place: PartitionSelector,
    position: Position,
) -> Result<Deletion, Failure> {
    let usage = |why: &str| Failure::new(Exit::Usage, "nothing was deleted", why);
    let topic = place.topic.clone();
    let found = kafka.topic(&topic).await?;
    if found.is_internal {
        return Err(usage(&format!("the cluster manages {topic} itself")));
    }
    let partitions: Vec<i32> =
        chosen(kafka, &[], &[place]).await?.into_values().flatten().collect();
    let mut deletion = Deletion { topic_id: found.id, ..Deletion::default() };
    for (index, bounds) in kafka.bounds(&topic, &partitions, &[], position).await? {
        // One digit too many must not empty the partition.
        if let Position::Offset(offset) = position
            && offset > bounds.end
        {
            let failure = usage(&format!("{topic}/{index} ends at offset {}", bounds.end));
            return Err(failure
                .next("check the offset")
                .last_resort("--before end", format!("all records of {topic}/{index}")));
        }
        // A signed offset is relative to the offset of a group, and there is none here.
        let offset =
            bounds.target(position).ok_or_else(|| usage("give an offset without a sign"))?;
        let start = bounds.begin;
        if offset <= start {
            continue;
        }
        deletion.lines.push(format!("{topic}/{index}: log start offset: {start} -> {offset}"));
        deletion.records += offset - start;
        let partition = PartitionIndex(index);
        deletion.log_starts.push(LogStart { partition, offset: Offset(offset) });
    }
    Ok(deletion)
}
