//! Random tests of the bucket: segments are sealed, uploaded, dropped and pruned while a sweeper
//! deletes. Uploads land late or twice, and their answers are lost.
//!
//! Checked after each step: every recorded object exists; a restore to any time of the window gets
//! what it would get from a twin of the bucket in which nothing is deleted; the restored chains are
//! valid, and their epochs are above all that the source has used. A read-only cluster follows the
//! snapshots: it gets what they record, and its offsets and epochs never go back.
//!
//! `random/compacted.rs` has the rules for compacted partitions and lost objects.
//!
//! `WALRUS_SIM_SECONDS` is how long to try seeds (2), `WALRUS_SIM_SEED` runs only one seed.

mod compacted;

use std::collections::{BTreeMap, BTreeSet};

use walrus_backup::{
    follow,
    names::{Object, ObjectName},
    restore::{Adoption, Holdings, PartitionRestore},
    sweep::{Sweep, Window},
};
use walrus_metadata::{
    AdoptedChain, AdoptedTopic, Archived, Bucket, BucketChange, Command, Metadata, NewTopic,
    Placement, Prune, ReadOnly, Reply, Restore, Sealed, Topic,
};
use walrus_testing::{
    metadata::{CLUSTER, apply, cluster, member, partition, register, seal, upgrade},
    planted_bugs,
    seeds::{self, Reached},
};
use walrus_types::{
    BrokerEpoch, ClusterId, Epoch, ProducerId, SegmentId, TimestampMs, chance::Chance,
};

const WINDOW_MS: i64 = 96;

type Objects = BTreeMap<ObjectName, (TimestampMs, Archived)>;

struct World {
    chance: Chance,
    now: TimestampMs,
    metadata: Metadata,
    reader: Metadata,
    objects: Objects,
    twin: Objects,
    snapshots: Vec<(TimestampMs, Metadata)>,
    /// Requests that have not landed, and answers that have not arrived.
    sent: Vec<(ObjectName, Archived)>,
    answers: Vec<ObjectName>,
    /// With the snapshots that go after it.
    sweep: Option<(Sweep, Vec<TimestampMs>)>,
    reached: Reached,
}

fn change(metadata: &mut Metadata, change: BucketChange) -> Reply {
    apply(metadata, &Command::Bucket(Box::new(change)))
}

fn take<T>(chance: &mut Chance, all: &mut Vec<T>) -> Option<T> {
    (!all.is_empty()).then(|| all.swap_remove(chance.index(all.len())))
}

impl World {
    fn any_sealed(&mut self, holds: impl Fn(&Sealed) -> bool) -> Option<(SegmentId, Sealed)> {
        let id = partition(self.chance.one_in(2).into());
        let sealed =
            self.metadata.partition(id)?.sealed().iter().filter(|(_, segment)| holds(segment));
        let mut oldest =
            sealed.take(3).map(|(key, segment)| (key.of(id), segment.clone())).collect();
        take(&mut self.chance, &mut oldest)
    }

    fn step(&mut self) -> Option<()> {
        self.now.0 += 1 + i64::from(self.chance.one_in(12)) * 60;
        match self.chance.below(17) {
            0 => seal(&mut self.metadata, &[1, 2, 3], &[1, 2, 3]),
            1..=3 => {
                let (segment, sealed) = self.any_sealed(|segment| segment.folder == 0)?;
                let Sealed { end, bytes, max_timestamp, leader, reason, .. } = sealed;
                let key = segment.into();
                let digest = 7.into();
                let folder = 0;
                let object =
                    Archived { key, end, bytes, max_timestamp, leader, reason, digest, folder };
                self.sent.push((ObjectName { folder: CLUSTER, segment, digest }, object));
            }
            4..=6 => {
                let (name, object) = take(&mut self.chance, &mut self.sent)?;
                if self.objects.insert(name, (self.now, object)).is_some() {
                    self.reached.count("uploaded twice");
                }
                self.twin.insert(name, (self.now, object));
                let is_lost = self.chance.one_in(4);
                if !is_lost {
                    self.answers.push(name);
                }
            }
            7 | 8 => {
                let ObjectName { segment, digest, .. } = take(&mut self.chance, &mut self.answers)?;
                change(&mut self.metadata, BucketChange::Uploaded { segment, digest });
            }
            9 => {
                let (id, _) = self.any_sealed(|segment| !segment.replicas.is_empty())?;
                change(&mut self.metadata, BucketChange::DropReplicas(vec![id]));
            }
            10 => {
                let (SegmentId { partition, .. }, sealed) =
                    self.any_sealed(|segment| segment.folder > 0)?;
                let expected = self.metadata.partition(partition)?.open().key.epoch;
                let prune = Prune { partition, expected, log_start: sealed.end };
                apply(&mut self.metadata, &Command::Prune(vec![prune]));
            }
            11 => self.snapshots.push((self.now, self.metadata.clone())),
            12 => self.follow(),
            _ => self.sweep(),
        }
        Some(())
    }

    fn follow(&mut self) {
        let source = &self.snapshots.last().unwrap().1;
        let before = self.reader.clone();
        let changes = |own: &Metadata| follow::changes(own, source, |_| false, |_| false);
        let follow::Changes { created, followed, .. } = changes(&before);
        let created = created.into_iter().map(|(like, chains)| adopted(&like, chains));
        for step in created.map(BucketChange::Adopt).chain([BucketChange::Follow(followed)]) {
            assert_eq!(change(&mut self.reader, step), Reply::BucketChanged(Ok(())));
        }
        assert_eq!(changes(&self.reader), follow::Changes::default(), "one pass is enough");
        for (id, chain) in self.reader.partitions() {
            let theirs = source.partition(id).unwrap();
            let open = chain.open().key;
            if theirs.bucket_end() > theirs.log_start() {
                assert_eq!(
                    (chain.log_start(), open.base),
                    (theirs.log_start(), theirs.bucket_end())
                );
            }
            let Some(old) = before.partition(id).map(|chain| chain.open().key) else { continue };
            assert_eq!(open.base.cmp(&old.base), open.epoch.cmp(&old.epoch), "{old:?}, {open:?}");
            if open.base > old.base {
                self.reached.count("followed");
            }
        }
        let is_current = |id: &SegmentId| Object::of(source, *id).is_some();
        for (id, object) in Object::all(&self.reader).filter(|(id, _)| is_current(id)) {
            assert!(self.objects.contains_key(&object.name), "the reader lacks {id}");
        }
    }

    /// One step of the sweeper, between whose steps the cluster continues.
    fn sweep(&mut self) {
        let window = Window { now: self.now, length_ms: WINDOW_MS };
        let Some((mut sweep, old)) = self.sweep.take() else {
            let written: Vec<_> = self.snapshots.iter().map(|(at, _)| *at).collect();
            let objects = self.objects.iter().map(|(name, (at, _))| (*name, *at));
            let mut sweep = Sweep::new(objects, window, written[0], &BTreeSet::new());
            for (_, snapshot) in &self.snapshots {
                if sweep.needs_snapshots() {
                    sweep.keep_of_snapshot(snapshot);
                }
            }
            let old = window.old_snapshots(&written).into_iter().map(|index| written[index]);
            self.sweep = Some((sweep, old.collect()));
            return;
        };
        match sweep.take(&self.metadata, 1).pop() {
            Some(name) => {
                self.objects.remove(&name);
                self.reached.count("object deleted");
                self.sweep = Some((sweep, old));
            }
            None => self.snapshots.retain(|(at, _)| !old.contains(at)),
        }
    }

    fn check(&mut self) {
        for (id, object) in Object::all(&self.metadata) {
            assert!(self.objects.contains_key(&object.name), "the object of {id} is deleted");
        }
        let mut sealed = self.metadata.partitions().flat_map(|(_, chain)| chain.sealed());
        assert!(
            sealed.all(|(_, segment)| segment.folder > 0 || !segment.replicas.is_empty()),
            "no copy is left"
        );
        let ago = self.chance.below(WINDOW_MS.unsigned_abs()).cast_signed();
        let at = TimestampMs((self.now.0 - ago).max(0));
        let snapshot = self.snapshots.iter().rfind(|(written, _)| *written <= at);
        let (_, snapshot) = snapshot.expect("the window has a snapshot at its start");
        let plans = plans(snapshot, &self.objects, at);
        assert_eq!(plans, self::plans(snapshot, &self.twin, at), "a restore to {at:?}");
        if plans.iter().any(|plan| plan.end < plan.seen.0) {
            self.reached.count("cut before a gap");
        }
        if self.chance.one_in(20) {
            let restored = restored(snapshot, &plans);
            for plan in plans {
                let seen = self.metadata.partition(plan.id).unwrap().open().key.epoch;
                let chain = restored.partition(plan.id).unwrap();
                assert!(chain.open().key.epoch > seen, "clients know epoch {seen}");
                assert_eq!(chain.lost_from(seen), Some(plan.end), "clients must see the cut");
            }
        }
    }
}

fn plans(snapshot: &Metadata, objects: &Objects, at: TimestampMs) -> Vec<PartitionRestore> {
    let there = objects.iter().filter(|(_, (written, _))| *written <= at);
    let objects_then = there.map(|(name, (_, object))| (*name, object.bytes + 1)).collect();
    let mut holdings = Holdings { objects: objects_then, ..Holdings::default() };
    let plan = |(id, chain): (_, &std::sync::Arc<_>)| {
        let unknown = holdings.unknown(snapshot, id, chain);
        holdings.described = unknown.into_iter().map(|name| (name, objects[&name].1)).collect();
        holdings.plan(snapshot, id, chain)
    };
    snapshot.partitions().map(plan).collect()
}

/// A new cluster of one node, and the restore that gives it these topics.
fn empty(topics: Vec<AdoptedTopic>, read_only: Option<ReadOnly>) -> (Metadata, Restore) {
    let mut new = Metadata::default();
    let Command::Register(mut node) = register(1, 1) else {
        unreachable!("it registers a node");
    };
    node.cluster = ClusterId::default();
    apply(&mut new, &Command::Register(node));
    upgrade(&mut new);
    let folders = vec![CLUSTER, ClusterId::default()];
    let restore = Restore {
        bucket: Bucket { url: "file:///b".into(), folders, hold_until: None, read_only },
        topics,
        configs: BTreeMap::new(),
        security: Default::default(),
        quotas: new.quotas().clone(),
        next_producer: ProducerId(0),
        epoch_floor: Epoch::FIRST,
    };
    (new, restore)
}

fn adopted(like: &Topic, chains: Vec<AdoptedChain>) -> AdoptedTopic {
    let leader = walrus_metadata::Leader { node: member(1).node, broker_epoch: BrokerEpoch(1) };
    let placement = Placement { leader, replicas: vec![member(1)], write_quorum: 1 };
    let topic = NewTopic {
        id: like.id,
        name: like.name.to_string(),
        replicas_target: 3,
        partitions: vec![placement; chains.len()],
        configs: vec![],
        at: TimestampMs(0),
    };
    AdoptedTopic { topic, first_epoch: like.first_epoch, chains }
}

fn reader() -> Metadata {
    let (mut new, restore) = empty(vec![], Some(ReadOnly { source: CLUSTER, follows: true }));
    change(&mut new, BucketChange::Restore(Box::new(restore)));
    new
}

/// The cluster after the restore. Each of its states survives a snapshot.
fn restored(snapshot: &Metadata, plans: &[PartitionRestore]) -> Metadata {
    let source = snapshot.topics().next().unwrap();
    let how = Adoption { restore: 2, jumps: 1 };
    let chains = plans.iter().map(|plan| plan.chain(None, how)).collect();
    let (mut new, restore) = empty(vec![adopted(source, chains)], None);
    for part in BucketChange::Restore(Box::new(restore)).in_parts(1, 100) {
        assert_eq!(new.topics_total(), 0, "nothing is visible before the last part");
        assert_eq!(change(&mut new, part), Reply::BucketChanged(Ok(())));
        assert_eq!(Metadata::decode(&new.encode()).as_ref(), Ok(&new));
    }
    let objects =
        plans.iter().map(|plan| plan.objects(snapshot, snapshot.partition(plan.id).unwrap()));
    let names: Vec<_> = objects.flatten().map(|object| object.name).collect();
    assert!(Object::all(&new).map(|(_, object)| object.name).eq(names));
    new
}

fn run(seed: u64) -> Reached {
    let mut metadata = cluster(3, 2);
    upgrade(&mut metadata);
    change(&mut metadata, BucketChange::Add { url: "file:///b".into() });
    let mut world = World {
        chance: Chance::seeded(seed),
        now: TimestampMs(0),
        snapshots: vec![(TimestampMs(0), metadata.clone())],
        metadata,
        reader: reader(),
        objects: Objects::new(),
        twin: Objects::new(),
        sent: Vec::new(),
        answers: Vec::new(),
        sweep: None,
        reached: Reached::default(),
    };
    for _ in 0..300 {
        world.step();
        world.check();
    }
    world.reached
}

#[test]
fn no_deletion_takes_what_a_restore_within_the_window_needs() {
    seeds::run(200, run, &["uploaded twice", "object deleted", "cut before a gap", "followed"]);
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(
    |seed| {
        compacted::run(seed);
        run(seed)
    },
    [
        ("replicas-dropped-early", 20),
        ("young-objects-swept", 200),
        ("snapshots-not-read", 200),
        ("unrecorded-upload-swept", 500),
        ("epoch-not-raised", 20),
        ("revisions-mixed", 200),
    ]
);
