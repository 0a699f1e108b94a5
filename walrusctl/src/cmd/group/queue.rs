//! `walrusctl group release` and `walrusctl group resend`.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use walrus_admin_api::{
    Kind,
    definition::Definition,
    escape,
    finding::count,
    queue::{LETTER_HEADER, OFFSETS_MAX, Redelivery},
};
use walrus_admin_client::Client;
use walrus_config::group::DEAD_LETTER_TOPIC;
use walrus_kafka_client::{At, Client as Kafka, Reader, Record};
use walrus_types::{Offset, PartitionIndex, TimestampMs};

use crate::{
    cli::{Bootstrap, Consent, Place},
    cmd::kafka,
    consent::confirm,
    failure::{Exit, Failure},
    out::{Console, Flush, table},
};

const LETTERS_MAX: usize = 1_000_000;

/// As a plan or as a result.
#[derive(Debug, Default, Serialize)]
struct Resend {
    done: bool,
    items: Vec<Redelivery>,
    /// Letters whose records are not in the log any more.
    gone: usize,
}

impl Kind for Resend {
    const KIND: &'static str = "GroupResend";
}

pub(in crate::cmd) async fn release(
    client: &Client,
    console: &Console,
    group: &str,
    Place { topic, partition }: Place,
    offsets: Vec<i64>,
) -> Result<(), Failure> {
    let partition = partition.ok_or_else(|| {
        Failure::new(Exit::Usage, "the partition is missing", format!("write it like {topic}/0"))
    })?;
    let what = Redelivery {
        topic,
        partition: PartitionIndex(partition),
        offsets: offsets.into_iter().map(Offset).collect(),
        finished: false,
    };
    console.show(&send(client, group, &what).await?, |it| {
        format!("released {}\n", count(it.offsets.len(), "record"))
    })
}

pub(in crate::cmd) async fn resend(
    client: &Client,
    console: &Console,
    group: &str,
    bootstrap: &Bootstrap,
    since: TimestampMs,
    consent: Consent,
) -> Result<(), Failure> {
    let configs = client.get::<Definition>("/v1/definition").await?.groups;
    let Some(source) =
        configs.get(group).and_then(|it| it.get(DEAD_LETTER_TOPIC)).filter(|it| !it.is_empty())
    else {
        return Err(Failure::new(
            Exit::NotFound,
            "nothing to send",
            format!("group {group} has no {DEAD_LETTER_TOPIC}"),
        ));
    };
    let kafka = kafka::connect(client, bootstrap).await?;
    let mut plan = Resend::default();
    for ((topic, index), mut offsets) in letters(&kafka, source, group, since).await? {
        let start = kafka.offsets(&topic, &[index], At::Beginning).await?[&index];
        let there = Vec::from_iter(offsets.split_off(&Offset(start)));
        plan.gone += offsets.len();
        plan.items.extend(there.chunks(OFFSETS_MAX).map(|some| Redelivery {
            topic: topic.clone(),
            partition: PartitionIndex(index),
            offsets: some.to_vec(),
            finished: true,
        }));
    }
    if plan.gone > 0 {
        console.note(format_args!(
            "leaving out {} that retention has deleted; copy them from {source}",
            count(plan.gone, "record")
        ));
    }
    let sum = |some: &[Redelivery]| {
        count(some.iter().map(|it| it.offsets.len()).sum::<usize>(), "record")
    };
    if consent.dry_run {
        return console.show(&plan, text);
    }
    if !plan.items.is_empty() {
        console.note(text(&plan).trim_end());
        confirm(console, consent.yes, format_args!("Deliver {} again?", sum(&plan.items)))?;
    }
    for (at, item) in plan.items.iter().enumerate() {
        if let Err(mut failure) = send(client, group, item).await {
            failure.message +=
                &format!(" (the first {} of the plan were sent)", sum(&plan.items[..at]));
            return Err(failure);
        }
    }
    plan.done = true;
    console.show(&plan, |plan| format!("sent {} again\n", sum(&plan.items)))
}

async fn send(client: &Client, group: &str, what: &Redelivery) -> Result<Redelivery, Failure> {
    Ok(client.send(&format!("/v1/groups/{}/redeliver", escape(group)), what).await?)
}

/// The records that the letters of a group name.
async fn letters(
    kafka: &Kafka,
    topic: &str,
    group: &str,
    since: TimestampMs,
) -> Result<BTreeMap<(String, i32), BTreeSet<Offset>>, Failure> {
    let partitions: Vec<i32> =
        kafka.topic(topic).await?.partitions.iter().map(|it| it.index).collect();
    let from = kafka.offsets(topic, &partitions, At::Time(since.0.max(0))).await?;
    let mut reader = Reader::new(
        kafka,
        topic,
        &from,
        Some(&kafka.offsets(topic, &partitions, At::End).await?),
        None,
    );
    let mut all = BTreeMap::<_, BTreeSet<_>>::new();
    while let Some(page) = reader.next().await? {
        page.visit(|letter, _| {
            if let Some((place, offset)) = origin(letter, group) {
                all.entry(place).or_default().insert(offset);
            }
            true
        })?;
        if all.values().map(BTreeSet::len).sum::<usize>() > LETTERS_MAX {
            return Err(Failure::new(
                Exit::Refused,
                "nothing was sent",
                format!("there are more than {LETTERS_MAX} letters"),
            )
            .next("choose a later --since, or use walrusctl group reset"));
        }
    }
    Ok(all)
}

fn origin(letter: &Record<'_>, group: &str) -> Option<((String, i32), Offset)> {
    let header = |name: &str| {
        str::from_utf8(
            letter
                .headers()
                .flatten()
                .find(|it| it.0.strip_prefix(LETTER_HEADER.as_bytes()) == Some(name.as_bytes()))?
                .1?,
        )
        .ok()
    };
    header("group").filter(|it| *it == group)?;
    Some((
        (header("topic")?.to_owned(), header("partition")?.parse().ok()?),
        Offset(header("offset")?.parse().ok()?),
    ))
}

fn text(plan: &Resend) -> String {
    let head =
        [("TOPIC/P", Flush::Left), ("RECORDS", Flush::Right), ("FIRST OFFSET", Flush::Right)];
    let row = |it: &Redelivery| {
        vec![
            format!("{}/{}", it.topic, it.partition),
            it.offsets.len().to_string(),
            it.offsets[0].to_string(),
        ]
    };
    table(&head, &plan.items.iter().map(row).collect::<Vec<_>>())
}
