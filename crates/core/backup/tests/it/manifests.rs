//! Chains that are folded into manifests lose nothing, in the cluster, in a sweep and in a restore.

use std::collections::{BTreeMap, BTreeSet};

use walrus_backup::{
    manifest::{self, Manifest, to_unfold},
    names::{Object, ObjectName},
    restore::{Holdings, PartitionRestore},
    sweep::{Sweep, Window},
    tail::Piece,
};
use walrus_metadata::{Archived, BucketChange, Chain, Command, Metadata, Prune, Refold};
use walrus_testing::{
    metadata::{NOW, apply, cluster, member, partition, register, seal, upgrade},
    seeds::{self, Reached},
};
use walrus_types::{Epoch, NodeId, Offset, TimestampMs, chance::Chance};

/// One partition with ten records in each segment, and its bucket.
#[derive(Clone)]
struct World {
    metadata: Metadata,
    segments: BTreeMap<ObjectName, Archived>,
    manifests: BTreeMap<ObjectName, Vec<u8>>,
}

impl World {
    fn new(segments: u64) -> Self {
        let mut world = Self { metadata: cluster(1, 1), segments: [].into(), manifests: [].into() };
        upgrade(&mut world.metadata);
        world.change(BucketChange::Add { url: "file:///b".into() });
        world.write(segments);
        world.settle();
        world
    }

    fn chain(&self) -> &Chain {
        self.metadata.partition(partition(0)).unwrap()
    }

    fn change(&mut self, change: BucketChange) {
        apply(&mut self.metadata, &Command::Bucket(Box::new(change)));
    }

    fn write(&mut self, segments: u64) {
        for _ in 0..segments {
            let key = self.chain().open().key;
            let segment = key.of(partition(0));
            seal(&mut self.metadata, &[1], &[1]);
            self.change(BucketChange::Uploaded { segment, digest: 7.into() });
            self.change(BucketChange::DropReplicas(vec![segment]));
            let archived = self.chain().sealed().get(&key).unwrap().archived(key).unwrap();
            self.segments.insert(Object::of(&self.metadata, segment).unwrap().name, archived);
        }
    }

    fn listed(&self, chain: &Chain, at: Offset) -> Vec<Archived> {
        let name = Object::at(&self.metadata, partition(0), chain, at).unwrap().name;
        manifest::decode(name, &self.manifests[&name]).unwrap()
    }

    /// What a leader does before it changes the metadata.
    fn prepare(&mut self) -> Vec<Refold> {
        let id = partition(0);
        let chain = self.chain().clone();
        let unfolds =
            to_unfold(&chain, false).map(|key| Refold::Unfold(id, self.listed(&chain, key.base)));
        let mut steps: Vec<_> = unfolds.collect();
        for Manifest { entry, name, bytes } in Manifest::due(&self.metadata, id, &chain) {
            self.manifests.insert(name, bytes);
            steps.push(Refold::Fold(id, entry));
        }
        steps
    }

    fn settle(&mut self) {
        while let steps = self.prepare()
            && !steps.is_empty()
        {
            self.change(BucketChange::Refold(steps));
        }
    }

    /// Deletes all that the current metadata does not need.
    fn sweep(&mut self) {
        let all =
            self.segments.keys().chain(self.manifests.keys()).map(|name| (*name, TimestampMs(0)));
        let mut sweep = Sweep::new(all, Window { now: NOW, length_ms: 1 }, NOW, &BTreeSet::new());
        for name in sweep.take(&self.metadata, usize::MAX) {
            assert!(!name.is_recorded_in(&self.metadata), "{name}");
            self.segments.remove(&name);
            self.manifests.remove(&name);
        }
    }

    fn check_all_segments_are_found(&self) {
        let mut chain = self.chain().clone();
        while let Some(key) = { to_unfold(&chain, true).next() } {
            chain.unfold(&self.listed(&chain, key.base)).unwrap();
        }
        let found = chain.sealed().iter().map(|(key, sealed)| sealed.archived(*key).unwrap());
        assert!(
            found.eq(self
                .segments
                .values()
                .copied()
                .filter(|segment| segment.end > chain.log_start()))
        );
    }

    /// Seals a segment without uploading it. Returns a piece with its first six records.
    fn seal_with_tail(&mut self) -> Piece {
        let segment = self.chain().open().key.of(partition(0));
        seal(&mut self.metadata, &[1], &[1]);
        let from = segment.base;
        Piece { segment, leader: NodeId(1), from, to: from.plus(6), position: 0, bytes: 1 }
    }

    fn plan(&self) -> PartitionRestore {
        self.plan_with(Vec::new())
    }

    fn plan_with(&self, pieces: Vec<(usize, Piece)>) -> PartitionRestore {
        let id = partition(0);
        let names = self.segments.keys().chain(self.manifests.keys());
        let objects = names.map(|name| (*name, 101)).collect();
        let pieces = [(id, pieces)].into();
        let mut holdings = Holdings { objects, pieces, ..Holdings::default() };
        for (name, bytes) in &self.manifests {
            holdings.manifests.add(
                &self.metadata,
                id,
                *name,
                &manifest::decode(*name, bytes).unwrap(),
            );
        }
        let unknown = holdings.unknown(&self.metadata, id, self.chain()).into_iter();
        holdings.described = unknown.map(|name| (name, self.segments[&name])).collect();
        holdings.plan(&self.metadata, id, self.chain())
    }

    fn recover(&mut self) {
        let nothing = [(member(1), BTreeMap::new())].into();
        self.metadata = self.metadata.recover(member(1), &nothing, NOW).unwrap().metadata;
    }
}

/// A leader may die after any step, so its command comes late, twice or never.
fn run(seed: u64) -> Reached {
    let mut chance = Chance::seeded(seed);
    let mut world = World::new(0);
    let mut sent = vec![Vec::new()];
    let mut reached = Reached::default();
    for _ in 0..60 {
        match chance.below(7) {
            0 | 1 => world.write(chance.below(80)),
            2 => sent.push(world.prepare()),
            3 => world.change(BucketChange::Refold(sent[chance.index(sent.len())].clone())),
            4 => {
                let open = world.chain().open().key;
                let log_start =
                    open.base.min(world.chain().log_start().plus(chance.below(500).cast_signed()));
                let prune = Prune { partition: partition(0), expected: open.epoch, log_start };
                apply(&mut world.metadata, &Command::Prune(vec![prune]));
            }
            5 => world.sweep(),
            _ => world.settle(),
        }
        if world.chain().sealed().first().is_some_and(|(_, first)| first.reason.depth() > 1) {
            reached.count("retention in a manifest of manifests");
        }
        world.check_all_segments_are_found();
        assert_eq!(Metadata::decode(&world.metadata.encode()).as_ref(), Ok(&world.metadata));
    }
    world.settle();
    world.sweep();
    assert_eq!(world.segments.len() + 1, world.chain().segments(), "expired objects are deleted");
    let PartitionRestore { log_start, end, .. } = world.plan();
    assert_eq!((log_start, end), (world.chain().log_start(), world.chain().open().key.base));
    reached
}

#[test]
fn no_order_of_folds_retention_and_sweeps_loses_a_segment() {
    seeds::run(40, run, &["retention in a manifest of manifests"]);
}

#[test]
fn a_long_chain_has_few_entries_also_after_a_restore() {
    for (segments, entries) in [(17, 17), (18, 3), (1_000, 25), (seeds::sample(10_000), 25)] {
        let world = World::new(segments);
        assert_eq!([world.chain().sealed().len(), world.plan().sealed.len()], [entries; 2]);
    }
}

#[test]
fn a_restore_ends_before_a_missing_segment_and_does_without_any_manifest() {
    let world = World::new(300);
    for name in world.segments.keys().skip(1).step_by(37) {
        let mut world = world.clone();
        world.segments.remove(name);
        assert_eq!(world.plan().end, name.segment.base);
    }
    for name in world.manifests.keys() {
        let mut world = world.clone();
        world.manifests.remove(name);
        assert_eq!((world.plan().log_start, world.plan().end), (Offset(0), Offset(3_000)));
    }
}

#[test]
fn a_restore_begins_with_the_tails_of_an_oldest_segment_that_waits_for_its_upload() {
    for (later_segments, expected_missing) in [(0, 6..10), (2, 6..30), (8, 6..90)] {
        let mut world = World::new(0);
        let piece = world.seal_with_tail();
        world.write(later_segments);
        let plan = world.plan_with(vec![(0, piece)]);
        assert_eq!((plan.log_start, plan.end), (Offset(0), Offset(6)));
        let missing = Offset(expected_missing.start)..Offset(expected_missing.end);
        assert_eq!(plan.missing(world.chain()), [missing]);
    }
}

#[test]
fn the_tails_of_an_oldest_segment_whose_upload_is_stuck_do_not_cost_many_later_ones() {
    let mut world = World::new(0);
    let piece = world.seal_with_tail();
    world.write(9);
    let plan = world.plan_with(vec![(0, piece)]);
    assert_eq!((plan.log_start, plan.end), (Offset(10), Offset(100)));
    let missing = Offset(0)..Offset(10);
    assert_eq!(plan.missing(world.chain()), [missing]);
}

#[test]
fn the_tails_of_a_lost_or_deleted_oldest_segment_do_not_cost_the_later_ones() {
    let mut deleted = World::new(0);
    let piece = deleted.seal_with_tail();
    deleted.write(2);
    let mut lost = deleted.clone();
    lost.change(BucketChange::Uploaded { segment: piece.segment, digest: 7.into() });
    let expected = deleted.chain().open().key.epoch;
    let prune = Prune { partition: partition(0), expected, log_start: piece.to };
    apply(&mut deleted.metadata, &Command::Prune(vec![prune]));
    for world in [lost, deleted] {
        let plan = world.plan_with(vec![(0, piece)]);
        assert_eq!((plan.log_start, plan.end), (Offset(10), Offset(30)));
    }
}

#[test]
fn the_producer_state_after_a_manifest_is_that_of_its_last_segment() {
    let mut world = World::new(20);
    let names: Vec<_> = world.segments.keys().copied().collect();
    world.segments.remove(&names[17]);
    let plan = world.plan();
    assert_eq!(plan.sealed.last().unwrap().reason.depth(), 1);
    assert_eq!(plan.last.unwrap().name, names[16]);
}

#[test]
fn a_restore_takes_nothing_that_a_recovery_has_given_up() {
    let mut world = World::new(40);
    let survivor = world.metadata.clone();
    world.write(3);
    world.metadata = survivor;
    assert_eq!(world.plan().end, Offset(430));
    world.recover();
    assert_eq!(world.plan().end, Offset(400));
}

#[test]
fn no_manifest_hides_a_cut_from_consumers() {
    let mut world = World::new(8);
    world.recover();
    apply(&mut world.metadata, &register(1, 2));
    let open = world.chain().open().key;
    let leader = walrus_metadata::Leader {
        node: member(1).node,
        broker_epoch: walrus_types::BrokerEpoch(2),
    };
    let roll = walrus_metadata::Roll {
        partition: partition(0),
        expected: open.epoch,
        sealed: walrus_metadata::SealedAt::new(open.base, 0, TimestampMs::NONE, NOW),
        coverage: walrus_metadata::Coverage::Quorum,
        next: walrus_metadata::Placement { leader, replicas: vec![member(1)], write_quorum: 1 },
        reason: walrus_metadata::Reason::Restart,
        at: NOW,
    };
    apply(&mut world.metadata, &Command::Roll(vec![roll]));
    world.write(20);
    world.settle();
    assert_eq!((world.manifests.len(), world.chain().lost_from(Epoch(9))), (1, Some(Offset(80))));
}

#[test]
fn an_upload_counts_only_for_the_bucket_that_has_got_it() {
    let mut world = World::new(2);
    let segment = world.chain().open().key.of(partition(0));
    seal(&mut world.metadata, &[1], &[1]);
    let upload =
        |url: &str| BucketChange::Uploaded { segment, digest: 7.into() }.written_to(url.into());
    for (change, end) in [
        (upload("file:///b"), 30),
        (BucketChange::Replace { url: None }, 30),
        (BucketChange::Replace { url: Some("file:///c".into()) }, 20),
        (upload("file:///b"), 20),
        (upload("file:///c"), 30),
    ] {
        world.change(change.clone());
        assert_eq!(world.chain().bucket_end(), Offset(end), "{change:?}");
    }
}

#[test]
fn a_snapshot_keeps_the_inherited_producer_state() {
    let mut world = World::new(1);
    world.change(BucketChange::InheritedStates(vec![(partition(0), vec![7])]));
    world.metadata = Metadata::decode(&world.metadata.encode()).unwrap();
    assert_eq!(world.chain().inherited_state(), Some(&[7][..]));
}
