//! `walrusctl quarantine recover`: writes the records of entries to a topic, as any producer would.
//!
//! Each record gets a header that says where it comes from. So the topic itself knows how far an
//! interrupted command has come, and no record is written twice.

use std::{borrow::Cow, collections::BTreeMap};

use serde::Serialize;
use walrus_admin_api::{Kind, finding::count, plan::Danger, preview::Preview};
use walrus_admin_client::Client;
use walrus_kafka_client::{
    At, Client as Kafka, Codec, NewRecord, Producer, Reader, Record, ResponseError, Topic, Writing,
};
use walrus_types::{Offset, PartitionIndex, batch, limits::INFLATED_BYTES_MAX};
use walrus_wire::records::Records;

use super::{
    entries::{self, Chosen, Expiring, Pages},
    survey::{BatchId, Outcome, Survey},
};
use crate::{
    cli::Recover,
    cmd::kafka,
    consent::Proposal,
    failure::{Exit, Failure},
    journal::Journal,
    out::{
        Console,
        Flush::{Left, Right},
        bytes, table,
    },
    progress::Progress,
};

/// Its value is `TOPIC-ID/PARTITION/BATCH/OFFSET`, where `BATCH` is the epoch, the base offset and
/// the checksum of the record's batch.
const HEADER: &str = "walrus.recovered";

/// The plan or the result of the command.
#[derive(Debug, Default, Serialize)]
struct Report {
    /// False for a plan.
    done: bool,
    from: String,
    to: String,
    /// The records that are written.
    records: u64,
    partitions: Vec<Route>,
    recovered_before: u64,
    in_log_records: u64,
    aborted_records: u64,
    /// They are among `records` with `--undecided`.
    undecided_records: u64,
    malformed_records: u64,
    deleted_records: u64,
    damaged_bytes: u64,
}

impl Kind for Report {
    const KIND: &'static str = "QuarantineRecovery";
}

#[derive(Debug, Serialize)]
struct Route {
    from: PartitionIndex,
    to: i32,
    records: u64,
}

/// What the topic has of each batch, by the start of [`HEADER`]: the number of records, and the last
/// offset. A producer keeps their order, so they are the batch's first ones.
type Recovered = BTreeMap<String, (u64, Offset)>;

pub(super) async fn run(client: &Client, console: &Console, what: &Recover) -> Result<(), Failure> {
    let Chosen { entries, silent } =
        entries::choose(client, &what.entries, Expiring::OnlyById).await?;
    check_one_topic(&entries)?;
    let kafka = kafka::connect(client, &what.bootstrap).await?;
    let topic = target(&kafka, &what.to, &entries).await?;
    let mut surveys = Survey::of_each_partition(client, console, &entries).await?;
    let recovered = if what.again {
        Recovered::new()
    } else {
        read_recovered(&kafka, &topic, &surveys).await?
    };
    let mut report = plan(&mut surveys, &topic, &recovered, what.undecided);

    let records = count(report.records, "record");
    let mut preview = preview(&report, what.undecided);
    preview.unknowns.extend(silent);
    if report.records > 0 && entries.iter().any(may_be_in_log) {
        preview.unknowns.push(format!("whether {} still has some of them", report.from));
    }
    // A run without records counts as done, and not as a plan.
    if report.records == 0 && !what.consent.dry_run {
        preview.warnings.iter().chain(&preview.unknowns).for_each(|line| console.note(line));
    } else {
        let proposal = Proposal::new(&what.consent, Journal::Note(client), preview)
            .document(&report)
            .details(report.table())
            .question(format!("Write {records} to {}?", what.to));
        let writer = Writer { client, kafka: &kafka, topic: &topic, recovered: &recovered };
        let send = async || writer.write_all(console, surveys).await;
        let Some(written) = proposal.carry_out(console, send).await? else { return Ok(()) };
        report.records = written;
    }
    report.done = true;
    console
        .note("the entries stay in the quarantine until walrusctl quarantine discard deletes them");
    console.show(&report, |report| {
        format!("recovered {} to {}\n", count(report.records, "record"), report.to)
    })
}

/// Whether the entry is a whole copy of a segment, and the node cannot say what the log has of it.
fn may_be_in_log(located: &entries::Located) -> bool {
    let entry = &located.entry;
    ["damaged", "given_up", "second_copy", "undescribed"].contains(&entry.reason.as_str())
        && entry.records.as_ref().is_some_and(|records| records.in_log.is_empty())
}

fn check_one_topic(entries: &[entries::Located]) -> Result<(), Failure> {
    let refused = |why: String| Failure::new(Exit::Usage, "nothing was recovered", why);
    let mut first = None;
    for located in entries {
        let Some(records) = &located.entry.records else {
            let why = format!("entry {} is not a part of a segment", located.entry.id);
            return Err(refused(why).next("name a topic, or other entries"));
        };
        let first = first.get_or_insert(records);
        if first.topic_id != records.topic_id {
            let why = format!(
                "the entries are of {} and of {}",
                first.topic_name(),
                records.topic_name()
            );
            return Err(refused(why).next("recover one topic at a time"));
        }
    }
    if first.is_none() {
        let why = "no entry was found";
        return Err(Failure::new(Exit::NotFound, "nothing was recovered", why)
            .next("walrusctl quarantine list"));
    }
    Ok(())
}

async fn target(kafka: &Kafka, name: &str, entries: &[entries::Located]) -> Result<Topic, Failure> {
    match kafka.topic(name).await {
        Ok(topic) if topic.is_internal || topic.partitions.is_empty() => {
            let why = format!("only the cluster writes to {name}");
            Err(Failure::new(Exit::Refused, "nothing was recovered", why)
                .next("name another topic"))
        }
        Err(why) if why.code() == Some(ResponseError::UnknownTopicOrPartition) => {
            let sources = entries.iter().filter_map(|located| located.entry.records.as_ref());
            let partitions = sources.map(|records| records.partition.0 + 1).max().unwrap_or(1);
            let why = format!("topic {name} does not exist");
            Err(Failure::new(Exit::NotFound, "nothing was recovered", why)
                .next(format!("walrusctl topic create {name} --partitions {partitions}")))
        }
        found => Ok(found?),
    }
}

/// The partition with the same number, if the topic has it.
fn destination(topic: &Topic, source: PartitionIndex) -> i32 {
    let at = usize::try_from(source.0).unwrap_or(0) % topic.partitions.len();
    topic.partitions[at].index
}

/// The value of [`HEADER`] without the offset.
fn origin(survey: &Survey, BatchId { epoch, base, crc }: BatchId) -> String {
    let source = &survey.source;
    format!("{}/{}/{}-{}-{crc:08x}", source.topic_id, source.partition, epoch.0, base.0)
}

/// Reads the partitions that would get records, from their start.
async fn read_recovered(
    kafka: &Kafka,
    topic: &Topic,
    surveys: &[Survey],
) -> Result<Recovered, Failure> {
    let mut partitions: Vec<i32> =
        surveys.iter().map(|survey| destination(topic, survey.source.partition)).collect();
    partitions.sort_unstable();
    partitions.dedup();
    let starts = kafka.offsets(&topic.name, &partitions, At::Beginning).await?;
    let ends = kafka.offsets(&topic.name, &partitions, At::End).await?;
    let mut reader = Reader::new(kafka, &topic.name, &starts, Some(&ends), None);
    let mut recovered = Recovered::new();
    while let Some(page) = reader.next().await? {
        page.visit(|record, _| {
            if let Some((origin, offset)) = origin_of(record) {
                let (records, last) = recovered.entry(origin.to_owned()).or_insert((0, Offset(-1)));
                *records += u64::from(offset > *last);
                *last = offset.max(*last);
            }
            true
        })?;
    }
    Ok(recovered)
}

/// The last [`HEADER`] counts, because a record may have been recovered twice.
fn origin_of<'a>(record: &Record<'a>) -> Option<(&'a str, Offset)> {
    let own = record.headers().flatten().filter(|(name, _)| *name == HEADER.as_bytes());
    let (origin, offset) = str::from_utf8(own.last()?.1?).ok()?.rsplit_once('/')?;
    Some((origin, Offset(offset.parse().ok()?)))
}

/// Leaves those batches in the surveys that have records to be written.
fn plan(surveys: &mut [Survey], topic: &Topic, recovered: &Recovered, undecided: bool) -> Report {
    let mut report = Report { to: topic.name.clone(), ..Report::default() };
    for survey in surveys {
        survey.source.topic_name().clone_into(&mut report.from);
        report.in_log_records += survey.records(Outcome::InLog);
        report.aborted_records += survey.records(Outcome::Aborted);
        report.undecided_records += survey.records(Outcome::Undecided);
        report.malformed_records += survey.records(Outcome::Malformed);
        report.deleted_records += survey.deleted_records;
        report.damaged_bytes += survey.damaged_bytes;
        let mut batches = std::mem::take(&mut survey.batches);
        batches.retain(|id, batch| {
            if batch.outcome != Outcome::Committed
                && !(undecided && batch.outcome == Outcome::Undecided)
            {
                return false;
            }
            let before = recovered.get(&origin(survey, *id)).map_or(0, |(records, _)| *records);
            report.recovered_before += before.min(batch.records);
            batch.records = batch.records.saturating_sub(before);
            batch.records > 0
        });
        let records = batches.values().map(|batch| batch.records).sum();
        survey.batches = batches;
        let from = survey.source.partition;
        report.records += records;
        report.partitions.push(Route { from, to: destination(topic, from), records });
    }
    report
}

fn preview(report: &Report, undecided: bool) -> Preview {
    let Report { from, to, .. } = report;
    let mut preview = Preview::empty(Danger::Moderate);
    if report.records > 0 {
        let records = count(report.records, "record");
        preview.changes.push(format!("write {records} of {from} from the quarantine to {to}"));
        preview.effects = vec![
            format!("consumers of {to} get them after its present records, at new offsets"),
            format!("they keep their timestamps, by which the retention of {to} deletes them"),
        ];
        preview.unknowns.push("whether their producers have sent them again".to_owned());
    }
    let open = "of transactions whose outcome is not in these entries";
    for (records, why) in [
        (report.recovered_before, format!("that {to} has from an earlier run")),
        (report.in_log_records, format!("that {from} still has")),
        (report.aborted_records, "of aborted transactions".to_owned()),
        (
            if undecided { 0 } else { report.undecided_records },
            format!("{open}; --undecided writes them"),
        ),
        (report.malformed_records, "in batches that cannot be decoded".to_owned()),
        (report.deleted_records, format!("before the log start offset of {from}")),
    ] {
        if records > 0 {
            preview.warnings.push(format!("leaving out {} {why}", count(records, "record")));
        }
    }
    if undecided && report.undecided_records > 0 {
        let records = count(report.undecided_records, "record");
        preview.warnings.push(format!("writing {records} {open}, and which may have been aborted"));
    }
    if report.damaged_bytes > 0 {
        let damaged = bytes(report.damaged_bytes);
        preview.warnings.push(format!("leaving out {damaged} in which no batch is intact"));
    }
    if report.partitions.iter().any(|route| route.from.0 != route.to) {
        preview.warnings.push(format!("{to} has fewer partitions, so keys change their partition"));
    }
    preview
}

impl Report {
    fn table(&self) -> String {
        let row = |route: &Route| {
            let from = format!("{}/{}", self.from, route.from);
            vec![from, format!("{}/{}", self.to, route.to), route.records.to_string()]
        };
        let rows: Vec<_> = self.partitions.iter().map(row).collect();
        table(&[("FROM", Left), ("TO", Left), ("RECORDS", Right)], &rows)
    }
}

struct Writer<'a> {
    client: &'a Client,
    kafka: &'a Kafka,
    topic: &'a Topic,
    recovered: &'a Recovered,
}

impl Writer<'_> {
    /// Returns the number of records.
    async fn write_all(&self, console: &Console, mut surveys: Vec<Survey>) -> Result<u64, Failure> {
        const REPEAT: &str = "repeat the command, without --again: it writes only what is missing";
        surveys.retain(|survey| !survey.batches.is_empty());
        console.goes_on(format!("some records may be written; {REPEAT}"));
        let total = surveys.len() as u64;
        let mut progress = None;
        let mut written = 0;
        for (done, survey) in (0..).zip(surveys) {
            if done > 0 {
                progress
                    .get_or_insert_with(|| Progress::new(console, "partitions", total))
                    .at(done, "");
            }
            let partition = Some(destination(self.topic, survey.source.partition));
            let writing = Writing { partition, compression: Codec::None };
            let mut producer = Producer::new(self.kafka, self.topic.clone(), writing).await?;
            let sent = self.write(survey, &mut producer).await;
            let flushed = producer.flush().await.map_err(Failure::from);
            written += producer.written().values().map(|written| written.records).sum::<u64>();
            if let Err(mut failure) = sent.and(flushed) {
                failure.message += &format!("; written before that: {}", count(written, "record"));
                failure.next.get_or_insert_with(|| REPEAT.into());
                return Err(failure);
            }
        }
        Ok(written)
    }

    async fn write(&self, mut survey: Survey, producer: &mut Producer) -> Result<(), Failure> {
        for located in std::mem::take(&mut survey.entries) {
            let mut pages = Pages::new(self.client, &located);
            while !survey.batches.is_empty()
                && let Some(page) = pages.next().await?
            {
                for (header, bytes) in batch::batches(&page).flatten() {
                    let id = BatchId::of(&header);
                    if survey.batches.remove(&id).is_some() {
                        self.write_batch(&survey, id, bytes, producer).await?;
                    }
                }
            }
        }
        if survey.batches.is_empty() {
            return Ok(());
        }
        let what =
            format!("the entries of {} have changed", entries::partition_name(&survey.source));
        Err(Failure::new(Exit::Failed, what, "batches of the plan cannot be read any more"))
    }

    async fn write_batch(
        &self,
        survey: &Survey,
        id: BatchId,
        batch: &[u8],
        producer: &mut Producer,
    ) -> Result<(), Failure> {
        let malformed =
            |why| Failure::new(Exit::Failed, format!("the batch at offset {}", id.base), why);
        let origin = origin(survey, id);
        let after_recovered = self.recovered.get(&origin).map_or(id.base, |(_, last)| last.plus(1));
        let from = after_recovered.max(survey.source.deleted_before);
        let records = Records::decode(batch, INFLATED_BYTES_MAX).map_err(malformed)?;
        for record in &records {
            let record = record.map_err(malformed)?;
            if record.offset < from {
                continue;
            }
            let own = record.headers().flatten();
            let own: Vec<(Cow<'_, str>, _)> =
                own.map(|(name, value)| (String::from_utf8_lossy(name), value)).collect();
            let mark = format!("{origin}/{}", record.offset.0);
            let mut headers: Vec<_> =
                own.iter().map(|(name, value)| (name.as_ref(), *value)).collect();
            headers.push((HEADER, Some(mark.as_bytes())));
            let Record { timestamp, key, value, .. } = record;
            producer.send(&NewRecord { timestamp, key, value, headers: &headers }).await?;
        }
        Ok(())
    }
}
