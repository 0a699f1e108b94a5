//! Compares a mirror with its source, offset by offset, while clients go on writing.

use std::collections::{BTreeMap, BTreeSet};

use super::link::Link;
use crate::{
    clients::Record,
    outcome::{Failure, Rule},
    scenario::{Topic, workloads::Isolation},
};

/// Which records one cluster may lack although the other has them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MayLack {
    Nothing,
    /// The mirror needs the newest value of each key of the source.
    Replaced,
    /// Compaction also removes aborted records, which `read_uncommitted` cannot recognise.
    Anything,
}

/// One partition in both clusters. The source was read after the mirror.
struct Logs {
    mirror: Vec<Record>,
    /// The mirror was read at least up to this offset.
    mirror_end: i64,
    source: Vec<Record>,
    source_end: i64,
}

/// Compares all that the mirror has now, with both isolation levels.
pub(super) async fn topic(link: &Link, topic: &Topic) -> Result<(), Failure> {
    for partition in 0..topic.partitions {
        for isolation in [Isolation::Uncommitted, Isolation::Committed] {
            let may_lack = match isolation {
                _ if !topic.is_compacted() => MayLack::Nothing,
                Isolation::Committed => MayLack::Replaced,
                Isolation::Uncommitted => MayLack::Anything,
            };
            let mut verdict = read(link, topic, partition, isolation).await?.judge(may_lack);
            // Compaction during a read can leave a record, and remove the one that has replaced it.
            if verdict.is_err() && may_lack == MayLack::Replaced {
                verdict = read(link, topic, partition, isolation).await?.judge(may_lack);
            }
            let compared = verdict.map_err(|why| {
                let what = format!("{}/{partition} of link {}", topic.name, link.name);
                Rule::History.broken(format!("{isolation:?} reads of {what} differ: {why}"))
            })?;
            link.here.run.count("links: records compared", compared);
        }
    }
    Ok(())
}

async fn read(
    link: &Link,
    topic: &Topic,
    partition: i32,
    isolation: Isolation,
) -> Result<Logs, Failure> {
    let mirror_end = link.here.ends(topic, isolation).await?[&partition];
    let mirror = link.here.records(topic, partition, isolation).await?;
    let source_end = link.source.ends(topic, isolation).await?[&partition];
    let source = link.source.records(topic, partition, isolation).await?;
    Ok(Logs { mirror, mirror_end, source, source_end })
}

impl Logs {
    /// Returns the number of records that both have.
    fn judge(&self, may_lack: MayLack) -> Result<u64, String> {
        let Self { mirror_end, source_end, .. } = *self;
        if mirror_end > source_end {
            return Err(format!("the mirror ends at {mirror_end}, and the source at {source_end}"));
        }
        let mirror = by_offset(&self.mirror);
        let source = by_offset(&self.source);
        let mut newest = BTreeMap::new();
        for record in &self.source {
            newest.insert(&record.key, record.offset);
        }
        let offsets: BTreeSet<i64> = mirror.keys().chain(source.keys()).copied().collect();
        let mut compared = 0;
        for offset in offsets.range(..mirror_end) {
            let why = match (mirror.get(offset), source.get(offset)) {
                (Some(ours), Some(theirs)) if ours == theirs => {
                    compared += 1;
                    continue;
                }
                (Some(_), Some(_)) => "the clusters have different records",
                (Some(_), None) if may_lack == MayLack::Nothing => "only the mirror has a record",
                (None, Some(_)) if may_lack == MayLack::Nothing => "only the source has a record",
                (None, Some(theirs))
                    if may_lack == MayLack::Replaced
                        && theirs.value.is_some()
                        && newest[&theirs.key] == *offset =>
                {
                    "the mirror lacks the newest record of a key"
                }
                _ => continue,
            };
            return Err(format!("at offset {offset} {why}"));
        }
        Ok(compared)
    }
}

fn by_offset(records: &[Record]) -> BTreeMap<i64, &Record> {
    records.iter().map(|record| (record.offset, record)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each symbol is the key of the record at its offset. A space stands for no record.
    fn log(keys: &str) -> Vec<Record> {
        let mut records = Vec::new();
        for (offset, key) in (0..).zip(keys.bytes()).filter(|(_, key)| *key != b' ') {
            let key = Some(vec![key]);
            let value = Some(Vec::new());
            records.push(Record { partition: 0, offset, timestamp: 0, key, value, origin: None });
        }
        records
    }

    #[test]
    fn only_compaction_excuses_a_record_that_one_cluster_lacks() {
        for (mirror, source, may_lack, expected) in [
            ("aba", "abac", MayLack::Nothing, Some(3)),
            (" ba", "aba", MayLack::Nothing, None),
            ("aba", " ba", MayLack::Nothing, None),
            (" ba", "aba", MayLack::Replaced, Some(2)),
            ("a a", "aba", MayLack::Replaced, None),
            ("a a", "aba", MayLack::Anything, Some(2)),
            ("aca", "aba", MayLack::Anything, None),
            ("aba", "ab", MayLack::Anything, None),
        ] {
            let source_end = source.len().try_into().unwrap();
            let logs = Logs { mirror: log(mirror), mirror_end: 3, source: log(source), source_end };
            assert_eq!(logs.judge(may_lack).ok(), expected, "{mirror:?} of {source:?}");
        }
    }
}
