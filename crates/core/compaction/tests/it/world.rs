//! The chain of segments, runs over it as a broker makes them, and the checks.

use std::{
    collections::BTreeMap,
    io::Cursor,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use walrus_compaction::{
    CompactionPlan, Joining, Marked, Marking, Policy, Rewriting, Scratch, groups,
};
use walrus_metadata::{
    Chain, Command, Compact, CompactStep, Coverage, Digest, Metadata, Placement, Reason, Replace,
    Reply, Roll, SealedAt, SegmentKey,
};
use walrus_testing::{
    metadata::{NOW, apply, cluster, partition, upgrade},
    seeds::Reached,
};
use walrus_types::{Offset, TimestampMs, chance::Chance, marker::Ending};

use crate::log::{Entry, Log, Markers, entries, markers};

const TOMBSTONE_MS: i64 = 1_000;

pub(crate) struct World {
    chance: Chance,
    now: TimestampMs,
    keys: u64,
    /// Whether the cluster has the feature level at which markers stay.
    keeps_markers: bool,
    metadata: Metadata,
    files: BTreeMap<SegmentKey, Vec<u8>>,
    log: Log,
    /// When each batch was written, by its end.
    written_at: BTreeMap<Offset, TimestampMs>,
    reached: Reached,
}

fn length(bytes: &[u8]) -> u64 {
    u64::try_from(bytes.len()).unwrap()
}

/// What a table has after these records.
fn table<'a>(records: impl Iterator<Item = &'a Entry>) -> BTreeMap<&'a [u8], &'a [u8]> {
    let newest: BTreeMap<_, _> =
        records.map(|record| (&*record.key, record.value.as_deref())).collect();
    newest.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let mut chance = Chance::seeded(seed);
        let keys = [4, 30, 1_000][chance.index(3)];
        let mut metadata = cluster(1, 1);
        upgrade(&mut metadata);
        Self {
            chance,
            now: NOW,
            keys,
            keeps_markers: !seed.is_multiple_of(4),
            metadata,
            files: BTreeMap::new(),
            log: Log::default(),
            written_at: BTreeMap::new(),
            reached: Reached::default(),
        }
    }

    fn chain(&self) -> &Chain {
        self.metadata.partition(partition(0)).unwrap()
    }

    fn append(&mut self, batch: &[u8]) {
        self.written_at.entry(self.log.end).or_insert(self.now);
        self.files.entry(self.chain().open().key).or_default().extend(batch);
    }

    pub(crate) fn step(&mut self) {
        self.now.0 += i64::try_from(self.chance.below(100)).unwrap();
        let batch = match self.chance.below(10) {
            0..=3 => self.log.write(&mut self.chance, self.keys, self.now),
            4 | 5 => {
                let producer = i64::from(self.chance.one_in(2));
                self.log.end(producer, Ending::of(self.chance.one_in(2)))
            }
            6..=8 => return self.roll(),
            _ => {
                let steps = self.chance.index(6);
                return self.compact(steps);
            }
        };
        self.append(&batch);
    }

    fn roll(&mut self) {
        let open = self.chain().open();
        let Some(file) = self.files.get(&open.key).filter(|file| !file.is_empty()) else { return };
        let roll = Roll {
            partition: partition(0),
            expected: open.key.epoch,
            sealed: SealedAt { end: self.log.end, bytes: length(file), max_timestamp: self.now },
            coverage: Coverage::Quorum,
            next: Placement {
                leader: open.leader,
                replicas: open.replicas.to_vec(),
                write_quorum: 1,
            },
            reason: Reason::Bytes,
            at: self.now,
        };
        let reply = apply(&mut self.metadata, &Command::Roll(vec![roll]));
        assert!(matches!(&reply, Reply::Rolled(each) if each[0].is_ok()), "{reply:?}");
    }

    /// Returns whether the metadata accepts a step.
    fn propose(&mut self, run: u32, step: CompactStep) -> bool {
        let command = Command::Compact(Box::new(Compact { partition: partition(0), run, step }));
        let reply = apply(&mut self.metadata, &command);
        assert_eq!(Metadata::decode(&self.metadata.encode()).as_ref(), Ok(&self.metadata));
        self.check();
        matches!(reply, Reply::Compacted(Ok(())))
    }

    fn mark(&mut self, plan: &CompactionPlan) -> Marked {
        let spilled = Arc::new(AtomicBool::new(false));
        let tell = Arc::clone(&spilled);
        let scratch = Box::new(move || {
            tell.store(true, Relaxed);
            Ok(Box::new(Cursor::new(Vec::new())) as Box<dyn Scratch>)
        });
        let mut marking = Marking::new(plan, [100, 1 << 20][self.chance.index(2)], scratch);
        for (key, _) in &plan.inputs {
            marking.begin_segment(self.log.aborted.iter().copied());
            marking.read(&self.files[key]).unwrap();
        }
        if spilled.load(Relaxed) {
            self.reached.count("spilled");
        }
        marking.finish().unwrap()
    }

    /// A run that replaces `steps` groups at most. Then another one takes its place.
    fn compact(&mut self, steps: usize) {
        let policy = Policy {
            dirty_ppm: 0,
            lag_ms_min: 0,
            lag_ms_max: i64::MAX,
            tombstone_ms: TOMBSTONE_MS,
            keeps_markers: self.keeps_markers,
        };
        let chain = self.chain().clone();
        let Some(plan) = CompactionPlan::due(&chain, policy, self.log.last_stable(), self.now)
        else {
            return;
        };
        let begin = CompactStep::Begin(chain.open().leader);
        let run = chain.compaction_run() + 1;
        assert!(self.propose(run - 1, begin.clone()));
        let marked = self.mark(&plan);
        let bytes_max = [1, 600, 1 << 20][self.chance.index(3)];
        let joining =
            Joining { bytes_max, retention_ms: None, retention_bytes: None, is_counted: false };
        for (step, group) in groups(&plan, &chain, &marked, joining).into_iter().enumerate() {
            let inputs = &plan.inputs[group.clone()];
            let first = plan.inputs[group.start].0;
            let mut rewriting =
                Rewriting::new(first.base, first.epoch, marked.segments[group.start].records.start);
            for ((key, _), counted) in inputs.iter().zip(&marked.segments[group]) {
                if !rewriting.skips(counted, &marked.survivors) {
                    rewriting.read(&self.files[key], &marked.survivors).unwrap();
                }
            }
            rewriting.finish(inputs.last().unwrap().1.end);
            let file = rewriting.take();
            let is_futile = inputs.len() == 1 && first.revision > 0 && file == self.files[&first];
            assert!(!is_futile, "{first:?} is rewritten although nothing in it goes");
            assert!(self.keeps_markers || markers(&file).is_empty(), "an old node gets a marker");
            let replace = CompactStep::Replace(Replace {
                inputs: inputs.iter().map(|(key, _)| *key).collect(),
                bytes: length(&file),
                max_timestamp: self.now,
                digest: Digest::from(1),
                replicas: chain.open().replicas.to_vec(),
            });
            self.files.insert(SegmentKey { revision: run, ..first }, file);
            if step == steps {
                self.reached.count("stopped");
                assert!(self.propose(run, begin) && !self.propose(run, replace));
                return self.reached.count("stale run refused");
            }
            assert!(self.propose(run, replace));
            self.reached.count(if inputs.len() > 1 { "joined" } else { "replaced" });
        }
        assert!(self.propose(run, CompactStep::Finish(plan.after(&marked, self.now))));
    }

    /// What a `read_committed` consumer will get from the start.
    fn read(&self) -> BTreeMap<Offset, Entry> {
        let mut all = BTreeMap::new();
        let mut end = Offset::ZERO;
        let keys =
            self.chain().sealed().iter().map(|(key, _)| *key).chain([self.chain().open().key]);
        for key in keys {
            let (records, next) = entries(self.files.get(&key).map_or(&[], |file| file), end);
            let is_aborted = |offset| !self.log.records.contains_key(offset);
            let committed = records
                .iter()
                .filter(|(offset, _, in_transaction)| !(*in_transaction && is_aborted(offset)));
            all.extend(committed.map(|(offset, entry, _)| (*offset, entry.clone())));
            end = next;
        }
        assert_eq!(end, self.log.end);
        all
    }

    fn markers(&self) -> Markers {
        let keys = self.chain().chain().map(|segment| segment.key());
        keys.filter_map(|key| self.files.get(&key)).flat_map(|file| markers(file)).collect()
    }

    /// A mirror may end at any offset, so it may need any marker that was written during its outage.
    fn check_markers(&mut self) {
        let left = self.markers();
        for (offset, marker) in &left {
            assert_eq!(self.log.markers.get(offset), Some(marker), "the marker at {offset}");
        }
        if !self.keeps_markers {
            return;
        }
        for offset in self.log.markers.keys().filter(|offset| !left.contains_key(offset)) {
            let written_at = self.written_at[&offset.plus(1)];
            assert!(
                self.now.0 - written_at.0 >= TOMBSTONE_MS,
                "the marker at {offset} went too early"
            );
            self.reached.count("marker removed");
        }
    }

    fn check(&mut self) {
        self.check_markers();
        let read = self.read();
        for (offset, entry) in &read {
            assert_eq!(
                Some(entry),
                self.log.records.get(offset),
                "offset {offset} was never committed so"
            );
        }
        let stable = self.log.last_stable();
        let decided = |all: &'_ BTreeMap<Offset, Entry>| {
            all.range(..stable).map(|(_, record)| record.clone()).collect::<Vec<_>>()
        };
        assert!(
            table(decided(&read).iter()) == table(decided(&self.log.records).iter()),
            "the table differs from its twin's at {stable}"
        );
        let newest: BTreeMap<_, _> = self
            .log
            .records
            .range(..stable)
            .map(|(offset, record)| (&record.key, *offset))
            .collect();
        for offset in newest.into_values().filter(|offset| !read.contains_key(offset)) {
            let written_at = self.written_at.range(offset.plus(1)..).next().unwrap().1;
            assert!(
                self.now.0 - written_at.0 >= TOMBSTONE_MS,
                "the tombstone at {offset} went too early"
            );
            self.reached.count("tombstone removed");
        }
    }

    pub(crate) fn finish_and_check(mut self) -> Reached {
        for producer in 0..2 {
            let marker = self.log.end(producer, Ending::Commit);
            self.append(&marker);
        }
        self.roll();
        for _ in 0..2 {
            self.compact(usize::MAX);
            self.now.0 += TOMBSTONE_MS;
        }
        assert_eq!(
            self.read().len(),
            table(self.log.records.values()).len(),
            "more than the table is left"
        );
        assert_eq!(self.markers(), Markers::new(), "markers are left");
        let run = self.chain().compaction_run();
        self.compact(usize::MAX);
        assert_eq!(self.chain().compaction_run(), run, "the runs do not end");
        self.reached
    }
}
