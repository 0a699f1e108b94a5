//! `walrusctl group delete-offsets`: lets a group forget topics that it no longer reads.

use serde::Serialize;
use walrus_admin_api::{Kind, finding::count, plan::Danger, preview::Preview, printable};
use walrus_admin_client::Client;
use walrus_kafka_client::{GroupOffset, ResponseError};

use crate::{
    cli::{DeleteOffsets, PartitionSelector},
    cmd::kafka,
    consent::{Proposal, Recheck},
    failure::{Exit, Failure},
    journal::Journal,
    out::{Console, Flush, list, table},
};

/// The plan or the result.
#[derive(Debug, Serialize)]
struct OffsetDeletion {
    group: String,
    /// False for a plan.
    done: bool,
    items: Vec<Forgotten>,
}

impl Kind for OffsetDeletion {
    const KIND: &'static str = "OffsetDeletion";
}

/// A committed offset that is deleted.
#[derive(Debug, Serialize)]
pub(super) struct Forgotten {
    topic: String,
    partition: i32,
    offset: i64,
}

impl From<GroupOffset> for Forgotten {
    fn from(GroupOffset { topic, partition, offset, .. }: GroupOffset) -> Self {
        Self { topic, partition, offset }
    }
}

pub(super) fn forgotten_text(offsets: &[Forgotten]) -> String {
    let head = [("TOPIC/P", Flush::Left), ("COMMITTED OFFSET", Flush::Right)];
    let row = |forgotten: &Forgotten| {
        vec![format!("{}/{}", forgotten.topic, forgotten.partition), forgotten.offset.to_string()]
    };
    table(&head, &offsets.iter().map(row).collect::<Vec<_>>())
}

/// # Errors
/// The group has no offsets there, it still reads one of the topics, or the user declined.
pub(crate) async fn run(
    args: &DeleteOffsets,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let DeleteOffsets { group, places, consent, bootstrap } = args;
    let kafka = kafka::connect(client, bootstrap).await?;
    let mut offsets = super::members::committed(client, &kafka, group).await?;
    if offsets.iter().any(|offset| offset.is_of_queue) {
        let why = format!("{group} is a share group, which has no committed offsets");
        return Err(Failure::new(Exit::Refused, "nothing was deleted", why).last_resort(
            "move its start offsets with walrusctl group reset",
            "the records that it skips",
        ));
    }
    if let Some(unread) = places.iter().find(|place| !offsets.iter().any(|at| is_in(at, place))) {
        let why = format!("group {group} has no committed offset in {}", name(unread));
        return Err(Failure::new(Exit::NotFound, "nothing was deleted", why)
            .next(format!("walrusctl group get {group}")));
    }
    offsets.retain(|offset| places.iter().any(|place| is_in(offset, place)));

    let items = offsets.iter().cloned().map(Forgotten::from).collect();
    let mut plan = OffsetDeletion { group: group.to_owned(), done: false, items };
    let amount = count(offsets.len(), "offset");
    let change = format!("delete {amount} of group {group} in {}", list(places.iter().map(name)));
    let preview = Preview::new(Danger::Severe, change)
        .effect("if the group reads there again, it starts where auto.offset.reset says");
    let journal = match Journal::of_client_port(client, bootstrap) {
        // Committed offsets are not in the metadata.
        Journal::Automatic(client) => Journal::Note(client),
        other => other,
    };
    let details = forgotten_text(&plan.items);
    let proposal = Proposal::new(consent, journal, preview)
        .document(&plan)
        .recheck(Recheck::Facts(vec![details.clone()]))
        .details(details)
        .question("Delete these offsets?");
    let send = async || kafka.delete_offsets(group, &offsets).await.map_err(still_reads);
    if proposal.carry_out(console, send).await?.is_none() {
        return Ok(());
    }
    plan.done = true;
    console.show(&plan, |_| format!("deleted {amount} of group {}\n", printable(group)))
}

fn is_in(offset: &GroupOffset, place: &PartitionSelector) -> bool {
    offset.topic == place.topic && place.partition.is_none_or(|index| index == offset.partition)
}

fn name(place: &PartitionSelector) -> String {
    match place.partition {
        Some(index) => format!("{}/{index}", place.topic),
        None => place.topic.clone(),
    }
}

fn still_reads(why: walrus_kafka_client::Error) -> Failure {
    match why.code() {
        Some(ResponseError::GroupSubscribedToTopic | ResponseError::NonEmptyGroup) => Failure::new(
            Exit::Refused,
            "the group still reads there",
            why,
        )
        .next("stop its consumers; offsets in topics that it does not read may be deleted already"),
        _ => why.into(),
    }
}
