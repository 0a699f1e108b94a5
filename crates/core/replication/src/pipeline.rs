//! Keeps the order of a producer without idempotence when one of its batches is refused.
//!
//! Such a producer sends further batches before it has the response to the first. If the first is
//! refused for a temporary reason and the second is accepted, the retry of the first comes too late.
//! So the batches that follow on the same connection are refused too. They have no sequence numbers,
//! so these signs show that the producer has received the refusal:
//!
//! - It sends the refused batch again.
//! - It sends nothing for the partition for [`QUIET_MS`]: it backs off, or has given up.
//! - [`FOLLOWS_MS`] have passed. This ends the refusals of a producer that never retries.
//!
//! Only time counts in which the node waits for the connection after it has sent the refusal. A node
//! that is slow, or that pauses for a quota, still has such batches in its socket.

use std::collections::BTreeMap;

use walrus_types::{
    ProducerId, TimestampMs, UptimeMs,
    batch::{BatchHeader, Codec, HEADER_BYTES, crc32c},
};

use crate::{Acks, AppendFailure, Stored, gaps::FOLLOWS_MS};

/// A batch that was sent before the refusal reached the producer arrives within this time.
const QUIET_MS: u64 = 200;
/// Partitions of one connection with a remembered refusal.
const PARTITIONS_MAX: usize = 10_000;
/// The part of the first record by which a retry is recognised.
const RECORD_BYTES_MAX: usize = 256;

/// A batch of a producer without idempotence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sent {
    /// The number of its request on the connection, from 1 on.
    request: u64,
    acks: Acks,
    /// What a retry has in common with it.
    beginning: (TimestampMs, u32),
}

impl Sent {
    /// `None` if sequence numbers keep the order of the batch, or if it is never sent again.
    #[must_use]
    pub fn of(batch: &[u8], acks: Acks, request: u64) -> Option<Self> {
        let header = BatchHeader::parse_prefix(batch).ok()?;
        if header.producer_id != ProducerId::NONE || acks == Acks::None {
            return None;
        }
        // librdkafka adds newer records to a retry, so only the first one stays the same.
        let checksum = match batch.get(HEADER_BYTES..) {
            Some(records) if header.codec() == Ok(Codec::None) => crc32c(first_record(records)),
            Some(_) | None => header.crc,
        };
        Some(Self { request, acks, beginning: (header.base_timestamp, checksum) })
    }
}

/// The start of the first record, which begins with its length as a zigzag varint.
fn first_record(records: &[u8]) -> &[u8] {
    let bytes = match records {
        [low @ ..0x80, ..] => 1 + usize::from(*low) / 2,
        [low, high @ ..0x80, ..] => 2 + (usize::from(*low & 0x7f) + (usize::from(*high) << 7)) / 2,
        _ => RECORD_BYTES_MAX,
    };
    &records[..bytes.min(RECORD_BYTES_MAX).min(records.len())]
}

/// The refusals of one connection that its producer may not have received, by partition.
#[derive(Debug)]
pub struct Pipeline<K> {
    refused: BTreeMap<K, Refused>,
    /// The last request whose response is sent.
    answered: u64,
}

#[derive(Debug)]
struct Refused {
    why: AppendFailure,
    batch: Sent,
    /// Since the refusal of `batch`, and since that of the last batch behind it.
    first: Listened,
    last: Listened,
}

/// For how long the node has waited for the connection since the response to a request.
#[derive(Debug, Clone, Copy)]
struct Listened {
    request: u64,
    answered_at: Option<UptimeMs>,
    ms: u64,
}

impl Listened {
    /// The request may have timed out while its batch waited.
    fn since(request: u64, answered: u64, now: UptimeMs) -> Self {
        Self { request, answered_at: (request <= answered).then_some(now), ms: 0 }
    }

    fn add(&mut self, from: UptimeMs, to: UptimeMs) -> u64 {
        self.ms += self.answered_at.map_or(0, |at| to.since(from.max(at)));
        self.ms
    }
}

impl<K> Default for Pipeline<K> {
    fn default() -> Self {
        Self { refused: BTreeMap::new(), answered: 0 }
    }
}

impl<K: Ord> Pipeline<K> {
    /// Records that a batch was refused.
    pub fn refused(&mut self, of: K, batch: Sent, why: &AppendFailure, now: UptimeMs) {
        if why.is_retriable() && why.stored() == Stored::No && self.refused.len() < PARTITIONS_MAX {
            let first = Listened::since(batch.request, self.answered, now);
            let refused = Refused { why: why.clone(), batch, first, last: first };
            // Batches that wait for a roll are refused after later ones.
            let known = self.refused.get(&of);
            let last = known.map(|known| known.last).filter(|last| last.request > batch.request);
            if known.is_none_or(|known| batch.request < known.batch.request) {
                self.refused.insert(of, Refused { last: last.unwrap_or(first), ..refused });
            }
        }
    }

    /// The reason to refuse a batch, if it was sent behind a refused one. Call this before each
    /// append.
    pub fn follows_refused(&mut self, of: &K, batch: Sent, now: UptimeMs) -> Option<AppendFailure> {
        let refused =
            self.refused.get_mut(of).filter(|refusal| refusal.batch.request <= batch.request)?;
        // A producer has one value of `acks`: with another one, this is not its next batch.
        let is_retry =
            batch.beginning == refused.batch.beginning || batch.acks != refused.batch.acks;
        if is_retry && refused.first.answered_at.is_some() {
            self.refused.remove(of);
            return None;
        }
        let request = batch.request.max(refused.last.request);
        refused.last = Listened::since(request, self.answered, now);
        Some(refused.why.clone())
    }

    /// The responses up to this request are sent.
    pub fn answered(&mut self, request: u64, now: UptimeMs) {
        self.answered = request;
        for Refused { first, last, .. } in self.refused.values_mut() {
            for sent in [first, last].into_iter().filter(|sent| sent.request <= request) {
                sent.answered_at.get_or_insert(now);
            }
        }
    }

    /// The node has waited for the first byte of a request during this time.
    pub fn listened(&mut self, from: UptimeMs, to: UptimeMs) {
        self.refused.retain(|_, Refused { first, last, .. }| {
            first.add(from, to) < FOLLOWS_MS && last.add(from, to) < QUIET_MS
        });
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::batch::{build, plain_header};

    use super::*;

    /// A batch with one record of one byte for each letter.
    fn sent(letters: &str, request: u64) -> Sent {
        let records: Vec<u8> = letters.bytes().flat_map(|letter| [2, letter]).collect();
        Sent::of(&build(&plain_header(1), &records), Acks::All, request).unwrap()
    }

    /// Batch `a` is refused. Then: `+x` is accepted, `-x` is refused, `>` sends the responses, a
    /// number waits for the connection, and `~` is a minute in which the node does not read.
    #[test]
    fn what_was_sent_behind_a_refused_batch_is_refused_and_what_follows_the_refusal_is_not() {
        for steps in [
            "-b -c > +a +b +c",
            "-b > +ab +c",
            // Before the response nothing is a retry, and no time counts.
            "-a 5000 -b",
            "> 199 -b > 199 -c > 200 +d",
            "> ~ -b",
            "> -b 500 -c",
            // A producer that never retries.
            "> 190 -b > 190 -c > 190 -d > 190 -e > 190 -f > 50 +g",
            "> -b 500 -c 500 +d",
        ] {
            let mut pipeline = Pipeline::default();
            let mut request = 1;
            let mut now = UptimeMs(0);
            pipeline.refused(0, sent("a", request), &AppendFailure::Busy, now);
            for step in steps.split(' ') {
                match (step, step.split_at(1)) {
                    (">", _) => pipeline.answered(request, now),
                    ("~", _) => now.0 += 60_000,
                    (_, (sign @ ("+" | "-"), letters)) => {
                        request += 1;
                        let batch = sent(letters, request);
                        assert_eq!(pipeline.follows_refused(&1, batch, now), None);
                        let found = pipeline.follows_refused(&0, batch, now);
                        assert_eq!(found.is_some(), sign == "-", "{step} of {steps}");
                    }
                    (ms, _) => {
                        let from = now;
                        now.0 += ms.parse::<u64>().unwrap();
                        pipeline.listened(from, now);
                    }
                }
            }
        }
    }

    #[test]
    fn a_batch_that_waited_from_before_the_refusal_is_not_behind_it() {
        let mut pipeline = Pipeline::default();
        let now = UptimeMs(0);
        pipeline.refused((), sent("c", 3), &AppendFailure::Busy, now);
        assert_eq!(pipeline.follows_refused(&(), sent("a", 1), now), None);
        pipeline.refused((), sent("a", 1), &AppendFailure::DiskFull, now);
        assert_eq!(pipeline.follows_refused(&(), sent("b", 2), now), Some(AppendFailure::DiskFull));
    }

    #[test]
    fn only_refusals_that_a_producer_retries_are_remembered_and_only_up_to_a_limit() {
        let mut pipeline = Pipeline::default();
        let now = UptimeMs(0);
        for why in [AppendFailure::Unknown, AppendFailure::TooLarge { bytes: 2, bytes_max: 1 }] {
            pipeline.refused(0, sent("a", 1), &why, now);
        }
        assert!(pipeline.refused.is_empty());
        for of in 0..=PARTITIONS_MAX {
            pipeline.refused(of, sent("a", 1), &AppendFailure::Busy, now);
        }
        assert_eq!(pipeline.refused.len(), PARTITIONS_MAX);
    }
}
