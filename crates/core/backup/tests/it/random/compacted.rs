//! A partition is compacted while its uploads lag and the bucket loses an object.
//!
//! Each revision remembers the chain into which it was written. Checked after each step: no restored
//! segment follows one that is older than in that chain, since a marker or a tombstone would be
//! missing; a lost object costs no offset before it; and the plan names what it lacks.

use std::{collections::BTreeMap, sync::Arc};

use walrus_backup::{
    follow,
    names::ObjectName,
    restore::{Holdings, PartitionRestore},
};
use walrus_metadata::{
    Archived, BucketChange, Chain, Cleaned, Command, Compact, CompactStep, Metadata, Replace,
    Reply, SegmentKey,
};
use walrus_testing::{
    metadata::{CLUSTER, apply, cluster, member, partition, seal, upgrade},
    seeds::{self, Reached},
};
use walrus_types::{Offset, TimestampMs, chance::Chance};

use super::{adopted, change, reader};

/// A run of the compaction that has begun.
struct Run {
    /// The segments that it has not reached yet.
    inputs: Vec<SegmentKey>,
    read_to: Offset,
}

/// How a revision came to be.
struct Origin {
    chain: Arc<Chain>,
    read_to: Offset,
}

struct World {
    chance: Chance,
    metadata: Metadata,
    reader: Metadata,
    run: Option<Run>,
    origins: BTreeMap<SegmentKey, Origin>,
    objects: BTreeMap<ObjectName, Archived>,
    snapshots: Vec<Metadata>,
    reached: Reached,
}

fn chain_of(metadata: &Metadata) -> &Arc<Chain> {
    metadata.partition(partition(0)).unwrap()
}

impl World {
    fn step(&mut self) {
        match self.chance.below(10) {
            0 | 1 => seal(&mut self.metadata, &[1], &[1]),
            2..=4 => self.upload(),
            5 => self.snapshots.push(self.metadata.clone()),
            _ => self.compact(),
        }
    }

    /// Uploads come in any order, and a revision may be replaced before its turn.
    fn upload(&mut self) {
        let chain = Arc::clone(chain_of(&self.metadata));
        let waiting: Vec<_> =
            chain.sealed().iter().filter(|(_, segment)| segment.folder == 0).collect();
        if waiting.is_empty() {
            return;
        }
        let key = *waiting[self.chance.index(waiting.len())].0;
        let segment = key.of(partition(0));
        let digest = 7.into();
        change(&mut self.metadata, BucketChange::Uploaded { segment, digest });
        let archived = chain_of(&self.metadata).sealed().get(&key).unwrap().archived(key).unwrap();
        self.objects.insert(ObjectName { folder: CLUSTER, segment, digest }, archived);
    }

    fn propose(&mut self, step: CompactStep) {
        let run = chain_of(&self.metadata).compaction_run();
        let compact = Compact { partition: partition(0), run, step };
        let reply = apply(&mut self.metadata, &Command::Compact(Box::new(compact)));
        assert_eq!(reply, Reply::Compacted(Ok(())));
    }

    fn compact(&mut self) {
        let chain = Arc::clone(chain_of(&self.metadata));
        let Some(mut run) = self.run.take() else {
            let mut run = Run { inputs: Vec::new(), read_to: Offset::ZERO };
            for (key, sealed) in chain.sealed() {
                if sealed.folder == 0 && key.revision == 0 {
                    break;
                }
                run.inputs.push(*key);
                run.read_to = sealed.end;
            }
            self.propose(CompactStep::Begin(chain.open().leader));
            self.run = Some(run);
            return;
        };
        if run.inputs.is_empty() {
            self.propose(CompactStep::Finish(Cleaned { to: run.read_to, tombstones: vec![] }));
            return;
        }
        let joined = if self.chance.one_in(4) { run.inputs.len().min(2) } else { 1 };
        let inputs: Vec<_> = run.inputs.drain(..joined).collect();
        // A segment in which nothing goes keeps its revision.
        if joined > 1 || !self.chance.one_in(3) {
            let key = SegmentKey { revision: chain.compaction_run(), ..inputs[0] };
            self.propose(CompactStep::Replace(Replace {
                inputs,
                bytes: 50,
                max_timestamp: TimestampMs(1),
                digest: 7.into(),
                replicas: vec![member(1)],
            }));
            self.origins.insert(key, Origin { chain, read_to: run.read_to });
        }
        self.run = Some(run);
    }

    fn plan(&self, known: &Chain, damaged: Option<ObjectName>) -> PartitionRestore {
        let snapshot = self.snapshots.last().unwrap();
        let chain = chain_of(snapshot);
        let mut holdings = Holdings::default();
        holdings
            .objects
            .extend(self.objects.iter().map(|(name, object)| (*name, object.bytes + 1)));
        holdings.damaged.extend(damaged);
        for name in holdings.unknown(snapshot, partition(0), chain) {
            holdings.described.insert(name, self.objects[&name]);
        }
        holdings.plan_along(snapshot, partition(0), chain, known)
    }

    fn check_revisions(&self, keys: &[SegmentKey]) {
        for (place, key) in keys.iter().enumerate() {
            let Some(origin) = self.origins.get(key) else { continue };
            for earlier in &keys[..place] {
                let needed = origin.chain.segment_at(earlier.base).unwrap().key();
                assert!(earlier.revision >= needed.revision, "{key:?} needs {needed:?}: {keys:?}");
            }
        }
    }

    /// Whether a segment has lost records in favour of some from `end` on.
    fn lacks_keys(&self, keys: &[SegmentKey], end: Offset) -> bool {
        keys.iter().filter_map(|key| self.origins.get(key)).any(|origin| origin.read_to > end)
    }

    fn check_plan(&self, plan: &PartitionRestore) {
        let keys: Vec<_> = plan.sealed.iter().map(|segment| segment.key).collect();
        self.check_revisions(&keys);
        assert!(plan.may_lack_keys || !self.lacks_keys(&keys, plan.end), "{plan:?}");
    }

    fn check_restore(&mut self) {
        let chain = Arc::clone(chain_of(self.snapshots.last().unwrap()));
        let whole = self.plan(&chain, None);
        self.check_plan(&whole);
        let mut uploaded_to = Offset::ZERO;
        for object in self.objects.values().filter(|object| object.key.revision == 0) {
            if object.key.base == uploaded_to {
                uploaded_to = object.end;
            }
        }
        if whole.log_start == Offset::ZERO {
            assert_eq!(whole.end, uploaded_to, "without a loss, all uploaded records come back");
        }
        if self.objects.is_empty() {
            return;
        }
        let lost = *self.objects.keys().nth(self.chance.index(self.objects.len())).unwrap();
        let plan = self.plan(&chain, Some(lost));
        self.check_plan(&plan);
        assert!(plan.end >= whole.end.min(lost.segment.base), "{lost} costs too much: {plan:?}");
        if lost.segment.revision > 0 {
            assert_eq!(plan.end, whole.end, "the originals replace {lost}");
        }
        if plan.end < whole.end {
            assert_eq!(plan.missing(&chain).last().unwrap().start, plan.end);
            self.reached.count("a lost object ends the partition");
        } else if lost.segment.revision == 0 && plan.sealed != whole.sealed {
            self.reached.count("a revision replaces a lost original");
        }
        let earlier = chain_of(&self.snapshots[self.chance.index(self.snapshots.len())]);
        self.check_plan(&self.plan(earlier, Some(lost)));
    }

    fn check_reader(&mut self) {
        let source = self.snapshots.last().unwrap();
        let changes = follow::changes(&self.reader, source, |_| false, |_| false);
        for (like, chains) in changes.created {
            change(&mut self.reader, BucketChange::Adopt(adopted(&like, chains)));
        }
        let reply = change(&mut self.reader, BucketChange::Follow(changes.followed));
        assert_eq!(reply, Reply::BucketChanged(Ok(())));
        let chain = chain_of(&self.reader);
        let keys: Vec<_> = chain.sealed().iter().map(|(key, _)| *key).collect();
        self.check_revisions(&keys);
        assert!(!self.lacks_keys(&keys, chain.open().key.base), "the reader has {keys:?}");
    }
}

pub(super) fn run(seed: u64) -> Reached {
    let mut metadata = cluster(1, 1);
    upgrade(&mut metadata);
    change(&mut metadata, BucketChange::Add { url: "file:///b".into() });
    let mut world = World {
        chance: Chance::seeded(seed),
        snapshots: vec![metadata.clone()],
        metadata,
        reader: reader(),
        run: None,
        origins: BTreeMap::new(),
        objects: BTreeMap::new(),
        reached: Reached::default(),
    };
    for _ in 0..80 {
        world.check_reader();
        world.step();
        world.check_restore();
    }
    world.reached
}

#[test]
fn a_restore_never_mixes_revisions_and_a_lost_object_costs_only_later_records() {
    let events = ["a lost object ends the partition", "a revision replaces a lost original"];
    seeds::run(200, run, &events);
}
