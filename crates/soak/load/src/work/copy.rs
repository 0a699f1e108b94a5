//! Consume-transform-produce: a member writes a record for each that it has received, and commits
//! their offsets in the same transaction.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use rdkafka::consumer::ConsumerGroupMetadata;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use walrus_playbook::spec::{Consume, CopyTo};

use super::reader::Reader;
use super::shared::Work;
use super::transaction::{Ended, Transactor};
use super::writer::{Planned, Writer};
use crate::client::Producing;
use crate::payload::Payloads;

const VALUE_BYTES: u32 = 32;

/// The producer of a member.
pub(super) struct Copier {
    work: Arc<Work>,
    from: String,
    /// The topic and the number of its partitions.
    to: (String, i32),
    transactor: Transactor,
    writer: Writer,
    filling: Payloads,
}

impl Copier {
    /// `None`: the workload ends.
    pub(super) fn start(
        work: &Arc<Work>,
        consume: &Consume,
        copy: &CopyTo,
        number: u32,
    ) -> Result<Option<Self>> {
        let producing = Producing { idempotence: true, ..Producing::default() };
        let mut config = work.cluster.with(&consume.client_config).producer(&producing)?;
        // If the group's coordinator was away, `send_offsets_to_transaction` of librdkafka 2.12 may
        // ignore its timeout. It looks for the coordinator again only when a connection changes.
        config.set("connections.max.idle.ms", "5000");
        let mut transactor = Transactor::new(work, config, copy.transactions, number);
        let Some(partitions) = work.partitions(&copy.topic)? else { return Ok(None) };
        let Some(writer) = transactor.writer((&copy.topic, partitions))? else { return Ok(None) };
        Ok(Some(Self {
            work: Arc::clone(work),
            from: consume.topic.clone(),
            to: (copy.topic.clone(), partitions),
            transactor,
            writer,
            filling: Payloads::new(usize::try_from(VALUE_BYTES)?, 1),
        }))
    }

    /// Copies the records at these partitions and offsets in one transaction. Returns whether it is
    /// known to be committed. If not, the member has to go back to the group's offsets.
    pub(super) fn copy(
        &mut self,
        records: &[(i32, i64)],
        reader: &Reader,
        group: &ConsumerGroupMetadata,
    ) -> Result<bool> {
        let mut ended = Ended::Dead;
        let next: BTreeMap<i32, i64> = records.iter().map(|(p, offset)| (*p, offset + 1)).collect();
        if let Some(transaction) = self.writer.begin() {
            for &(from, offset) in records {
                reader.consumed(from, offset, transaction);
                let planned =
                    Planned::plain(from % self.to.1, self.work.clock.now_us(), VALUE_BYTES);
                self.writer.send_or_wait(&planned, &mut self.filling)?;
            }
            let mut offsets = TopicPartitionList::new();
            for (partition, next) in &next {
                offsets.add_partition_offset(&self.from, *partition, Offset::Offset(*next))?;
            }
            ended = self.transactor.end(&mut self.writer, Some((&offsets, group)));
        }
        match ended {
            Ended::Committed => next.into_iter().for_each(|(p, next)| reader.committed(p, next)),
            Ended::Aborted => {}
            Ended::Dead => {
                if let Some(writer) = self.transactor.writer((&self.to.0, self.to.1))? {
                    self.writer = writer;
                }
            }
        }
        Ok(ended == Ended::Committed)
    }
}
