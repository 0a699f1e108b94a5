//! Retention, DeleteRecords, and a new topic with an old name (`docs/retention.md`).
//!
//! After every few steps of the witness the log is read. Its start must be at least what was
//! acknowledged or seen before, and at most what a request or the limit allows. The ledger gives up
//! the records below the start, and the checker judges the rest.

use std::{collections::BTreeMap, ops::Range, rc::Rc, time::Duration};

use walrus_types::TopicId;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        DeleteRecordsRequest, DeleteTopicsRequest, FetchRequest, TopicName,
        delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
        delete_topics_request::DeleteTopicState,
        fetch_request::{FetchPartition, FetchTopic},
    },
    protocol::{Request, StrBytes},
};

use super::{
    ledger::PartitionRead,
    site::Site,
    witness::{Witness, in_time},
};
use crate::{
    checks::ask::Asker,
    clients::{Error, Record, Session, known_bounds, read_all, read_stable},
    node::Node,
    operator::act::{Act, eventually, sleep_ms},
    outcome::{Failure, Rule},
    run::Run,
    scenario::{
        scenes::{Limit, Script},
        workloads::Isolation,
    },
};

const STEPS_PER_ROUND: u32 = 4;
const REQUEST_TIMEOUT_MS: i32 = 3000;
/// A marker, or a batch of the witness without its value, is smaller than this.
const OVERHEAD_BYTES: u64 = 80;
/// Retention also counts a batch and some markers that are not committed yet.
const UNCOMMITTED_BYTES: u64 = 700;
/// Retention follows a clock jump slowly, so a record seems at most this much older within a run.
const CLOCK_GAIN: Duration = Duration::from_secs(3600);

struct Story {
    site: Site,
    witness: Box<Witness>,
    session: Session,
    limit: Limit,
    /// By partition.
    starts: BTreeMap<i32, Start>,
}

/// What is known about the log start offset of a partition.
#[derive(Debug, Clone, Copy, Default)]
struct Start {
    /// The highest one that a leader has acknowledged or shown.
    known: i64,
    /// The highest offset of any DeleteRecords.
    requested: i64,
    /// The same for the requests with an unknown outcome, which may take effect at any later time.
    in_doubt: i64,
}

/// A read of a partition during which its start has not moved.
struct Reading {
    /// From the log start offset to the last stable offset.
    stable: Range<i64>,
    committed: Vec<Record>,
    /// The log is not larger than this. It is only measured for a limit by size.
    bytes_max: u64,
}

pub(super) async fn play(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    limit: Limit,
    recreates: bool,
) -> Result<(), Failure> {
    let config = BTreeMap::from([match limit {
        Limit::Time { ms } => ("retention.ms".to_owned(), ms.to_string()),
        Limit::Size { bytes } => ("retention.bytes".to_owned(), bytes.to_string()),
    }]);
    let Some(site) = Site::shared_with(run, act, script, config).await? else { return Ok(()) };
    let witness = Witness::start(&site, script).await?;
    let session = Session::new(run, &site.cluster, &site.topic.name);
    let mut story = Story { site, witness, session, limit, starts: BTreeMap::new() };
    act.took_effect(&[]);
    let rounds = script.steps / STEPS_PER_ROUND;
    for round in 0..rounds {
        if recreates && round == rounds / 2 {
            Box::pin(story.recreate()).await?;
        }
        Box::pin(story.round()).await?;
    }
    Box::pin(story.witness.write_everywhere()).await?;
    Box::pin(story.witness.all_stable()).await?;
    Box::pin(story.judge()).await?;
    // Health may warn of a group whose unread records are about to be deleted.
    Box::pin(delete_topic(&story.site)).await?;
    Ok(())
}

impl Story {
    async fn round(&mut self) -> Result<(), Failure> {
        self.witness.play_without_reads(STEPS_PER_ROUND).await?;
        let partition = self.witness.any_partition();
        if self.witness.random.one_in(2) {
            Box::pin(self.delete_some(partition)).await?;
        }
        if self.witness.random.one_in(2) {
            // Retention and the faults get time to act on a partition that may be empty.
            sleep_ms(self.witness.random.below(3000)).await;
        }
        Box::pin(self.witness.write_in_sequence(partition)).await?;
        Box::pin(self.judge()).await
    }

    /// Deletes up to a drawn offset, which often lies within a transaction.
    async fn delete_some(&mut self, partition: i32) -> Result<(), Failure> {
        let site = &self.site;
        let topic = site.topic.name.as_str();
        let asking = known_bounds(&mut self.session, topic, partition, Isolation::Uncommitted);
        let log = in_time(site, "ListOffsets", asking).await??;
        let random = &mut self.witness.random;
        let length = log.end.saturating_sub(log.start).max(0).cast_unsigned();
        let kept = if random.one_in(3) { 0 } else { random.below(length + 1) };
        let before = log.end - kept.cast_signed();
        let start = self.starts.entry(partition).or_default();
        start.requested = start.requested.max(before);
        let attempt = async || {
            let result = delete_records(site, partition, before).await;
            if result.is_err() {
                start.in_doubt = start.in_doubt.max(before);
            }
            result
        };
        let low_watermark = site.until("its records are deleted", attempt).await?;
        let least = start.known.max(before);
        if low_watermark < least {
            let why = format!("DeleteRecords returns the start {low_watermark}, below {least}");
            return Err(broken(site, partition, &why));
        }
        start.known = low_watermark;
        site.run.count("retention: acknowledged DeleteRecords", 1);
        Ok(())
    }

    async fn judge(&mut self) -> Result<(), Failure> {
        let mut reads = Vec::new();
        for partition in 0..self.site.topic.partitions {
            let topic = self.site.topic.name.as_str();
            let reading = read_steadily(&mut self.session, topic, partition, self.limit);
            let reading = in_time(&self.site, "a read", reading).await??;
            self.follow_start(partition, &reading)
                .map_err(|why| broken(&self.site, partition, &why))?;
            Box::pin(check_unserved(&self.site, partition, reading.stable.start - 1)).await?;
            let mut records = reading.committed;
            records.retain(|record| !self.witness.ledger.is_late_retry(record));
            self.site.run.count("retention: records judged", records.len() as u64);
            let stable_end = Some(reading.stable.end);
            reads.push(PartitionRead { partition, records, start: 0, stable_end });
        }
        self.witness.ledger.judge(&self.site.topic.name, &reads)
    }

    /// Judges the start that a leader has shown, and gives up the records below it.
    fn follow_start(&mut self, partition: i32, reading: &Reading) -> Result<(), String> {
        let run = &self.site.run;
        let shown = reading.stable.start;
        let start = self.starts.entry(partition).or_default();
        if shown < start.known {
            return Err(format!("the log start has gone back from {} to {shown}", start.known));
        }
        start.known = shown;
        if let Some(record) = self.witness.ledger.newest_in(partition, &(start.requested..shown)) {
            let mut age = run.now().saturating_sub(record.drafted_at);
            if run.has_happened("clock-jump") {
                age += CLOCK_GAIN;
            }
            may_delete(self.limit, age, reading.bytes_max)
                .map_err(|why| format!("offset {} is deleted, but {why}", record.offset))?;
            run.count("retention: deletions by a limit", 1);
        }
        self.witness.ledger.give_up(partition, &(0..shown));
        Ok(())
    }

    /// Transactions may be open meanwhile. No record of the old topic may be in the new one.
    async fn recreate(&mut self) -> Result<(), Failure> {
        let site = &self.site;
        let old = delete_topic(site).await?;
        let attempt = async || {
            site.cluster.try_create(&site.topic).await?;
            // A node with old metadata also responds that the topic exists.
            if id_of(site).await? == old { Err("it has its old id".to_owned()) } else { Ok(()) }
        };
        site.until("it is created again", attempt).await?;
        // A node that does not know the new id may still acknowledge a write to the old topic.
        for node in site.cluster.nodes() {
            let attempt = async || {
                let looking = node.inspect(|operator| async move { operator.broker.metadata() });
                let knows_new_id = looking.await.is_some_and(|metadata| {
                    metadata.topic_named(&site.topic.name).is_some_and(|topic| topic.id != old)
                });
                if knows_new_id || node.is_retired() {
                    return Ok(());
                }
                Err(format!("{} does not know it", node.name()))
            };
            site.until("all nodes know its new id", attempt).await?;
        }
        let mut ledger = self.witness.ledger.forked();
        for (partition, start) in &mut self.starts {
            ledger.give_up(*partition, &(0..i64::MAX));
            *start = Start { known: 0, requested: start.in_doubt, ..*start };
        }
        self.session = Session::new(&site.run, &site.cluster, &site.topic.name);
        site.run.count("retention: topics created again", 1);
        self.witness.follow(site.topic.name.clone(), ledger).await
    }
}

/// Whether the limit allows that a record of this age is gone from a log with this many bytes left.
fn may_delete(limit: Limit, age: Duration, bytes_max: u64) -> Result<(), String> {
    match limit {
        Limit::Time { ms } if age < Duration::from_millis(ms) => {
            Err(format!("it is at most {age:?} old, and retention.ms is {ms}"))
        }
        Limit::Size { bytes } if bytes_max + UNCOMMITTED_BYTES < bytes => {
            Err(format!("at most {bytes_max} bytes are left, and retention.bytes is {bytes}"))
        }
        Limit::Time { .. } | Limit::Size { .. } => Ok(()),
    }
}

fn broken(site: &Site, partition: i32, why: &str) -> Failure {
    Rule::History.broken(format!("{}/{partition}: {why}", site.topic.name))
}

/// Reads again for as long as the start advances meanwhile, or the last stable offset falls to it.
/// That ends, because nobody writes.
async fn read_steadily(
    session: &mut Session,
    topic: &str,
    partition: i32,
    limit: Limit,
) -> Result<Reading, Error> {
    loop {
        let stable = known_bounds(session, topic, partition, Isolation::Committed).await?;
        let start = stable.start;
        let reading = Box::pin(read_once(session, topic, partition, limit, stable)).await;
        let Some(reading) = reading.transpose() else { continue };
        if reading.as_ref().is_err_and(|why| why.code() != Some(ResponseError::OffsetOutOfRange)) {
            return reading;
        }
        let later = known_bounds(session, topic, partition, Isolation::Committed).await?.start;
        if later < start {
            let why = format!("the start of {topic}/{partition} goes back from {start} to {later}");
            return Err(Error::Invalid(why));
        }
        if later == start {
            return reading;
        }
    }
}

async fn read_once(
    session: &mut Session,
    topic: &str,
    partition: i32,
    limit: Limit,
    stable: Range<i64>,
) -> Result<Option<Reading>, Error> {
    let Some(committed) = read_stable(session, topic, partition, &stable).await? else {
        return Ok(None);
    };
    let mut bytes_max = 0;
    if matches!(limit, Limit::Size { .. }) {
        let end = known_bounds(session, topic, partition, Isolation::Uncommitted).await?.end;
        bytes_max = OVERHEAD_BYTES * end.abs_diff(stable.start);
        for record in read_all(session, topic, partition, Isolation::Uncommitted).await? {
            bytes_max += record.value.map_or(0, |value| value.len() as u64);
        }
    }
    Ok(Some(Reading { stable, committed, bytes_max }))
}

/// Asks a drawn node for a deleted offset. A follower learns the start from the metadata, so it may
/// serve the offset for a moment. A node that does not respond serves nothing.
async fn check_unserved(site: &Site, partition: i32, offset: i64) -> Result<(), Failure> {
    if offset < 0 {
        return Ok(());
    }
    let wanted = FetchPartition::default()
        .with_partition(partition)
        .with_fetch_offset(offset)
        .with_partition_max_bytes(1024);
    let topic = FetchTopic::default().with_topic(name_of(site)).with_partitions(vec![wanted]);
    let nodes = site.cluster.nodes();
    let node = &nodes[site.run.world.new_random().index(nodes.len())];
    let request = FetchRequest::default()
        .with_rack_id(StrBytes::from_string(node.rack.clone().unwrap_or_default()))
        .with_topics(vec![topic]);
    let attempt = async || {
        let Ok(response) = ask(node, 12, &request).await else { return Ok(()) };
        for found in response.responses.iter().flat_map(|topic| &topic.partitions) {
            if found.records.as_ref().is_some_and(|records| !records.is_empty()) {
                return Err(format!("its log starts at {}", found.log_start_offset));
            }
            if found.error_code == ResponseError::OffsetOutOfRange.code() {
                site.run.count("retention: rejected fetches below the start", 1);
            }
        }
        Ok(())
    };
    let name = &site.topic.name;
    let wanted = format!("{} serves no deleted offset {offset} of {name}/{partition}", node.name());
    eventually(&site.run, Rule::History, &wanted, attempt).await
}

/// One attempt, which returns the new log start offset.
async fn delete_records(site: &Site, partition: i32, before: i64) -> Result<i64, String> {
    let chains = site.chains_now().await?;
    let chain = usize::try_from(partition).ok().and_then(|index| chains.get(index));
    let leader = chain.and_then(|chain| site.cluster.node(chain.open().leader.node));
    let leader = leader.ok_or("its leader is gone")?;
    let wanted =
        DeleteRecordsPartition::default().with_partition_index(partition).with_offset(before);
    let topic =
        DeleteRecordsTopic::default().with_name(name_of(site)).with_partitions(vec![wanted]);
    let request = DeleteRecordsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(REQUEST_TIMEOUT_MS);
    let response = ask(&leader, 2, &request).await?;
    let result = response.topics.first().and_then(|topic| topic.partitions.first());
    let result = result.ok_or("the response lacks the partition")?;
    Error::check(result.error_code, "DeleteRecords").map_err(|why| why.to_string())?;
    Ok(result.low_watermark)
}

/// Deletes the topic by its id, so that a delayed request cannot hit its successor. Returns the id.
async fn delete_topic(site: &Site) -> Result<TopicId, Failure> {
    let id = site.until("it has an id", async || id_of(site).await).await?;
    let wanted = DeleteTopicState::default().with_name(None).with_topic_id(id.0);
    let request = DeleteTopicsRequest::default()
        .with_topics(vec![wanted])
        .with_timeout_ms(REQUEST_TIMEOUT_MS);
    let attempt = async || {
        let nodes = site.cluster.nodes();
        let node = &nodes[site.run.world.new_random().index(nodes.len())];
        let response = ask(node, 6, &request).await?;
        if site.metadata().await?.topic(id).is_some() {
            return Err(format!("it still exists after {:?}", response.responses));
        }
        Ok(())
    };
    site.until("it is deleted", attempt).await?;
    Ok(id)
}

async fn id_of(site: &Site) -> Result<TopicId, String> {
    let metadata = site.metadata().await?;
    Ok(metadata.topic_named(&site.topic.name).ok_or("no node knows the topic")?.id)
}

fn name_of(site: &Site) -> TopicName {
    TopicName(StrBytes::from_string(site.topic.name.clone()))
}

/// Sends a request once to this node. A session would choose the node itself.
async fn ask<R: Request>(node: &Node, version: i16, request: &R) -> Result<R::Response, String> {
    Asker::named("scene").ask(node, request, version).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_excuses_only_a_record_that_is_too_old_or_a_log_that_stays_large_enough() {
        let second = Duration::from_secs(1);
        assert!(may_delete(Limit::Time { ms: 1000 }, second, 0).is_ok());
        assert!(may_delete(Limit::Time { ms: 1001 }, second, 9000).is_err());
        assert!(may_delete(Limit::Size { bytes: 3000 }, second, 3000).is_ok());
        assert!(may_delete(Limit::Size { bytes: 3000 }, CLOCK_GAIN, 2000).is_err());
    }
}
