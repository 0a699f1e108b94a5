//! `walrusctl link rewind`: finds where mirrors have left their source, saves their records from
//! there on, and only then has them removed.

use std::{collections::BTreeMap, ops::Range};

use walrus_admin_api::{
    finding::count,
    link::{LinkAction, LinkPlan, LinkRequest, LinkState},
};
use walrus_admin_client::Client;
use walrus_kafka_client::{
    At, Codec, Error, Isolation, NewRecord, NewTopic, Producer, Reader, ResponseError, Uncommitted,
    Writing,
};
use walrus_link::compare::Comparison;
use walrus_types::{Offset, limits::BATCH_BYTES_MAX};

use super::{
    both::{Both, Place},
    change,
    status::ROUTE,
};
use crate::{
    cli::{LinkTopics, SourceLogin},
    failure::Failure,
    out::Console,
};

pub(super) async fn run(
    client: &Client,
    console: &Console,
    which: &LinkTopics,
    login: &SourceLogin,
) -> Result<(), Failure> {
    let (link, names) = change::chosen(client, which, &[]).await?;
    let both = Both::of(client, &link, login).await?;
    let mut plan = LinkPlan::default();
    let mut steps = Vec::new();
    for topic in link.topics.iter().filter(|it| names.contains(&it.sum.topic)) {
        for one in topic.partitions.iter().filter(|it| it.is_mirror) {
            let place @ (name, partition) = (topic.sum.topic.as_str(), one.partition);
            console.note(format_args!("comparing {name}/{partition}"));
            let offsets = diverged(&both, place).await?;
            if offsets.is_empty() && one.state != LinkState::Diverged {
                continue;
            }
            let action = LinkAction::Rewind { partition, offset: offsets.start, end: offsets.end };
            let request = LinkRequest {
                link: link.link.clone(),
                action,
                topics: vec![name.to_owned()],
                dry_run: true,
            };
            plan.changes.extend(client.send::<LinkPlan>(ROUTE, &request).await?.changes);
            plan.effects.push(format!(
                "{name}.diverged/{partition} gets the records of {} first",
                count(offsets.end.since(offsets.start), "offset")
            ));
            steps.push((place, offsets, request));
        }
    }
    if !change::agreed(console, &plan, which.consent)? {
        return Ok(());
    }
    for (place, offsets, request) in steps {
        save(&both.here, place, offsets).await?;
        client.send::<LinkPlan>(ROUTE, &LinkRequest { dry_run: false, ..request }).await?;
    }
    change::done(console, &LinkPlan { is_done: true, ..plan })
}

/// From the first offset that is not known to be equal to the end of the mirror.
async fn diverged(both: &Both, place: Place<'_>) -> Result<Range<Offset>, Error> {
    let end = both.here.offset(place.0, place.1, At::End).await?;
    let starts = both.offsets(place, At::Beginning).await?;
    let ends = both.offsets(place, At::End).await?;
    let common = starts.0.max(starts.1)..ends.0.min(end);
    let mut comparison = Comparison::new(both.is_compacted(place.0).await?);
    let found =
        both.compare(place, common.clone(), Isolation::Uncommitted, &mut comparison, drop).await?;
    // A transaction that only one cluster has committed differs from its first record on.
    let stable = both.offsets(place, At::Stable).await?;
    let decided =
        common.start..stable.0.min(stable.1).min(found.map_or(common.end, |it| it.offset));
    let torn = both
        .compare(place, decided, Isolation::Committed, &mut Comparison::new(true), drop)
        .await?;
    let first = found
        .iter()
        .chain(&comparison.of_keys())
        .chain(&torn)
        .map(|it| it.offset)
        .fold(common.end, Offset::min);
    // Without an equal record before it, the logs may have parted where the source keeps none.
    let first = if (found.is_some() || starts.0 > end) && comparison.records == 0 {
        starts.1
    } else {
        first
    };
    Ok(first..end)
}

/// Writes the records to the same partition of `TOPIC.diverged`, except the aborted ones.
async fn save(
    here: &walrus_kafka_client::Client,
    (topic, index): Place<'_>,
    offsets: Range<Offset>,
) -> Result<(), Error> {
    if offsets.is_empty() {
        return Ok(());
    }
    let configs = [
        ("retention.ms", "-1".to_owned()),
        ("retention.bytes", "-1".to_owned()),
        ("max.message.bytes", BATCH_BYTES_MAX.to_string()),
    ];
    let partitions = here.topic(topic).await?.partitions.len().try_into().ok();
    let new = NewTopic {
        name: format!("{topic}.diverged"),
        partitions,
        replication_factor: None,
        configs: configs.map(|(name, it)| (name.to_owned(), it)).into(),
    };
    here.create_topic(&new, false).await.or_else(|why| {
        if why.code() == Some(ResponseError::TopicAlreadyExists) { Ok(()) } else { Err(why) }
    })?;
    let writing = Writing { partition: Some(index), compression: Codec::None };
    let mut producer =
        Producer::new(here, here.topic_or_created(&new.name).await?, writing).await?;
    let [from, until] = [offsets.start, offsets.end].map(|it| BTreeMap::from([(index, it.0)]));
    let mut reader = Reader::new(here, topic, &from, Some(&until), Some(Isolation::Uncommitted));
    while let Some(page) = reader.next().await? {
        let mut records = Vec::new();
        let own = |bytes: Option<&[u8]>| bytes.map(<[u8]>::to_vec);
        page.visit(|record, outcome| {
            let headers = record
                .headers()
                .flatten()
                .map(|(name, it)| (String::from_utf8_lossy(name).into_owned(), own(it)));
            let headers: Vec<_> = headers
                .chain([("walrus.offset".to_owned(), Some(record.offset.to_string().into()))])
                .collect();
            records.extend(
                (outcome != Some(Uncommitted::Aborted))
                    .then(|| (record.timestamp, own(record.key), own(record.value), headers)),
            );
            true
        })?;
        for (timestamp, key, value, headers) in records {
            let headers: Vec<_> =
                headers.iter().map(|(name, it)| (name.as_str(), it.as_deref())).collect();
            producer
                .send(&NewRecord {
                    timestamp,
                    key: key.as_deref(),
                    value: value.as_deref(),
                    headers: &headers,
                })
                .await?;
        }
    }
    producer.flush().await
}
