//! Compares a restored partition with the log of its source.

use std::{collections::BTreeMap, ops::Range};

use walrus_types::{Offset, marker::Ending};

use crate::checks::{
    ask::Fetched,
    batch::Record,
    reference::{Fate, Log},
};

/// A partition of the restored cluster.
#[derive(Debug, Default)]
pub(super) struct Restored {
    /// What the plan names. It is empty if the partition has not come back.
    pub(super) offsets: Range<Offset>,
    /// What a `read_committed` consumer gets there.
    pub(super) records: BTreeMap<Offset, Record>,
}

/// The partition in the cluster whose bucket was copied.
pub(super) struct Source<'a> {
    /// It has all that was committed when the bucket was copied.
    pub(super) log: &'a Log,
    /// The offsets that the bucket had according to `bucket status`.
    pub(super) promised: Range<Offset>,
    pub(super) is_compacted: bool,
}

/// The records that a consumer takes from the response to its Fetch at `from`.
pub(super) fn visible(fetched: Fetched, from: Offset) -> Vec<Record> {
    let Fetched { mut aborted, batches, .. } = fetched;
    aborted.sort_by_key(|listed| listed.first);
    let mut aborted = aborted.into_iter().peekable();
    let mut skipped = Vec::new();
    let mut records: Vec<Record> = Vec::new();
    for batch in batches {
        while let Some(listed) = aborted.next_if(|listed| listed.first < batch.end()) {
            skipped.push(listed.producer);
        }
        let producer = batch.header.producer_id.0;
        let is_aborted = batch.header.is_transactional() && skipped.contains(&producer);
        match batch.header.marker {
            Some(marker) if marker.ending == Ending::Abort => skipped.retain(|id| *id != producer),
            None if !is_aborted => records.extend(batch.records),
            Some(_) | None => {}
        }
    }
    records.retain(|record| record.offset >= from);
    records
}

/// Returns how many records it has compared.
pub(super) fn restored(source: &Source<'_>, restored: &Restored) -> Result<u64, String> {
    let Source { log, promised, .. } = source;
    let Range { start, end } = restored.offsets;
    if end > log.end() {
        return Err(format!("it ends at {end}, but its source at {}", log.end()));
    }
    if !promised.is_empty() && (start > promised.start || end < promised.end) {
        return Err(format!(
            "it has the offsets from {start} to {end}, but bucket status had promised those from \
             {} to {}",
            promised.start, promised.end
        ));
    }
    let outcomes = log.state_at(log.end());
    let mut compared = 0;
    for (offset, record) in restored.records.range(log.since()..) {
        let batch = log.batch_at(*offset).filter(|batch| batch.records.contains(record));
        let batch = batch.ok_or_else(|| format!("its source has another record at {offset}"))?;
        let fate = outcomes.fate(batch);
        if fate != Fate::Committed {
            return Err(format!("read_committed gets offset {offset}, which is {fate:?}"));
        }
        compared += 1;
    }
    match first_missing(source, restored) {
        Some(offset) => Err(format!("it ends at {end}, but lacks the committed offset {offset}")),
        None => Ok(compared),
    }
}

fn first_missing(source: &Source<'_>, restored: &Restored) -> Option<Offset> {
    let log = source.log;
    // A transaction whose marker has not come back is aborted.
    let outcomes = log.state_at(restored.offsets.end);
    let newest: BTreeMap<_, _> = log.records().map(|record| (&record.key, record.offset)).collect();
    for batch in log.batches() {
        if batch.header.is_control() || outcomes.fate(batch) != Fate::Committed {
            continue;
        }
        for Record { offset, key, value_crc, .. } in &batch.records {
            let may_go = source.is_compacted && (value_crc.is_none() || newest[key] != *offset);
            if restored.offsets.contains(offset)
                && !may_go
                && !restored.records.contains_key(offset)
            {
                return Some(*offset);
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::{ask::Listed, batch::script};

    const WORDS: &str = "key 1 1a 2 2c key 3 3c";

    fn check(words: &str, end: i64, served: &[i64], is_compacted: bool) -> bool {
        let log = Log::of_script(WORDS);
        let source = Source { log: &log, promised: Offset(0)..Offset(5), is_compacted };
        let records = script(words).into_iter().flat_map(|batch| batch.records);
        let records = records.filter(|record| served.contains(&record.offset.0));
        let records = records.map(|record| (record.offset, record)).collect();
        restored(&source, &Restored { offsets: Offset(0)..Offset(end), records }).is_ok()
    }

    #[test]
    fn a_restored_partition_is_a_committed_prefix_that_reaches_the_promise() {
        assert!(check(WORDS, 8, &[0, 3, 5, 6], false));
        assert!(check(WORDS, 7, &[0, 3, 5], false), "a transaction without its marker is aborted");
        assert!(!check(WORDS, 4, &[0], false), "it is shorter than promised");
        assert!(!check(WORDS, 9, &[0, 3, 5, 6], false), "it is longer than its source");
        assert!(!check(WORDS, 5, &[0, 1, 3], false), "it has an aborted record");
        assert!(!check(WORDS, 6, &[3, 5], false), "it has a hole");
        assert!(!check("other 1 1a 2 2c", 5, &[0, 3], false), "it has a foreign record");
    }

    #[test]
    fn compaction_excuses_only_records_with_a_newer_one_of_their_key() {
        assert!(check(WORDS, 6, &[3, 5], true));
        assert!(!check(WORDS, 6, &[0, 3], true));
    }

    #[test]
    fn a_consumer_skips_a_listed_transaction_up_to_its_marker() {
        let fetched = Fetched {
            aborted: vec![Listed { producer: 1, first: Offset(2) }],
            batches: script("key 2 1 2 1a 1 1c 2c"),
            ..Fetched::default()
        };
        let records = visible(fetched, Offset(1));
        assert_eq!(records.iter().map(|record| record.offset.0).collect::<Vec<_>>(), [1, 3, 5]);
    }
}
