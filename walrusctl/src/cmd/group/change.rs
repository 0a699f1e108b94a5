//! `walrusctl group reset` and `walrusctl group delete`: the plan, the question, the change.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use walrus_admin_api::{
    Code, Kind, escape,
    group::{GroupMember, GroupStatus},
    printable,
};
use walrus_admin_client::Client;
use walrus_kafka_client::{At, GroupOffset, ResponseError};

use super::plan::{Bounds, Move, Reset};
use crate::{
    cli::{Bootstrap, Consent, Place, Position},
    cmd::kafka,
    consent::confirm,
    failure::{Exit, Failure},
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
    places: &[Place],
    consent: Consent,
) -> Result<(), Failure> {
    check_members(client, group, bootstrap).await?;
    let kafka = kafka::connect(client, bootstrap).await?;
    let committed = kafka.group_offsets(group).await?;
    let mut plan = Reset { group: group.to_owned(), done: false, items: Vec::new() };
    for (topic, partitions) in chosen(&kafka, &committed, places).await? {
        let partitions: Vec<i32> = partitions.into_iter().collect();
        let begins = kafka.offsets(&topic, &partitions, At::Beginning).await?;
        let ends = kafka.offsets(&topic, &partitions, At::End).await?;
        let times = match to {
            Position::Time(time) => kafka.offsets(&topic, &partitions, At::Time(time.0)).await?,
            _ => BTreeMap::new(),
        };
        for partition in partitions {
            let is_it = |one: &&GroupOffset| one.topic == topic && one.partition == partition;
            let bounds = Bounds {
                begin: begins.get(&partition).copied().unwrap_or(0),
                end: ends.get(&partition).copied().unwrap_or(0),
                now: committed.iter().find(is_it).map(|one| one.offset),
                at_time: times.get(&partition).copied(),
            };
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
    if consent.dry_run {
        return console.show(&plan, Reset::text);
    }
    if !plan.items.iter().any(Move::changes) {
        return console
            .show(&plan, |_| "nothing to do: the group has these offsets already\n".to_owned());
    }
    console.note(plan.text().trim_end());
    confirm(console, consent.yes, format_args!("{}. Reset it?", plan.summary()))?;
    commit(&kafka, &plan).await?;
    plan.done = true;
    console.show(&plan, |plan| plan.summary() + "\n")
}

/// The partitions to reset: the ones of `--topic`, otherwise all with a committed offset.
async fn chosen(
    kafka: &walrus_kafka_client::Client,
    committed: &[GroupOffset],
    places: &[Place],
) -> Result<BTreeMap<String, BTreeSet<i32>>, Failure> {
    let mut chosen = BTreeMap::<String, BTreeSet<i32>>::new();
    if places.is_empty() {
        for GroupOffset { topic, partition, .. } in committed {
            chosen.entry(topic.clone()).or_default().insert(*partition);
        }
    }
    for Place { topic, partition } in places {
        let known = kafka.topic(topic).await?.partitions.into_iter().map(|one| one.index);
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

async fn commit(kafka: &walrus_kafka_client::Client, plan: &Reset) -> Result<(), Failure> {
    let mut topics = BTreeMap::<&str, BTreeMap<i32, i64>>::new();
    for one in plan.items.iter().filter(|one| one.changes()) {
        topics.entry(&one.topic).or_default().insert(one.partition, one.then);
    }
    let mut done = Vec::new();
    for (topic, offsets) in topics {
        if let Err(why) = kafka.commit_offsets(&plan.group, topic, &offsets).await {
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

#[derive(Debug, Serialize)]
struct Forgotten {
    topic: String,
    partition: i32,
    offset: i64,
}

impl Kind for Deletion {
    const KIND: &'static str = "GroupDeletion";
}

impl Deletion {
    fn text(&self) -> String {
        let head = [("TOPIC/P", Flush::Left), ("COMMITTED OFFSET", Flush::Right)];
        let row = |one: &Forgotten| {
            vec![format!("{}/{}", one.topic, one.partition), one.offset.to_string()]
        };
        table(&head, &self.items.iter().map(row).collect::<Vec<_>>())
    }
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
    consent: Consent,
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
    let forgotten = kafka.group_offsets(group).await?.into_iter();
    let forgotten = forgotten.map(|GroupOffset { topic, partition, offset }| Forgotten {
        topic,
        partition,
        offset,
    });
    let mut plan = Deletion { group: group.to_owned(), done: false, items: forgotten.collect() };
    if consent.dry_run {
        return console.show(&plan, Deletion::text);
    }
    console.note(plan.text().trim_end());
    confirm(console, consent.yes, format_args!("Delete group {group}?"))?;
    kafka.delete_group(group).await.map_err(|why| changed_meanwhile(group, why))?;
    plan.done = true;
    console.show(&plan, |plan| format!("group {} is deleted\n", printable(&plan.group)))
}

/// Returns whether the group exists. With `--bootstrap` the admin port may be unreachable; then
/// only the group coordinator checks for members, when the change is sent.
///
/// # Errors
/// The group has members.
async fn check_members(
    client: &Client,
    group: &str,
    bootstrap: &Bootstrap,
) -> Result<bool, Failure> {
    let asked = client.get::<GroupStatus>(&format!("/v1/groups/{}", escape(group))).await;
    match asked {
        Ok(status) if status.member_list.is_empty() => Ok(true),
        Ok(status) => Err(has_members(group, &who(&status.member_list))),
        Err(why) if why.refusal().is_some_and(|refusal| refusal.code == Code::NotFound) => {
            Ok(false)
        }
        Err(why) if why.is_passing() && !bootstrap.addresses.is_empty() => Ok(true),
        Err(why) => Err(why.into()),
    }
}

/// Formats the first few members by client ID and host.
fn who(members: &[GroupMember]) -> String {
    const SHOWN: usize = 3;
    let name = |member: &GroupMember| format!("{} at {}", member.client_id, member.client_host);
    let mut names: Vec<String> = members.iter().take(SHOWN).map(name).collect();
    if members.len() > SHOWN {
        names.push(format!("{} more", members.len() - SHOWN));
    }
    format!("it has {} members: {}", members.len(), names.join(", "))
}

fn has_members(group: &str, who: &str) -> Failure {
    Failure::new(Exit::Refused, format_args!("group {group} is in use"), who).next(format!(
        "stop its consumers, wait until walrusctl group get {group} shows no members (a killed \
         consumer stays for its session.timeout.ms), then repeat the command"
    ))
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
