//! Prints the records of topics, each in the form that the tool gives it.

use std::{collections::BTreeMap, time::Duration};

use futures::{StreamExt as _, stream};
use tokio::time::{Instant, timeout_at};
use walrus_kafka_client::{At, Client, Isolation, Page, Reader, Record, ResponseError, Topic};

use crate::{
    cluster::indexes,
    failure::{Failure, Result},
    output::print,
};

/// Where a partition is read first, unless the group has an offset for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    /// This many offsets after the first record.
    AfterFirst(i64),
    /// This many offsets before the end.
    BeforeEnd(i64),
    Offset(i64),
}

impl Start {
    pub(crate) const BEGINNING: Self = Self::AfterFirst(0);
    pub(crate) const END: Self = Self::BeforeEnd(0);

    fn between(self, first: i64, end: i64) -> i64 {
        let offset = match self {
            Self::AfterFirst(count) => first.saturating_add(count),
            Self::BeforeEnd(count) => end.saturating_sub(count),
            Self::Offset(offset) => offset,
        };
        offset.min(end).max(first)
    }
}

/// What to read, and when to stop.
#[derive(Debug)]
pub(crate) struct Consumption<'a> {
    /// All partitions if it is empty.
    pub(crate) partitions: &'a [i32],
    pub(crate) start: Start,
    /// Whether records that are written later are read too.
    pub(crate) follows: bool,
    pub(crate) isolation: Isolation,
    /// Reading begins at the offsets of this group. The tool does not become a member.
    pub(crate) group: Option<&'a str>,
    /// Whether the group's offsets follow what was printed.
    pub(crate) commits: bool,
    pub(crate) records_max: Option<u64>,
    /// Reading ends after this time without a record.
    pub(crate) idle_max: Option<Duration>,
}

impl Consumption<'_> {
    /// Prints what `write` makes of each record, and returns the number of records.
    pub(crate) async fn run(
        &self,
        client: &Client,
        topics: &[Topic],
        write: impl Fn(&Page, &Record<'_>, &mut Vec<u8>),
    ) -> Result<u64> {
        let mut readers = Vec::new();
        for topic in topics {
            let reader = self.reader(client, topic).await?;
            readers.push(Box::pin(stream::unfold(reader, async |mut reader| {
                Some((reader.next().await.transpose()?, reader))
            })));
        }
        let mut pages = stream::select_all(readers);
        let records_max = self.records_max.unwrap_or(u64::MAX);
        let mut records = 0;
        let mut last_record = Instant::now();
        while records < records_max {
            let page = match self.idle_max {
                Some(idle) => timeout_at(last_record + idle, pages.next()).await.unwrap_or(None),
                None => pages.next().await,
            };
            let Some(page) = page.transpose()? else { break };
            let mut text = Vec::new();
            let mut next = page.next;
            page.visit(|record, _| {
                write(&page, record, &mut text);
                records += 1;
                if records == records_max {
                    next = record.offset.0 + 1;
                }
                records < records_max
            })?;
            if !text.is_empty() {
                print(text)?;
                last_record = Instant::now();
            }
            self.commit(client, &page.topic, &BTreeMap::from([(page.partition, next)])).await?;
        }
        Ok(records)
    }

    async fn reader(&self, client: &Client, topic: &Topic) -> Result<Reader> {
        let name = &topic.name;
        let mut partitions = indexes(topic);
        if let Some(missing) = self.partitions.iter().find(|index| !partitions.contains(index)) {
            return Err(Failure::new(format!("topic {name} has no partition {missing}")));
        }
        if !self.partitions.is_empty() {
            partitions = self.partitions.to_vec();
        }
        let end = if self.isolation == Isolation::Committed { At::Stable } else { At::End };
        let ends = client.offsets(name, &partitions, end).await?;
        let mut from = client.offsets(name, &partitions, At::Beginning).await?;
        for (index, offset) in &mut from {
            *offset = self.start.between(*offset, ends.get(index).copied().unwrap_or(*offset));
        }
        if let Some(group) = self.group {
            for committed in client.group_offsets(group).await? {
                if committed.topic == *name && from.contains_key(&committed.partition) {
                    from.insert(committed.partition, committed.offset);
                }
            }
        }
        // This fails before anything is printed if the group has members.
        self.commit(client, name, &from).await?;
        let until = if self.follows { None } else { Some(&ends) };
        Ok(Reader::new(client, name, &from, until, Some(self.isolation)))
    }

    async fn commit(&self, client: &Client, topic: &str, next: &BTreeMap<i32, i64>) -> Result<()> {
        let (Some(group), true) = (self.group, self.commits) else { return Ok(()) };
        match client.commit_offsets(group, topic, next).await {
            Err(why) if why.code() == Some(ResponseError::UnknownMemberId) => {
                let what = format!("group {group} has members, and this tool cannot join them");
                Err(Failure::new(what).next("stop the members, or use another group"))
            }
            committed => Ok(committed?),
        }
    }
}
