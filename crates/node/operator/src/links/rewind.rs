//! The checks before a rewind.

use std::ops::Range;

use walrus_admin_api::{ApiError, Code, finding::count, in_shell};
use walrus_kafka_client::At;
use walrus_link::bounds;
use walrus_links::source::{Contact, Halt, Source};
use walrus_metadata::{LinkChange, PartitionStep};
use walrus_types::{Offset, PartitionIndex, TopicPartition};

use super::requests::Planner;
use crate::{Operator, refusals::refusal};

impl Planner<'_> {
    /// Plans to remove the `diverged` offsets, which reach to the end of the mirror.
    pub(super) async fn rewind(
        &mut self,
        source: &Source,
        index: i32,
        diverged: Range<Offset>,
    ) -> Result<LinkChange, ApiError> {
        let [ours] = self.topics()?[..] else { return Err(refusal("name one topic")) };
        let name = &ours.name;
        let id = TopicPartition { topic: ours.id, partition: PartitionIndex(index) };
        let is_unchanged = self.reported_end(index).await? == Some(diverged.end);
        let chain = match ours.partition(id.partition) {
            Some(chain) if is_unchanged => chain,
            _ => {
                let why = "the mirror has grown since it was compared";
                return Err(ApiError::new(Code::Changed, why).hint("walrusctl link pause"));
            }
        };
        // Compaction may have removed older records for the diverged ones, so all are copied again.
        let broker = &self.operator.broker;
        let is_compacted =
            broker.topic_by_id(ours.id).is_some_and(|topic| topic.config.cleanup.compact);
        let from =
            if is_compacted { chain.log_start().min(diverged.start) } else { diverged.start };
        let end = chain.rewound_end(from);

        let contact = source.contact(broker).await?;
        let theirs = contact.topic(ours)?;
        check_source_is_complete(self.operator, &contact, name, index, diverged.end).await?;
        let source_start =
            contact.client.offset(&theirs.name, index, At::Beginning).await.map_err(Halt::from)?;
        let is_gone_at_source = source_start > end && chain.log_start() < diverged.start;
        if is_gone_at_source && !self.request.follows_source {
            self.keep_older_records(&format!("{name}/{index}"), chain.log_start()..diverged.start)?;
        } else if is_gone_at_source {
            let offsets = count(diverged.start.since(chain.log_start()), "older offset");
            self.add_effect(format!("{name}/{index} also loses {offsets}, which are not saved"));
        }
        // Without a record, the mirror skips to the start of the source.
        let from = if is_gone_at_source { chain.log_start() } else { from };
        let end = end.max(source_start);
        self.plan.changes.push(format!(
            "{name}/{index}: remove the records from offset {} on, and copy again from {end}",
            diverged.start
        ));
        let step = PartitionStep::Rewind { diverged: diverged.start, from, at: broker.clock.now() };
        Ok(LinkChange::Partition(id, chain.open().key.epoch, step))
    }

    /// The source begins after the offset from which the mirror would be copied again. So the mirror
    /// has to begin anew there, and would drop its `older` records, which the source may lack.
    fn keep_older_records(
        &mut self,
        partition: &str,
        older: Range<Offset>,
    ) -> Result<(), ApiError> {
        if self.request.dry_run {
            self.plan.save_from = Some(older.start);
            return Ok(());
        }
        let offsets = count(older.end.since(older.start), "older offset");
        let what =
            format!("{partition} would also lose {offsets}, which the source does not all have");
        Err(refusal(what)
            .hint("walrusctl link rewind of version 0.5 or later saves them")
            .last_resort("add --follow-source", "those records"))
    }

    /// The end that the leader reports for a partition of the request's only topic.
    async fn reported_end(&self, index: i32) -> Result<Option<Offset>, ApiError> {
        let status = self.status().await?;
        let mut partitions = status.topics.iter().flat_map(|topic| &topic.partitions);
        let reported = partitions.find(|partition| partition.partition == index);
        Ok(reported.and_then(|partition| partition.end))
    }
}

/// Rejects the rewind of a mirror that ends at `end`, if its source is still copying it.
async fn check_source_is_complete(
    operator: &Operator,
    contact: &Contact,
    name: &str,
    index: i32,
    end: Offset,
) -> Result<(), ApiError> {
    let writer = contact.writer_of(&operator.broker, name).await?;
    let source_end = contact.client.offset(name, index, At::End).await.map_err(Halt::from)?;
    if !bounds::is_catching_up(writer, source_end, end) {
        return Ok(());
    }
    let what = format!(
        "the source still copies {name}/{index} from here and has reached offset {source_end} of \
         {end}, so a rewind would remove the only complete copy"
    );
    Err(refusal(what).hint(format!(
        "a planned switch needs no rewind; run at the source: walrusctl link promote {}",
        in_shell(name)
    )))
}
