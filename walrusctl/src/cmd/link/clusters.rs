//! Reads a partition of both clusters as a consumer does, for `verify` and `rewind`.
//!
//! This file only fetches and decodes. `walrus_link::compare` decides whether records are equal.

use std::{collections::VecDeque, fmt, ops::Range};

use futures::future::try_join;
use walrus_admin_api::link::LinkStatus;
use walrus_admin_client::Client;
use walrus_kafka_client::{At, Client as Kafka, Config, Error, Fetched, Isolation};
use walrus_link::{
    compare::{self, Comparison, Difference, Entry},
    whole_batches,
};
use walrus_types::Offset;

use super::source;
use crate::{
    cli::{Bootstrap, SourceLogin},
    cmd::kafka,
    failure::Failure,
};

/// The greatest size of a response. A single larger batch is still returned whole.
const FETCH_BYTES_MAX: i32 = 4 << 20;

/// The two clusters of a link.
#[derive(Debug)]
pub(super) struct Clusters {
    pub source: Kafka,
    pub here: Kafka,
}

/// The name of a partition, which is the same in both clusters.
#[derive(Debug, Clone, Copy)]
pub(super) struct TopicPartition<'a> {
    pub topic: &'a str,
    pub index: i32,
}

/// One kind of offset of a partition, such as its end, in both clusters.
#[derive(Debug, Clone, Copy)]
pub(super) struct OffsetPair {
    pub source: Offset,
    pub here: Offset,
}

impl TopicPartition<'_> {
    /// An offset of this partition in one cluster.
    pub(super) async fn offset(self, cluster: &Kafka, at: At) -> Result<Offset, Error> {
        cluster.offset(self.topic, self.index, at).await
    }
}

impl fmt::Display for TopicPartition<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.topic, self.index)
    }
}

impl OffsetPair {
    pub(super) fn min(self) -> Offset {
        self.source.min(self.here)
    }

    pub(super) fn max(self) -> Offset {
        self.source.max(self.here)
    }
}

impl Clusters {
    /// Connects to the source of `link`, and to the client port of the cluster of `client`.
    pub(super) async fn connect(
        client: &Client,
        link: &LinkStatus,
        login: &SourceLogin,
    ) -> Result<Self, Failure> {
        let source = source::of_link(link, login).await?;
        let here = kafka::connect(client, &Bootstrap::default()).await?;
        Ok(Self { source, here })
    }

    /// For a command that changes neither cluster.
    pub(super) fn only_looking(self) -> Self {
        Self { source: self.source.only_looking(), here: self.here.only_looking() }
    }

    /// Asks both clusters for an offset at the same time.
    pub(super) async fn offsets(
        &self,
        partition: TopicPartition<'_>,
        at: At,
    ) -> Result<OffsetPair, Error> {
        let (source, here) =
            try_join(partition.offset(&self.source, at), partition.offset(&self.here, at)).await?;
        Ok(OffsetPair { source, here })
    }

    /// Whether either cluster compacts the topic, and so may lack records that the other has.
    pub(super) async fn is_compacted(&self, topic: &str) -> Result<bool, Error> {
        let (source, here) =
            try_join(self.source.topic_configs(topic), self.here.topic_configs(topic)).await?;
        let compacts = |config: &Config| {
            config.name == "cleanup.policy"
                && config.value.as_ref().is_some_and(|policy| policy.contains("compact"))
        };
        Ok(source.iter().chain(&here).any(compacts))
    }

    /// Compares the records at `offsets`, and returns the first difference.
    ///
    /// `on_read` gets the number of offsets that each step has read, for a progress line.
    pub(super) async fn compare(
        &self,
        partition: TopicPartition<'_>,
        offsets: Range<Offset>,
        isolation: Isolation,
        comparison: &mut Comparison,
        on_read: impl Fn(u64),
    ) -> Result<Option<Difference>, Error> {
        let mut source = EntryReader::new(&self.source, partition, offsets.clone(), isolation);
        let mut here = EntryReader::new(&self.here, partition, offsets, isolation);
        loop {
            // The comparison takes a side without entries for one that has ended.
            if source.entries.is_empty() || here.entries.is_empty() {
                let before = here.unread.start;
                try_join(source.fill(), here.fill()).await?;
                on_read(here.unread.start.since(before));
            }
            match comparison.step([&mut source.entries, &mut here.entries]) {
                Ok(true) => {}
                Ok(false) => return Ok(None),
                Err(difference) => return Ok(Some(difference)),
            }
        }
    }

    /// Takes the keys out of `comparison` that have a record from `from` on in either cluster.
    ///
    /// Compaction may have removed the older records of such a key in only one cluster, which is no
    /// difference.
    pub(super) async fn ignore_rewritten_keys(
        &self,
        partition: TopicPartition<'_>,
        from: Offset,
        comparison: &mut Comparison,
    ) -> Result<(), Error> {
        for cluster in [&self.source, &self.here] {
            let stable = partition.offset(cluster, At::Stable).await?;
            let mut reader =
                EntryReader::new(cluster, partition, from..stable, Isolation::Committed);
            while !reader.unread.is_empty() {
                reader.fill().await?;
                for entry in reader.entries.drain(..) {
                    comparison.later(&entry);
                }
            }
        }
        Ok(())
    }
}

/// Reads a range of offsets from one cluster. It decodes one batch at a time, to limit the memory.
struct EntryReader<'a> {
    cluster: &'a Kafka,
    partition: TopicPartition<'a>,
    isolation: Isolation,
    /// The offsets that are not decoded yet.
    unread: Range<Offset>,
    /// The last response, without the batches that are decoded.
    fetched: Fetched,
    /// The decoded entries that the caller has not taken yet.
    entries: VecDeque<Entry>,
}

impl<'a> EntryReader<'a> {
    fn new(
        cluster: &'a Kafka,
        partition: TopicPartition<'a>,
        offsets: Range<Offset>,
        isolation: Isolation,
    ) -> Self {
        Self {
            cluster,
            partition,
            isolation,
            unread: offsets,
            fetched: Fetched::default(),
            entries: VecDeque::new(),
        }
    }

    /// Reads until there are entries, or the range has ended.
    async fn fill(&mut self) -> Result<(), Error> {
        let mut fetched_from = None;
        while self.entries.is_empty() && !self.unread.is_empty() {
            if self.decode_batch()? {
                continue;
            }
            let from = self.unread.start;
            // The same request would get the same response, and this loop would never end.
            if fetched_from == Some(from) {
                return Err(self.unreadable(format!("the response has no batch for offset {from}")));
            }
            fetched_from = Some(from);
            let TopicPartition { topic, index } = self.partition;
            self.fetched =
                self.cluster.fetch(topic, index, from, FETCH_BYTES_MAX, self.isolation).await?;
        }
        Ok(())
    }

    /// Decodes the next batch of the last response. Returns false if no whole batch is left.
    fn decode_batch(&mut self) -> Result<bool, Error> {
        let Range { start, end } = self.unread;
        let batches = self.fetched.batches.clone();
        let Some(batch) = whole_batches(&batches, start).next() else { return Ok(false) };
        let (header, bytes) = batch.map_err(|why| self.unreadable(why))?;
        let is_aborted = self.fetched.aborted.contains(&header.base_offset.0);
        self.entries = compare::entries((header, bytes), start, is_aborted)
            .map_err(|why| self.unreadable(why))?;
        self.entries.retain(|entry| entry.offset < end);
        self.unread.start = header.end().clamp(start, end);
        self.fetched.batches = batches.slice(header.batch_bytes..);
        Ok(true)
    }

    fn unreadable(&self, why: impl fmt::Display) -> Error {
        Error::Records { about: self.partition.to_string(), why: why.to_string() }
    }
}
