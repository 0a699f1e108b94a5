//! `walrusctl group reset`, `copy` and `delete`: their plans, and the requests that carry them out.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use uuid::Uuid;
use walrus_admin_api::{Kind, plan::Danger, preview::Preview, printable};
use walrus_admin_client::Client;
use walrus_kafka_client::{
    GroupOffset, ResponseError,
    reset::{Move, Reset},
};

use super::{
    delete_offsets::{Forgotten, forgotten_text},
    members::{self, check_members, has_members},
    next_records,
};
use crate::{
    cli::{Bootstrap, Consent, PartitionSelector, Position},
    cmd::{kafka, schema},
    consent::{Proposal, Recheck, outdated, show_unchanged},
    failure::{Exit, Failure},
    journal::Journal,
    out::{Console, Flush, table},
};

/// Commits other offsets for a group.
///
/// # Errors
/// The group has members, there is nothing to reset, the user declined, or the cluster refused.
pub(in crate::cmd) async fn reset(
    client: &Client,
    console: &Console,
    group: &str,
    bootstrap: &Bootstrap,
    to: Position,
    places: &[PartitionSelector],
    consent: &Consent,
) -> Result<(), Failure> {
    check_members(client, group, bootstrap).await?;
    let kafka = kafka::connect(client, bootstrap).await?;
    let committed = members::committed(client, &kafka, group).await?;
    let mut plan = Reset { group: group.to_owned(), done: false, items: Vec::new() };
    for (topic, partitions) in chosen(&kafka, &committed, places).await? {
        let partitions: Vec<i32> = partitions.into_iter().collect();
        for (partition, bounds) in kafka.bounds(&topic, &partitions, &committed, to).await? {
            match bounds.target(to) {
                Some(then) => plan.items.push(Move::new(&topic, partition, bounds, then)),
                None => console.note(format_args!(
                    "skipping {topic}/{partition}: the group has no committed offset there"
                )),
            }
        }
    }
    if plan.items.is_empty() {
        return Err(nothing_to_reset(group, !places.is_empty()));
    }
    let is_of_queue = committed.is_empty() && is_set_up_as_queue(&kafka, group).await?;
    let change = OffsetChange { plan, copied_from: None, is_of_queue };
    carry_out(&kafka, client, bootstrap, console, change, consent).await
}

/// Whether a group that no member has joined yet is meant to be a share group. An ordinary commit
/// would make it a classic group, which its workers cannot join.
async fn is_set_up_as_queue(
    kafka: &walrus_kafka_client::Client,
    group: &str,
) -> Result<bool, Failure> {
    let configs = match kafka.group_configs(group).await {
        Ok(configs) => configs,
        // Older clusters have no group configs, and a user may commit without the right to see them.
        Err(why) if why.code().is_some() => return Ok(false),
        Err(why) => return Err(why.into()),
    };
    let is_of_queue =
        |name: &str| name.starts_with("share.") || name.starts_with("errors.deadletterqueue.");
    let has_queue_configs = configs.iter().any(|config| config.is_set && is_of_queue(&config.name));
    // A group that exists has its type already.
    Ok(has_queue_configs && kafka.groups().await?.iter().all(|listed| listed.name != group))
}

/// Commits the offsets of one group for another one.
///
/// # Errors
/// As [`reset`].
pub(in crate::cmd) async fn copy(
    client: &Client,
    console: &Console,
    from: &str,
    to: &str,
    bootstrap: &Bootstrap,
    consent: &Consent,
) -> Result<(), Failure> {
    check_members(client, to, bootstrap).await?;
    let kafka = kafka::connect(client, bootstrap).await?;
    let wanted = members::committed(client, &kafka, from).await?;
    let committed = members::committed(client, &kafka, to).await?;
    if wanted.is_empty() {
        let why = format!("group {from} has no committed offsets");
        return Err(
            Failure::new(Exit::NotFound, "nothing to copy", why).next("walrusctl group list")
        );
    }
    let mut plan = Reset { group: to.to_owned(), done: false, items: Vec::new() };
    for offsets in wanted.chunk_by(|offset, other| offset.topic == other.topic) {
        let partitions: Vec<i32> = offsets.iter().map(|offset| offset.partition).collect();
        let bounds =
            kafka.bounds(&offsets[0].topic, &partitions, &committed, Position::Latest).await?;
        for copied in offsets {
            let index = copied.partition;
            plan.items.push(Move::new(&copied.topic, index, bounds[&index], copied.offset));
        }
    }
    let change = OffsetChange { plan, copied_from: Some(from), is_of_queue: wanted[0].is_of_queue };
    carry_out(&kafka, client, bootstrap, console, change, consent).await
}

/// The plan as a table. `records` has the record at each new offset, or is empty.
fn moves_text(plan: &Reset, records: &[String]) -> String {
    let mut head = vec![
        ("TOPIC/P", Flush::Left),
        ("OLD OFFSET", Flush::Right),
        ("NEW OFFSET", Flush::Right),
        ("READ AGAIN", Flush::Right),
        ("SKIPPED", Flush::Right),
    ];
    let count = |records: u64| if records == 0 { String::new() } else { records.to_string() };
    let row = |moved: &Move| {
        vec![
            format!("{}/{}", moved.topic, moved.partition),
            moved.now.map_or_else(String::new, |offset| offset.to_string()),
            moved.then.to_string(),
            count(moved.again),
            count(moved.skipped),
        ]
    };
    let mut rows: Vec<_> = plan.items.iter().map(row).collect();
    if !records.is_empty() {
        head.push(("NEXT RECORD", Flush::Left));
    }
    for (row, record) in rows.iter_mut().zip(records) {
        row.push(record.clone());
    }
    table(&head, &rows)
}

/// New offsets for a group.
struct OffsetChange<'a> {
    plan: Reset,
    copied_from: Option<&'a str>,
    /// Whether a missing group becomes a share group.
    is_of_queue: bool,
}

async fn carry_out(
    kafka: &walrus_kafka_client::Client,
    client: &Client,
    bootstrap: &Bootstrap,
    console: &Console,
    change: OffsetChange<'_>,
    consent: &Consent,
) -> Result<(), Failure> {
    let OffsetChange { mut plan, copied_from, is_of_queue } = change;
    if !plan.items.iter().any(Move::changes) {
        if consent.dry_run {
            return show_unchanged(console, &plan, &moves_text(&plan, &[]));
        }
        let text = "nothing to do: the group has these offsets already\n";
        return show_unchanged(console, &plan, text);
    }
    let change = match copied_from {
        Some(from) => format!("copy the offsets of group {from} to group {}", plan.group),
        None => format!("reset the offsets of group {}", plan.group),
    };
    let preview = Preview::new(Danger::Severe, change).effect(plan.summary());
    let mut records = Vec::new();
    if (consent.dry_run || consent.waits_for_answer(console)) && !console.is_json() {
        let registry = schema::of_records(client, bootstrap)?;
        records = Box::pin(next_records::describe(kafka, registry.as_ref(), &plan.items)).await;
    }
    let proposal = Proposal::new(consent, Journal::of_client_port(client, bootstrap), preview)
        .document(&plan)
        .details(moves_text(&plan, &records))
        .subject(&plan.group)
        .recheck(Recheck::WhenSent)
        .question(if copied_from.is_some() { "Copy them?" } else { "Reset it?" });
    let mut planned_ids = None;
    if consent.waits_for_answer(console) && !consent.dry_run {
        planned_ids = Some(topic_ids(kafka, &plan).await?);
    }
    let send = async || {
        if let Some(planned_ids) = &planned_ids {
            check_again(kafka, &plan, planned_ids).await?;
        }
        commit(kafka, &plan, is_of_queue).await
    };
    if proposal.carry_out(console, send).await?.is_none() {
        return Ok(());
    }
    plan.done = true;
    console.show(&plan, |plan| plan.summary() + "\n")
}

/// The same offsets mean other records in a later topic of the same name.
async fn topic_ids(
    kafka: &walrus_kafka_client::Client,
    plan: &Reset,
) -> Result<Vec<Uuid>, Failure> {
    let mut ids = Vec::new();
    for moves in plan.items.chunk_by(|one, next| one.topic == next.topic) {
        ids.push(kafka.topic(&moves[0].topic).await?.id);
    }
    Ok(ids)
}

/// # Errors
/// The group has committed since the plan was made, or a new offset no longer exists.
async fn check_again(
    kafka: &walrus_kafka_client::Client,
    plan: &Reset,
    planned_ids: &[Uuid],
) -> Result<(), Failure> {
    if topic_ids(kafka, plan).await? != planned_ids {
        return Err(outdated("a topic was deleted and created again"));
    }
    let committed = kafka.group_offsets(&plan.group).await?;
    for moves in plan.items.chunk_by(|one, next| one.topic == next.topic) {
        let topic = &moves[0].topic;
        let partitions: Vec<i32> = moves.iter().map(|planned| planned.partition).collect();
        let all = kafka.bounds(topic, &partitions, &committed, Position::Latest).await?;
        for Move { partition, now, then, .. } in moves {
            if all.get(partition).is_none_or(|bounds| bounds.now != *now || bounds.end < *then) {
                return Err(outdated(format!("the offsets of {topic}/{partition} have changed")));
            }
        }
    }
    Ok(())
}

/// The partitions to reset: the ones of `--topic`, otherwise all with a committed offset.
pub(in crate::cmd) async fn chosen(
    kafka: &walrus_kafka_client::Client,
    committed: &[GroupOffset],
    places: &[PartitionSelector],
) -> Result<BTreeMap<String, BTreeSet<i32>>, Failure> {
    let mut chosen = BTreeMap::<String, BTreeSet<i32>>::new();
    if places.is_empty() {
        for GroupOffset { topic, partition, .. } in committed {
            chosen.entry(topic.clone()).or_default().insert(*partition);
        }
    }
    for PartitionSelector { topic, partition } in places {
        let known =
            kafka.topic(topic).await?.partitions.into_iter().map(|partition| partition.index);
        let mut known: BTreeSet<i32> = known.collect();
        if let Some(partition) = partition {
            if !known.contains(partition) {
                let why =
                    format!("the last partition is {topic}/{}", known.last().copied().unwrap_or(0));
                let what = format!("partition {topic}/{partition} does not exist");
                return Err(Failure::new(Exit::NotFound, what, why));
            }
            known = BTreeSet::from([*partition]);
        }
        chosen.entry(topic.clone()).or_default().extend(known);
    }
    Ok(chosen)
}

async fn commit(
    kafka: &walrus_kafka_client::Client,
    plan: &Reset,
    is_of_queue: bool,
) -> Result<(), Failure> {
    let mut done = Vec::new();
    for (topic, offsets) in plan.commits() {
        let each = offsets.into_iter().map(|(partition, offset)| GroupOffset {
            topic: topic.to_owned(),
            partition,
            offset,
            metadata: String::new(),
            is_of_queue,
        });
        if let Err(why) = kafka.commit(&plan.group, &each.collect::<Vec<_>>()).await {
            let mut failure = changed_meanwhile(&plan.group, why);
            if !done.is_empty() {
                failure.message += &format!(" ({} is already reset)", done.join(", "));
            }
            return Err(failure);
        }
        done.push(topic);
    }
    Ok(())
}

/// Deletion of a group, as a plan or as a result.
#[derive(Debug, Serialize)]
struct Deletion {
    group: String,
    /// False for a plan.
    done: bool,
    /// The committed offsets that are deleted.
    items: Vec<Forgotten>,
}

impl Kind for Deletion {
    const KIND: &'static str = "GroupDeletion";
}

/// Deletes a group.
///
/// # Errors
/// The group does not exist or has members, the user declined, or the cluster refused.
pub(in crate::cmd) async fn delete(
    client: &Client,
    console: &Console,
    group: &str,
    bootstrap: &Bootstrap,
    consent: &Consent,
) -> Result<(), Failure> {
    if !check_members(client, group, bootstrap).await? {
        return Err(Failure::new(
            Exit::NotFound,
            "nothing to delete",
            format!("group {group} does not exist"),
        )
        .next("list the groups: walrusctl group list"));
    }
    let kafka = kafka::connect(client, bootstrap).await?;
    let forgotten = kafka.group_offsets(group).await?.into_iter().map(Forgotten::from);
    let mut plan = Deletion { group: group.to_owned(), done: false, items: forgotten.collect() };
    let preview = Preview::new(Danger::Severe, format!("delete group {group} with its offsets"));
    let proposal = Proposal::new(consent, Journal::of_client_port(client, bootstrap), preview)
        .document(&plan)
        .details(forgotten_text(&plan.items))
        .recheck(Recheck::Facts(vec![forgotten_text(&plan.items)]))
        .question(format!("Delete group {group}?"));
    let send =
        async || kafka.delete_group(group).await.map_err(|why| changed_meanwhile(group, why));
    if proposal.carry_out(console, send).await?.is_none() {
        return Ok(());
    }
    plan.done = true;
    console.show(&plan, |plan| format!("group {} is deleted\n", printable(&plan.group)))
}

/// Maps the errors that mean that a consumer has joined since the plan was made.
fn changed_meanwhile(group: &str, why: walrus_kafka_client::Error) -> Failure {
    match why.code() {
        Some(
            ResponseError::UnknownMemberId
            | ResponseError::IllegalGeneration
            | ResponseError::RebalanceInProgress
            | ResponseError::NonEmptyGroup,
        ) => has_members(group, "a consumer has joined in the meantime"),
        _ => why.into(),
    }
}

fn nothing_to_reset(group: &str, topics_are_named: bool) -> Failure {
    let why = format!("group {group} has no committed offsets there");
    Failure::new(Exit::NotFound, "nothing to reset", why).next(if topics_are_named {
        "use a position that does not depend on a committed offset, like --to earliest"
    } else {
        "name the topics to read with --topic TOPIC, or list the groups: walrusctl group list"
    })
}
