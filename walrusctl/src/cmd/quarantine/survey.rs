//! What the entries of one partition amount to: each batch once, with the outcome of its transaction.

use std::collections::BTreeMap;

use walrus_admin_api::quarantine::QuarantinedRecords;
use walrus_admin_client::Client;
use walrus_types::{
    Epoch, Offset, ProducerId, TimestampMs,
    batch::{self, BatchHeader},
    limits::INFLATED_BYTES_MAX,
    marker::{Ending, Producer},
};
use walrus_wire::records::Records;

use super::entries::{Located, Pages};
use crate::{failure::Failure, out::Console, progress::Progress};

/// Names a batch, on whichever node it is. Two histories of a partition may have the same offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BatchId {
    pub(super) epoch: Epoch,
    pub(super) base: Offset,
    pub(super) crc: u32,
}

impl BatchId {
    pub(super) const fn of(header: &BatchHeader) -> Self {
        Self { epoch: header.epoch, base: header.base_offset, crc: header.crc }
    }
}

/// Whether a `read_committed` consumer would have got a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// It is in no transaction, or in a committed one.
    Committed,
    Aborted,
    /// The entries do not have its marker, or have a gap before the next one, in which its own
    /// marker may have been.
    Undecided,
    /// Its checksum is right, but its producer has sent something else than records.
    Malformed,
    /// The partition still has it.
    InLog,
}

/// A batch with records that nobody has deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Batch {
    pub(super) records: u64,
    pub(super) max_timestamp: TimestampMs,
    pub(super) outcome: Outcome,
}

/// The entries of one partition, and their batches.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) source: QuarantinedRecords,
    /// In the order in which their batches are recovered.
    pub(super) entries: Vec<Located>,
    pub(super) batches: BTreeMap<BatchId, Batch>,
    /// Of all copies together. Another copy may have these batches intact.
    pub(super) damaged_bytes: u64,
    /// Records before the partition's log start offset.
    pub(super) deleted_records: u64,
}

/// A batch as it is read.
#[derive(Debug, Clone, Copy)]
struct Seen {
    end: Offset,
    batch: Batch,
    deleted_records: u64,
    role: Role,
}

#[derive(Debug, Clone, Copy)]
enum Role {
    Plain,
    InTransaction(ProducerId),
    Marker(ProducerId, Ending),
}

impl Survey {
    /// Reads those of the entries that have batches. They must be sorted by partition.
    pub(super) async fn of_each_partition(
        client: &Client,
        console: &Console,
        entries: &[Located],
    ) -> Result<Vec<Self>, Failure> {
        let partition_of = |located: &Located| {
            let records = located.entry.records.as_ref();
            records.map(|records| (records.topic_id.clone(), records.partition))
        };
        let mut progress = None;
        let mut surveys = Vec::new();
        let mut done = 0;
        for same in entries.chunk_by(|one, next| partition_of(one) == partition_of(next)) {
            if done > 0 {
                let new_line = || Progress::new(console, "reading entries", entries.len() as u64);
                progress.get_or_insert_with(new_line).at(done, "");
            }
            if let Some(source) = &same[0].entry.records {
                surveys.push(Self::read(client, source.clone(), same).await?);
            }
            done += same.len() as u64;
        }
        Ok(surveys)
    }

    async fn read(
        client: &Client,
        source: QuarantinedRecords,
        entries: &[Located],
    ) -> Result<Self, Failure> {
        let mut seen = BTreeMap::new();
        let mut ranked = Vec::new();
        let mut damaged_bytes = 0;
        for located in entries {
            let Some(records) = &located.entry.records else { continue };
            let mut pages = Pages::new(client, located);
            while let Some(page) = pages.next().await? {
                for (header, bytes) in batch::batches(&page).flatten() {
                    seen.entry(BatchId::of(&header))
                        .or_insert_with(|| Seen::of(&header, bytes, records));
                }
            }
            damaged_bytes += pages.damaged_bytes;
            // Of several copies the least damaged one comes first, so that the order is kept.
            ranked.push(((records.epoch, records.from, pages.damaged_bytes), located.clone()));
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        let entries = ranked.into_iter().map(|(_, located)| located).collect();
        let deleted_records = seen.values().map(|seen| seen.deleted_records).sum();
        Ok(Self { source, entries, batches: decide(&seen), damaged_bytes, deleted_records })
    }

    pub(super) fn records(&self, outcome: Outcome) -> u64 {
        let batches = self.batches.values().filter(|batch| batch.outcome == outcome);
        batches.map(|batch| batch.records).sum()
    }
}

impl Seen {
    fn of(header: &BatchHeader, bytes: &[u8], source: &QuarantinedRecords) -> Self {
        let mut batch =
            Batch { records: 0, max_timestamp: header.max_timestamp, outcome: Outcome::Committed };
        let mut deleted_records = 0;
        let role = if let Some(marker) = header.marker {
            Role::Marker(header.producer_id, marker.ending)
        } else if header.is_transactional() && !source.compacted {
            Role::InTransaction(header.producer_id)
        } else {
            Role::Plain
        };
        if !header.is_control() {
            if let Some(offsets) = offsets_of(bytes) {
                deleted_records =
                    offsets.iter().filter(|offset| **offset < source.deleted_before).count() as u64;
                batch.records = offsets.len() as u64 - deleted_records;
            } else {
                batch.records = u64::try_from(header.record_count).unwrap_or(0);
                batch.outcome = Outcome::Malformed;
            }
        }
        let mut in_log = source.in_log.iter();
        if in_log.any(|offsets| offsets.from <= header.base_offset && header.end() <= offsets.to) {
            batch.outcome = Outcome::InLog;
        }
        Self { end: header.end(), batch, deleted_records, role }
    }
}

/// The offsets of a batch's records; `None` unless all of them can be decoded, with their headers.
fn offsets_of(batch: &[u8]) -> Option<Vec<Offset>> {
    let records = Records::decode(batch, INFLATED_BYTES_MAX).ok()?;
    let mut offsets = Vec::new();
    for record in &records {
        let record = record.ok()?;
        if record.headers().any(|header| header.is_none()) {
            return None;
        }
        offsets.push(record.offset);
    }
    Some(offsets)
}

/// Gives each batch of a transaction the outcome of its producer's next marker, unless offsets are
/// missing between the two.
fn decide(seen: &BTreeMap<BatchId, Seen>) -> BTreeMap<BatchId, Batch> {
    let mut batches = BTreeMap::new();
    let mut open: BTreeMap<ProducerId, Vec<BatchId>> = BTreeMap::new();
    let mut end = None;
    for (id, Seen { end: next, batch, role, .. }) in seen {
        if end.replace(*next) != Some(id.base) {
            open.clear();
        }
        match *role {
            Role::InTransaction(producer) if batch.outcome == Outcome::Committed => {
                batches.insert(*id, Batch { outcome: Outcome::Undecided, ..*batch });
                open.entry(producer).or_default().push(*id);
            }
            Role::Plain | Role::InTransaction(_) => {
                batches.insert(*id, *batch);
            }
            Role::Marker(producer, ending) => {
                let ended = if producer == Producer::ALL.id {
                    std::mem::take(&mut open).into_values().flatten().collect()
                } else {
                    open.remove(&producer).unwrap_or_default()
                };
                let outcome =
                    if ending == Ending::Commit { Outcome::Committed } else { Outcome::Aborted };
                for id in ended {
                    batches.entry(id).and_modify(|batch: &mut Batch| batch.outcome = outcome);
                }
            }
        }
    }
    batches.retain(|_, batch| batch.records > 0);
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One character for each offset: `a` and `b` are records of two transactional producers, `A`
    /// and `B` their commits, `x` the abort of `a`, `p` a plain record, and `_` is missing.
    fn outcomes(log: &str) -> String {
        let mut seen = BTreeMap::new();
        for (offset, sign) in (0..).zip(log.chars()) {
            let role = match sign {
                'a' => Role::InTransaction(ProducerId(1)),
                'b' => Role::InTransaction(ProducerId(2)),
                'A' => Role::Marker(ProducerId(1), Ending::Commit),
                'B' => Role::Marker(ProducerId(2), Ending::Commit),
                'x' => Role::Marker(ProducerId(1), Ending::Abort),
                '!' => Role::Marker(Producer::ALL.id, Ending::Abort),
                'p' => Role::Plain,
                _ => continue,
            };
            let batch =
                Batch { records: 1, max_timestamp: TimestampMs(0), outcome: Outcome::Committed };
            let id = BatchId { epoch: Epoch(1), base: Offset(offset), crc: 0 };
            seen.insert(id, Seen { end: Offset(offset + 1), batch, deleted_records: 0, role });
        }
        let letter = |batch: &Batch| format!("{:?}", batch.outcome).remove(0);
        decide(&seen).values().map(letter).collect()
    }

    #[test]
    fn a_record_is_committed_only_by_its_own_marker() {
        for (log, expected) in [
            ("pabAp", "CCUC"),
            ("axaA", "AC"),
            ("abxB", "AC"),
            // The abort of the first transaction may have been in the gap.
            ("a_aA", "UC"),
            ("ab!aA", "AAC"),
        ] {
            assert_eq!(outcomes(log), expected, "{log}");
        }
    }
}
