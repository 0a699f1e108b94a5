//! A link copies a source that compacts, aborts and loses records, until a promotion or a failover.
//! The numbers are those of the invariants in `docs/internals/links.md`.

mod commits;
mod mirror;
mod offsets;
mod rules;
mod source;
mod topics;

use std::time::Duration;

use walrus_link::{
    back,
    bounds::{self, SourceEnd},
    compare, copy,
    groups::{self, Action, Origin},
};
use walrus_metadata::{
    PartitionStep, TopicStep,
    link::{PRODUCER_ID_MIN, Stage, Stop},
};
use walrus_replication::{Accepted, Acks, AppendRefusal};
use walrus_testing::{
    planted_bugs,
    seeds::{self, Reached},
};
use walrus_types::{
    Offset, ProducerEpoch, Sequence, TimestampMs, batch, chance::Chance, marker::Ending,
};

use self::{
    mirror::{Mirror, NOW, SOURCE_EPOCH},
    source::Source,
};

#[test]
fn a_mirror_has_what_its_source_had() {
    seeds::run(
        150,
        run,
        &["gap", "diverged", "marker lost", "promoted", "failover with an open transaction"],
    );
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(
    run,
    [
        ("joined-batch-skipped", 300),
        ("divergence-ignored", 300),
        ("late-copy-appended", 300),
        ("lost-marker-ignored", 300),
        ("empty-batch-opens-transaction", 300),
        ("mirror-epoch-too-low", 300),
        ("producer-ids-not-moved", 300),
        ("copied-producer-kept", 300),
        ("own-commit-replaced", 300),
        ("cut-before-end", 300),
        ("skip-goes-back", 300)
    ]
);

struct World {
    source: Source,
    mirror: Mirror,
    chance: Chance,
    is_compacted: bool,
    /// From where the source has lost records that the mirror has.
    lost_from: Option<Offset>,
    reached: Reached,
}

fn run(seed: u64) -> Reached {
    let mut world = World {
        source: Source::default(),
        mirror: Mirror::new(),
        chance: Chance::seeded(seed),
        is_compacted: !seed.is_multiple_of(3),
        lost_from: None,
        reached: Reached::default(),
    };
    for _ in 0..60 {
        let source = &mut world.source;
        let mirror = &mut world.mirror;
        let chance = &mut world.chance;
        match chance.below(12) {
            0..4 => source.write(chance.below(3).cast_signed(), chance),
            4..7 => source.end_transaction(
                chance.between(1, 2).cast_signed(),
                Ending::of(chance.one_in(2)),
                chance,
            ),
            7 if world.is_compacted => source.compact(seed % 3 == 1),
            7 => {
                let new_end = source.lose_tail();
                let lost_from = world.lost_from.map_or(new_end, |earlier| earlier.min(new_end));
                world.lost_from = (lost_from < mirror.end()).then_some(lost_from);
            }
            8 => mirror.roll(),
            _ => world.copy(),
        }
    }
    world.copy();
    let late = world.mirror.step(PartitionStep::Skip(Offset::ZERO));
    assert!(late.is_err(), "8: the link has shortened a log");
    if seed.is_multiple_of(2) {
        world.promote();
    } else {
        world.mirror.begin_switch(TopicStep::Failover, Stage::FailedOver);
    }
    world.mirror.roll();
    world.check_cut();
    world.reached
}

impl World {
    /// Copies one response as a new leader would. An operator rewinds a mirror that has stopped.
    fn copy(&mut self) {
        match self.try_copy() {
            Ok(()) => {}
            Err(Stop::Diverged(_)) => {
                self.reached.count("diverged");
                self.mirror.rewind(self.lost_from.take().expect("only lost records stop a mirror"));
            }
            Err(Stop::MarkerLost(_)) => {
                self.reached.count("marker lost");
                self.mirror.rewind(Offset::ZERO);
            }
            Err(other) => panic!("{other}"),
        }
        self.check_records();
        self.check_epochs();
        self.check_commits();
    }

    fn check_records(&self) {
        let seen = self.mirror.committed();
        let stable = self.mirror.table().last_stable();
        assert!(
            seen.iter().all(|(offset, record)| self.source.committed.get(offset) == Some(record)),
            "1, 3: a record that the source has not committed"
        );
        let committed = self.source.log.iter().filter(|batch| batch.ending == Some(Ending::Commit));
        for (offset, _) in committed.flat_map(|batch| &batch.records) {
            assert!(*offset >= stable || seen.contains_key(offset), "1, 3: a record is missing");
        }
    }

    fn check_epochs(&self) {
        let chain = self.mirror.chain();
        assert!(
            chain.leader_epoch() > SOURCE_EPOCH && chain.lost_from(SOURCE_EPOCH).is_none(),
            "4: a consumer is turned back"
        );
        assert!(
            bounds::outranks(chain.leader_epoch(), SOURCE_EPOCH),
            "4: the mirror would roll although the epoch of the source has not changed"
        );
    }

    fn check_commits(&mut self) {
        let stable = self.mirror.table().last_stable();
        let theirs = Offset(self.chance.below(99).cast_signed());
        let ours = Offset(self.chance.below(99).cast_signed());
        let copy = commits::of_mirror(Origin::Copied, ours, theirs, stable);
        let copied = match groups::decide(&copy, None).action {
            Some(Action::Take(offset)) => offset,
            _ => ours,
        };
        assert!(copied == theirs.min(stable) || ours == theirs, "6: a commit is ahead");
        let own = commits::of_mirror(Origin::Own, ours, theirs, stable);
        assert_eq!(groups::decide(&own, None).action, None, "6: a commit is replaced");
    }

    fn try_copy(&mut self) -> Result<(), Stop> {
        let end = self.mirror.end();
        let mut leader = self.mirror.leader();
        // The high watermark of this source never lags, so waiting for it would change nothing.
        if bounds::check_end(self.source.end(), end, Duration::MAX) == SourceEnd::Truncated {
            return Err(Stop::Diverged(self.source.end()));
        }
        if let Some((last, ours)) = self.mirror.batches().last() {
            let theirs = self.source.fetch(last.base_offset, 3);
            compare::overlap([&theirs, ours], last.base_offset, self.is_compacted)?;
        }
        let response = self.source.fetch(end, [1, 2, 3, 4, 99][self.chance.index(5)]);
        let copied = copy::batches(
            end,
            &response,
            leader.producers().transactions().open().keys().copied().collect(),
        )?;
        if copied.gaps > 0 {
            self.reached.count("gap");
        }
        for batch in copied.batches {
            assert_eq!(leader.copy(&batch::check_crc(&batch).expect("a valid batch"), NOW), Ok(()));
            self.mirror.log.extend(&*batch);
        }
        Ok(())
    }

    fn promote(&mut self) {
        for producer in [1, 2] {
            self.source.end_transaction(producer, Ending::Commit, &mut self.chance);
        }
        if self.is_compacted {
            self.source.compact(false);
        }
        for round in 0.. {
            let end = self.mirror.end();
            let decided_end = (self.mirror.table().last_stable() == end).then_some(end);
            if bounds::may_cut(decided_end, self.source.end()) {
                break;
            }
            assert!(round < 500, "3: a transaction hangs");
            self.copy();
        }
        assert_eq!(self.mirror.end(), self.source.end(), "7: a promotion loses records");
        self.mirror.begin_switch(TopicStep::Promote { at: TimestampMs(2) }, Stage::Promoted);
        self.reached.count("promoted");
        self.check_way_back();
    }

    fn check_way_back(&self) {
        let runs = back::runs(&self.mirror.log, Offset::ZERO, self.mirror.is_aborted(), 150)
            .expect("records");
        let mut sent = Vec::new();
        for run in runs {
            let place = run.header;
            let mut bytes = run.into_batch(ProducerEpoch(1), Sequence(0));
            assert!(
                batch::check(&bytes).is_ok_and(|header| header.base_offset == Offset::ZERO),
                "Kafka would refuse a batch of the way back"
            );
            batch::set_place(&mut bytes, place.base_offset, place.epoch);
            sent.push(bytes);
        }
        assert!(
            sent.iter().flat_map(|batch| mirror::records(batch)).eq(self.mirror.committed()),
            "the way back has other records"
        );
    }

    fn check_cut(&mut self) {
        let chain = self.mirror.chain();
        let end = self.mirror.end();
        let mut leader = self.mirror.leader();
        assert_eq!(
            (chain.lost_from(SOURCE_EPOCH), chain.lost_from(chain.leader_epoch())),
            (Some(end), None),
            "4: the cut"
        );
        assert!(
            leader.copy(&batch::filler(end..end.plus(1)), NOW).is_err(),
            "2: a late response is appended"
        );
        assert!(
            self.mirror.cluster.metadata.next_producer() >= PRODUCER_ID_MIN,
            "5: new producers get ids of the source"
        );
        let twin = self
            .mirror
            .batches()
            .map(|(header, _)| header)
            .filter(|header| header.producer_id.0 == 0)
            .last();
        let appended = leader.append(&twin.unwrap_or(batch::plain_header(1)), Acks::All, NOW);
        if self.mirror.table().last_stable() < end {
            self.reached.count("failover with an open transaction");
            assert_eq!(
                appended,
                Err(AppendRefusal::NotReady),
                "7: a record comes before the abort"
            );
        } else {
            assert!(
                matches!(appended, Ok(Accepted::Fresh { .. })),
                "5: producer 0 of this cluster is taken for that of the source"
            );
        }
    }
}
