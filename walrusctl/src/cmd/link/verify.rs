//! `walrusctl link verify`. Of the link it uses only the names of the topics, and who writes them.

use std::{cell::RefCell, ops::Range};

use futures::{StreamExt as _, stream};
use serde::Serialize;
use walrus_admin_api::{
    Kind,
    finding::count,
    link::{LinkAction, LinkPartition, LinkPlan, LinkRequest, LinkState},
    printable,
};
use walrus_admin_client::Client;
use walrus_kafka_client::{At, Error, Isolation};
use walrus_link::{
    compare::{Comparison, KEYS_MAX},
    settings::Patterns,
};
use walrus_types::Offset;

use super::{
    both::Both,
    status::{self, ROUTE},
};
use crate::{
    cli::SourceLogin,
    failure::{Exit, Failure},
    out::{
        Console,
        Flush::{Left, Right},
        table,
    },
    progress::Progress,
};

const AT_ONCE_MAX: usize = 4;

#[derive(Debug, Serialize)]
struct Verification {
    items: Vec<Compared>,
}

impl Kind for Verification {
    const KIND: &'static str = "LinkVerification";
}

#[derive(Debug, Default, Serialize)]
struct Compared {
    topic: String,
    partition: i32,
    from: i64,
    to: i64,
    records: u64,
    differs_at: Option<Offset>,
    difference: Option<String>,
    /// Why it is not known whether the records are equal.
    failure: Option<String>,
    not_compared: Vec<String>,
}

pub(super) async fn run(
    client: &Client,
    console: &Console,
    name: &str,
    topics: String,
    login: &SourceLogin,
) -> Result<(), Failure> {
    let mut link = status::one(client, name).await?;
    let wanted = Patterns(topics);
    link.topics.retain(|it| wanted.matches(&it.sum.topic));
    if link.topics.is_empty() {
        return Err(Failure::new(
            Exit::NotFound,
            "nothing was compared",
            "the link has no such topics",
        )
        .next("walrusctl link status"));
    }
    let both = Both::of(client, &link, login).await?;
    let all: Vec<_> = link
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|it| (&topic.sum.topic, it)))
        .collect();
    let progress = RefCell::new((Progress::new(console, "partitions", all.len() as u64), 0, 0));
    let passed = |partitions, offsets| {
        let (line, done, read) = &mut *progress.borrow_mut();
        (*done, *read) = (*done + partitions, *read + offsets);
        line.at(*done, &count(*read, "offset"));
    };
    let each = stream::iter(all).map(async |(topic, one)| {
        let mut result =
            Compared { topic: topic.clone(), partition: one.partition, ..Compared::default() };
        result.failure = result
            .fill(&both, one, |offsets| passed(0, offsets))
            .await
            .err()
            .map(|why| why.to_string());
        passed(1, 0);
        result
    });
    let report = Verification { items: each.buffered(AT_ONCE_MAX).collect().await };
    drop(progress);
    console.show(&report, text)?;
    for of_topic in report.items.chunk_by(|a, b| a.topic == b.topic) {
        let is_equal = of_topic.iter().all(|it| it.difference.is_none());
        let request = LinkRequest {
            link: name.to_owned(),
            action: LinkAction::Verified { is_equal },
            topics: vec![of_topic[0].topic.clone()],
            dry_run: false,
        };
        if (!is_equal || of_topic.iter().all(|it| it.failure.is_none()))
            && let Err(why) = client.send::<LinkPlan>(ROUTE, &request).await
        {
            console.note(format_args!("the cluster has not recorded the result: {why}"));
            break;
        }
    }
    let first = |of: fn(&Compared) -> Option<&String>| {
        report
            .items
            .iter()
            .find_map(|it| Some(format!("{}/{}: {}", it.topic, it.partition, of(it)?)))
    };
    if let Some(why) = first(|it| it.difference.as_ref()) {
        return Err(Failure::new(Exit::Differs, "the clusters differ", why)
            .next("walrusctl link rewind TOPIC --dry-run"));
    }
    first(|it| it.failure.as_ref())
        .map_or(Ok(()), |why| Err(Failure::new(Exit::NotProven, "not all was compared", why)))
}

impl Compared {
    async fn fill(
        &mut self,
        both: &Both,
        one: &LinkPartition,
        passed: impl Fn(u64),
    ) -> Result<(), Error> {
        let place = (self.topic.as_str(), self.partition);
        let starts = both.offsets(place, At::Beginning).await?;
        let stable = both.offsets(place, At::Stable).await?;
        // Ours first: a mirror is never ahead of what its source has afterwards.
        let ours = both.here.offset(place.0, place.1, At::End).await?;
        let theirs = both.source.offset(place.0, place.1, At::End).await?;
        let from = starts.0.max(starts.1);
        let is_compacted = both.is_compacted(place.0).await?;
        let to = stable.0.min(stable.1).max(from);
        (self.from, self.to) = (from.0, to.0);
        let skipped = [
            (starts.0.min(starts.1)..from, "only one cluster keeps them"),
            (to..theirs, "they are not copied yet, or in an open transaction"),
        ];
        let sentence = |(it, why): (Range<Offset>, &str)| {
            (!it.is_empty()).then(|| format!("offsets {} to {}: {why}", it.start, it.end.plus(-1)))
        };
        self.not_compared = skipped.into_iter().filter_map(sentence).collect();
        let mut comparison = Comparison::new(is_compacted);
        let mut found =
            both.compare(place, from..to, Isolation::Committed, &mut comparison, passed).await?;
        if found.is_none() && comparison.of_keys().is_some() {
            both.excuse_later(place, to, &mut comparison).await?;
            found = comparison.of_keys();
        }
        let at = |offset, what| walrus_link::compare::Difference { offset, what };
        let found = found
            .or((one.is_mirror && ours > theirs)
                .then(|| at(theirs, "the source ends here, and the mirror goes on")))
            .or((!one.is_mirror && theirs > ours && one.state != LinkState::Reversed)
                .then(|| at(ours, "only the source has a record")));
        (self.records, self.differs_at, self.difference) =
            (comparison.records, found.map(|it| it.offset), found.map(|it| it.to_string()));
        let count = async |client: &walrus_kafka_client::Client| {
            Ok::<_, Error>(client.topic(place.0).await?.partitions.len())
        };
        let why = if place.1 == 0 && count(&both.source).await? > count(&both.here).await? {
            "the topic has more partitions at the source".to_owned()
        } else if comparison.lacks_keys {
            format!("only the first {KEYS_MAX} keys were compared")
        } else if from == to && stable.0 > to {
            "none of its records is copied yet".to_owned()
        } else {
            return Ok(());
        };
        Err(Error::Records { about: "it is not proven".into(), why })
    }
}

fn text(report: &Verification) -> String {
    let rows = report.items.iter().map(|it| {
        let result = it.difference.as_ref().or(it.failure.as_ref()).map_or("equal", String::as_str);
        vec![
            format!("{}/{}", it.topic, it.partition),
            it.from.to_string(),
            it.to.to_string(),
            it.records.to_string(),
            result.to_owned(),
        ]
    });
    let mut text = table(
        &[
            ("PARTITION", Left),
            ("FROM", Right),
            ("TO", Right),
            ("RECORDS", Right),
            ("RESULT", Left),
        ],
        &rows.collect::<Vec<_>>(),
    );
    for one in &report.items {
        text.extend(one.not_compared.iter().map(|what| {
            format!("not compared: {}/{} {what}\n", printable(&one.topic), one.partition)
        }));
    }
    text
}
