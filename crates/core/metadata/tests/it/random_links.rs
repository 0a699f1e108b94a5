//! The invariants of links after any commands, also those that no proposer would send. An assertion
//! that such a command could break would stop every node that applies it.

use std::collections::BTreeMap;

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use walrus_metadata::{
    Chain, Command, Demotions, LinkChange, Metadata, NewMirror, PartitionStep, Reason, Roll,
    TopicStep,
    link::{Demotion, REGISTRY, SiteRole, Stage, Stop},
};
use walrus_testing::seeds::{self, Reached};
use walrus_types::{Epoch, Offset, PartitionIndex, TopicPartition};

use crate::world::{NOW, apply, new_topic, roll, sealed, topic, upgraded, world};

/// Topic 1 exists from the start, and clients write it. Topic 2 can only begin as a mirror.
const TOPIC_NAMES: [&str; 2] = ["t", "mirror"];
const STAGES: [Stage; 3] = [Stage::Mirror, Stage::Promoted, Stage::FailedOver];

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

fn settings(random: &mut StdRng) -> LinkChange {
    let mut settings = BTreeMap::new();
    if random.random() {
        settings.insert(REGISTRY.to_owned(), "http://registry".to_owned());
    }
    LinkChange::Set { settings, random: random.random() }
}

/// Creates topic 2, or adds a second partition to it.
fn mirror(random: &mut StdRng) -> LinkChange {
    let start = Offset(random.random_range(0..5));
    let source_epoch = Epoch(random.random_range(-1..5));
    LinkChange::Mirror(NewMirror {
        topic: new_topic(2, TOPIC_NAMES[1], 1, &[1]),
        has: random.random_range(0..2),
        starts: vec![(start, source_epoch)],
        source_drops_markers: false,
    })
}

fn topic_step(random: &mut StdRng) -> LinkChange {
    let steps = [
        TopicStep::Promote { at: NOW },
        TopicStep::Failover,
        TopicStep::Reverse,
        TopicStep::Demote { at: NOW, source_drops_markers: false },
        TopicStep::Retry,
        TopicStep::HandOverConfigs,
        TopicStep::Verified { at: NOW, is_equal: true },
    ];
    LinkChange::Topics(vec![pick(random, &TOPIC_NAMES).to_owned()], pick(random, &steps))
}

fn change_of_role(random: &mut StdRng) -> LinkChange {
    let roles = [SiteRole::Standby, SiteRole::HandingOver, SiteRole::Active];
    let role = random.random::<bool>().then(|| pick(random, &roles));
    if random.random() {
        return LinkChange::Role { from: role, to: pick(random, &roles) };
    }
    let demotion = Demotion {
        keeps_retention: random.random(),
        owns_configs: random.random(),
        source_starts: BTreeMap::from([(PartitionIndex(0), Offset(random.random_range(0..5)))]),
    };
    let topics = vec![(pick(random, &TOPIC_NAMES).to_owned(), demotion)];
    LinkChange::Demote(Demotions { topics, at: NOW, source_drops_markers: false, role })
}

fn partition_step(random: &mut StdRng, id: TopicPartition, chain: &Chain) -> LinkChange {
    let open = chain.open().key;
    let near_base = open.base.plus(random.random_range(-3..4));
    let step = match random.random_range(0..12) {
        0 => PartitionStep::Outrank(Epoch(open.epoch.0 - 1)),
        1 => PartitionStep::Stop(Stop::Diverged(near_base)),
        2 => PartitionStep::Stale,
        3 => PartitionStep::Skip(near_base),
        4 => PartitionStep::Rewind { diverged: open.base, from: near_base, at: NOW },
        _ => {
            PartitionStep::Switch(pick(random, &STAGES), open.base.plus(random.random_range(0..2)))
        }
    };
    LinkChange::Partition(id, open.epoch, step)
}

/// A roll at one of the offsets that a switch can name.
fn roll_of(random: &mut StdRng, id: TopicPartition, chain: &Chain) -> Command {
    let open = chain.open().key;
    let records = random.random_range(0..2_i64);
    let sealed = sealed(open.base.0 + records, records.unsigned_abs() * 100);
    let reason = if random.random_bool(0.1) { Reason::QuorumLost } else { Reason::Entries };
    Command::Roll(vec![Roll { partition: id, sealed, reason, ..roll(open.epoch.0, 0, &[1]) }])
}

fn command(random: &mut StdRng, state: &Metadata) -> Command {
    let partitions: Vec<_> = state.partitions().collect();
    let (id, chain) = pick(random, &partitions);
    let change = match random.random_range(0..40) {
        0..2 => settings(random),
        2 => LinkChange::Delete,
        3 => return Command::DeleteTopics(vec![topic(2)]),
        4..7 => mirror(random),
        7..14 => topic_step(random),
        14 => change_of_role(random),
        15..30 => partition_step(random, id, chain),
        _ => return roll_of(random, id, chain),
    };
    let link = if random.random_bool(0.9) { "first" } else { "second" };
    Command::Link(link.to_owned(), change.into())
}

fn count_reached(before: &Metadata, state: &Metadata, reached: &mut Reached) {
    for (id, chain) in state.partitions() {
        let Some(old) = before.partition(id) else { continue };
        if old.is_mirror() != chain.is_mirror() {
            reached.count(if chain.is_mirror() { "demoted" } else { "promoted" });
        }
        if chain.is_reopened_since(old.open().key.epoch) {
            reached.count("reopened");
        }
    }
    if state.topics().any(|topic| topic.linked().is_some_and(|linked| linked.is_reversed)) {
        reached.count("reversed");
    }
    if state.links().by_name.values().any(|link| link.role == Some(SiteRole::HandingOver)) {
        reached.count("handing over");
    }
    if state.links().by_name.len() < before.links().by_name.len() {
        reached.count("link deleted");
    }
}

fn simulate(seed: u64) -> Reached {
    let random = &mut StdRng::seed_from_u64(seed);
    let mut reached = Reached::default();
    let mut state = upgraded(world(1), pick(random, &[3, 5]));
    for _ in 0..300 {
        let before = state.clone();
        apply(&mut state, &command(random, &before));
        count_reached(&before, &state, &mut reached);
        // Decoding checks the whole state, in every kind of build.
        assert_eq!(Metadata::decode(&state.encode()).as_ref(), Ok(&state));
    }
    reached
}

#[test]
fn no_sequence_of_commands_breaks_a_link() {
    let wanted = ["promoted", "demoted", "reopened", "reversed", "handing over", "link deleted"];
    seeds::run(50, simulate, &wanted);
}
