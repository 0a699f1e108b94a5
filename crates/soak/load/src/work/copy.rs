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
    source_topic: String,
    target_topic: String,
    target_partitions: i32,
    transactor: Transactor,
    writer: Writer,
    payloads: Payloads,
}

impl Copier {
    /// Starts the producer of member `number`. Returns `None` if the workload ends first.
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
        // After all brokers were down, starting over from the bootstrap servers makes that much likelier.
        config.set("metadata.recovery.strategy", "none");
        let mut transactor = Transactor::new(work, config, copy.transactions, number);
        let Some(partitions) = work.partitions(&copy.topic)? else { return Ok(None) };
        let Some(writer) = transactor.writer((&copy.topic, partitions))? else { return Ok(None) };
        Ok(Some(Self {
            work: Arc::clone(work),
            source_topic: consume.topic.clone(),
            target_topic: copy.topic.clone(),
            target_partitions: partitions,
            transactor,
            writer,
            payloads: Payloads::new(usize::try_from(VALUE_BYTES)?, 1),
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
        let next_offsets: BTreeMap<i32, i64> =
            records.iter().map(|(partition, offset)| (*partition, offset + 1)).collect();
        if let Some(transaction) = self.writer.begin() {
            for &(partition, offset) in records {
                reader.consumed(partition, offset, transaction);
                let target = partition % self.target_partitions;
                let planned = Planned::plain(target, self.work.clock.now_us(), VALUE_BYTES);
                self.writer.send_or_wait(&planned, &mut self.payloads)?;
            }
            let mut offsets = TopicPartitionList::new();
            for (partition, next) in &next_offsets {
                offsets.add_partition_offset(
                    &self.source_topic,
                    *partition,
                    Offset::Offset(*next),
                )?;
            }
            ended = self.transactor.end(&mut self.writer, Some((&offsets, group)));
        }
        match ended {
            Ended::Committed => {
                for (partition, next) in next_offsets {
                    reader.committed(partition, next);
                }
            }
            Ended::Aborted => {}
            Ended::Dead => {
                let target = (self.target_topic.as_str(), self.target_partitions);
                if let Some(writer) = self.transactor.writer(target)? {
                    self.writer = writer;
                }
            }
        }
        Ok(ended == Ended::Committed)
    }
}
