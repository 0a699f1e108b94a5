//! Compares what a node has derived with the reference. An error says how they differ.

use std::ops::Range;

use walrus_replication::ProducerTable;
use walrus_types::{Offset, TimestampMs};

use crate::checks::{
    ask::{Fetched, Listed},
    batch::Batch,
    reference::{Fate, Log, Producers, State},
};

/// How well node and reference know the producers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Memory {
    Complete,
    /// Either may lack producers or their sequence numbers, but no open transaction.
    Partial,
}

/// Judges the response to a `read_committed` Fetch. The log must have its offsets. The node
/// has to know that the markers before `settled` are committed.
pub(super) fn fetch(
    log: &Log,
    from: Offset,
    settled: Offset,
    fetched: &Fetched,
) -> Result<(), String> {
    let Fetched { high_watermark, last_stable, log_start, aborted, batches } = fetched;
    let mut state = log.state_at(settled);
    let least = state.last_stable().max(*log_start);
    log.advance(&mut state, *high_watermark);
    let expected = state.last_stable().max(*log_start);
    if !(least..=expected).contains(last_stable) {
        return Err(format!(
            "the last stable offset is {last_stable}, but at the high watermark {high_watermark} \
             the log gives {expected}"
        ));
    }
    // An entry too many makes a consumer skip the next transaction of that producer. An entry may
    // begin late, because the state of a compacted segment may be lost.
    for Listed { producer, first } in aborted {
        let mut own = state.aborted_from(from).filter(|ended| ended.producer == *producer);
        if !own.any(|ended| (ended.first..=ended.marker).contains(first)) {
            return Err(format!(
                "it lists an aborted transaction of producer {producer} from offset {first}, but \
                 the log has none that ends at {from} or later"
            ));
        }
    }
    for batch in batches.iter().filter(|batch| !batch.header.is_control()) {
        let base = batch.base();
        let producer = batch.header.producer_id.0;
        if base >= expected {
            return Err(format!("it returns offset {base}, which is not stable"));
        }
        // Compaction turns committed batches into plain ones, so the log decides by the offset.
        for record in batch.records.iter().filter(|record| record.offset >= from) {
            let offset = record.offset;
            let original = log.batch_at(offset).filter(|known| known.records.contains(record));
            let original = original.ok_or_else(|| format!("it has another record at {offset}"))?;
            if let Fate::Aborted { first } = state.fate(original)
                && !aborted.iter().any(|listed| {
                    listed.producer == producer && (first..=base).contains(&listed.first)
                })
            {
                return Err(format!("offset {offset} is aborted, but it lists only {aborted:?}"));
            }
        }
    }
    Ok(())
}

/// Judges the result of ListOffsets by time. The log must begin at offset 0.
pub(super) fn lookup(log: &Log, time: TimestampMs, found: Option<Offset>) -> Result<(), String> {
    let expected = log.first_at(time).map(|record| record.offset);
    if found == expected {
        return Ok(());
    }
    Err(format!("it finds {found:?} for the timestamp {}, but the log gives {expected:?}", time.0))
}

/// Judges the producers of a leader whose log end offset was somewhere from `ends.start` to
/// `ends.end`.
pub(super) fn described(
    log: &Log,
    ends: Range<Offset>,
    found: &Producers,
    memory: Memory,
) -> Result<(), String> {
    let mut state = log.state_at(ends.start);
    let mut verdict = producers(&state.producers, found, memory);
    for batch in log.batches_from(ends.start) {
        if verdict.is_ok() || batch.end() > ends.end {
            break;
        }
        log.advance(&mut state, batch.end());
        verdict = producers(&state.producers, found, memory);
    }
    verdict.map_err(|why| format!("no log end from {} to {} fits: {why}", ends.start, ends.end))
}

fn producers(expected: &Producers, found: &Producers, memory: Memory) -> Result<(), String> {
    for id in expected.keys().chain(found.keys()) {
        let in_log = expected.get(id);
        let in_node = found.get(id);
        let agree = match memory {
            Memory::Complete => in_log == in_node,
            Memory::Partial => {
                let in_log = in_log.copied().unwrap_or_default();
                let in_node = in_node.copied().unwrap_or_default();
                let sequences = in_log.last_sequence.zip(in_node.last_sequence);
                in_log.open_since == in_node.open_since
                    && sequences.is_none_or(|(logged, kept)| logged == kept)
            }
        };
        if !agree {
            return Err(format!("producer {id} is {in_node:?}, but the log gives {in_log:?}"));
        }
    }
    Ok(())
}

/// Judges the producers in the state of a sealed segment.
pub(super) fn sealed_producers(
    expected: &State,
    table: &ProducerTable,
    memory: Memory,
) -> Result<(), String> {
    let mut found = Producers::new();
    for (id, batch) in table.newest() {
        let producer = found.entry(id.0).or_default();
        producer.epoch = batch.epoch.0;
        producer.last_sequence = Some(batch.last_sequence().0);
    }
    for (id, marker) in table.transactions().last_markers() {
        let producer = found.entry(id.0).or_default();
        producer.epoch = producer.epoch.max(marker.epoch.0);
    }
    for (id, open) in table.transactions().open() {
        let producer = found.entry(id.0).or_default();
        producer.epoch = producer.epoch.max(open.epoch.0);
        producer.open_since = Some(open.first);
    }
    producers(&expected.producers, &found, memory)
}

/// Judges the aborted transactions in the state of the segment that begins at `base`. A state may
/// say that it does not know them, because a node then reads the batches.
pub(super) fn sealed_aborts(
    expected: &State,
    base: Offset,
    table: &ProducerTable,
    memory: Memory,
) -> Result<(), String> {
    let Some(listed) = table.transactions().aborted_between(base, table.end()) else {
        return Ok(());
    };
    let entry = |producer: i64, first: Offset, marker: Offset| match memory {
        Memory::Complete => [producer, first.0, marker.0],
        Memory::Partial => [producer, first.max(base).0, marker.0],
    };
    let found: Vec<_> =
        listed.iter().map(|ended| entry(ended.producer.0, ended.first, ended.marker)).collect();
    let in_log = expected.aborted_from(base);
    let in_log: Vec<_> =
        in_log.map(|ended| entry(ended.producer, ended.first, ended.marker)).collect();
    if found == in_log {
        return Ok(());
    }
    Err(format!(
        "its aborted transactions (producer, first offset, marker) are {found:?}, but the log gives \
         {in_log:?}"
    ))
}

/// Judges two rows of batches that begin at the same offset, as far as both go.
pub(super) fn same_batches(first: &[Batch], second: &[Batch]) -> Result<(), String> {
    match first.iter().zip(second).find(|(left, right)| !left.is_same(right)) {
        Some((batch, _)) => Err(format!("the batches at offset {} differ", batch.base())),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::batch::script;

    fn table_of(words: &str) -> ProducerTable {
        let mut table = ProducerTable::default();
        for batch in script(words) {
            table.appended(&batch.header);
        }
        table.all_committed();
        table
    }

    #[test]
    fn a_fetch_has_the_stable_offset_and_the_aborted_transactions_of_the_log() {
        let log = Log::of_script("1 1a 1 1 1a 2 2c 2");
        let cases: [(i64, usize, &[i64], bool); 7] = [
            (7, 7, &[2], true),
            (7, 3, &[2], true),
            (8, 7, &[2], false),
            (5, 5, &[2], false),
            (7, 8, &[2], false),
            (7, 7, &[], false),
            (7, 7, &[0, 2], false),
        ];
        for (stable, end, firsts, is_right) in cases {
            let listed = |first: &i64| Listed { producer: 1, first: Offset(*first) };
            let fetched = Fetched {
                high_watermark: log.end(),
                last_stable: Offset(stable),
                log_start: Offset::ZERO,
                aborted: firsts.iter().map(listed).collect(),
                batches: log.batches()[2..end].to_vec(),
            };
            let verdict = fetch(&log, Offset(2), log.end(), &fetched);
            assert_eq!(verdict.is_ok(), is_right, "{stable} {end} {firsts:?}: {verdict:?}");
        }
    }

    #[test]
    fn a_lookup_finds_the_first_record_that_is_not_older() {
        let log = Log::of_script("key key key");
        for (time, found, is_right) in
            [(10, Some(1), true), (11, Some(2), true), (10, Some(2), false), (10, None, false)]
        {
            assert_eq!(lookup(&log, TimestampMs(time), found.map(Offset)).is_ok(), is_right);
        }
    }

    #[test]
    fn described_producers_are_those_at_some_possible_log_end() {
        let log = Log::of_script("1 1 1c 1 1");
        for (end, is_right) in [(1, false), (2, true), (3, true), (4, true), (5, false)] {
            let found = log.state_at(Offset(end)).producers;
            let verdict = described(&log, Offset(2)..Offset(4), &found, Memory::Complete);
            assert_eq!(verdict.is_ok(), is_right, "at {end}");
        }
    }

    #[test]
    fn a_sealed_state_may_forget_sequences_but_no_transaction() {
        let words = "1 1a 2";
        let expected = Log::of_script(words).state_at(Offset(3));
        let mut table = table_of(words);
        assert_eq!(sealed_producers(&expected, &table, Memory::Complete), Ok(()));
        assert_eq!(sealed_aborts(&expected, Offset::ZERO, &table, Memory::Complete), Ok(()));
        table.forget_sequences();
        assert!(sealed_producers(&expected, &table, Memory::Complete).is_err());
        assert_eq!(sealed_producers(&expected, &table, Memory::Partial), Ok(()));
        assert!(sealed_producers(&expected, &table_of("1 1a key"), Memory::Partial).is_err());
        assert!(
            sealed_aborts(&expected, Offset::ZERO, &table_of("1 1c 2"), Memory::Partial).is_err()
        );
    }

    #[test]
    fn a_replica_may_be_shorter_but_not_different() {
        assert_eq!(same_batches(&script("red"), &script("red green")), Ok(()));
        assert!(same_batches(&script("red blue"), &script("red green")).is_err());
    }
}
