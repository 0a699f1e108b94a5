//! Draws the workloads of a scenario, and their habits.

use walrus_types::chance::Chance;

use super::dice::pick;
use crate::scenario::{
    Scenario, Topic,
    workloads::{
        Acks, Compression, Consuming, Copying, Fetching, GroupProtocol, Grouping, Isolation, Kind,
        NoHabits, Producing, Queueing, Transacting, TransactionProtocol, Workload,
    },
};

const WORKLOADS_MAX: usize = 6;
/// Separates the numbers of [`add_occasional`] from the others of a seed.
const OCCASIONAL_STREAM: u64 = 0x6f63_6361_7369_6f6e;

/// A writer for each topic, a reader, and some more of both.
pub(super) fn draw(random: &mut Chance, scenario: &Scenario) -> Vec<Workload> {
    let topics = &scenario.topics;
    let transaction_percent = pick(random, &[0, 50, 50, 100]);
    let mut workloads = Vec::new();
    for topic in topics {
        add(&mut workloads, topic, writer(random, transaction_percent));
    }
    for extra in 0..=random.index(WORKLOADS_MAX.saturating_sub(topics.len())) {
        let topic = &topics[random.index(topics.len())];
        if extra > 0 && random.one_in(3) {
            add(&mut workloads, topic, writer(random, transaction_percent));
        } else if let [source, target, ..] = topics.as_slice()
            && transaction_percent > 0
            && random.one_in(4)
        {
            // All copiers have the same direction, or records would circle for ever.
            add(&mut workloads, source, copier(random, scenario, target));
        } else {
            add(&mut workloads, topic, reader(random, scenario));
        }
    }
    add_occasional(&mut workloads, scenario);
    workloads
}

/// Adds each of five clients to one seed in five. A separate generator draws them, so that a
/// change of this list does not change the rest of a scenario.
fn add_occasional(workloads: &mut Vec<Workload>, scenario: &Scenario) {
    let random = &mut Chance::seeded(Chance::seeded(scenario.seed).draw() ^ OCCASIONAL_STREAM);
    let kinds = [
        Kind::Text(NoHabits {}),
        weak_producer(random),
        Kind::Inspector(NoHabits {}),
        Kind::DeadLetters(NoHabits {}),
        Kind::Administrator(NoHabits {}),
    ];
    for kind in kinds {
        let topic = &scenario.topics[random.index(scenario.topics.len())];
        if random.one_in(5) {
            add(workloads, topic, kind);
        }
    }
}

fn weak_producer(random: &mut Chance) -> Kind {
    Kind::Producer(Producing {
        idempotent: false,
        acks: pick(random, &[Acks::Leader, Acks::Leader, Acks::None]),
        in_flight: pick(random, &[1, 5]),
        compression: Compression::None,
        pause_ms: pick(random, &[100, 200]),
        gives_up_ms: pick(random, &[None, Some(1_500)]),
        large_mib: None,
    })
}

fn add(workloads: &mut Vec<Workload>, topic: &Topic, kind: Kind) {
    let word = match &kind {
        Kind::Producer(_) => "producer",
        Kind::Transactions(_) => "transactions",
        Kind::Consumer(_) => "consumer",
        Kind::Group(group) if group.copy.is_some() => "copier",
        Kind::Group(_) => "group",
        Kind::Queue(_) => "queue",
        Kind::Text(_) => "text",
        Kind::Inspector(_) => "inspector",
        Kind::DeadLetters(_) => "letters",
        Kind::Administrator(_) => "administrator",
    };
    let name = format!("{word}-{}", workloads.len() + 1);
    workloads.push(Workload { name, topic: topic.name.clone(), kind });
}

fn writer(random: &mut Chance, transaction_percent: u64) -> Kind {
    let in_flight = pick(random, &[1, 2, 5, 5]);
    let pause_ms = pick(random, &[60, 100, 200]);
    let codecs = [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];
    let compression = if random.one_in(3) { pick(random, &codecs) } else { Compression::None };
    if random.below(100) < transaction_percent {
        return Kind::Transactions(Transacting {
            protocol: transaction_protocol(random),
            timeout_ms: pick(random, &[3_000, 5_000, 10_000]),
            in_flight,
            compression,
            pause_ms,
            long_percent: pick(random, &[0, 10, 40]),
            abort_percent: pick(random, &[0, 20, 50]),
            death_percent: pick(random, &[0, 5, 20]),
        });
    }
    let is_large = random.one_in(8);
    Kind::Producer(Producing {
        idempotent: !random.one_in(4),
        acks: Acks::All,
        in_flight,
        compression: if is_large { Compression::None } else { compression },
        pause_ms: if is_large { 200 } else { pause_ms },
        gives_up_ms: pick(random, &[None, None, Some(1_500), Some(8_000)]),
        large_mib: if is_large { Some(20) } else { None },
    })
}

fn transaction_protocol(random: &mut Chance) -> TransactionProtocol {
    pick(random, &[TransactionProtocol::V1, TransactionProtocol::V2])
}

fn reader(random: &mut Chance, scenario: &Scenario) -> Kind {
    match random.below(5) {
        0 | 1 => Kind::Consumer(Consuming {
            fetching: fetching(random, scenario),
            pause_ms: pick(random, &[100, 200, 200, 5_000]),
            reread_ms: pick(random, &[None, Some(3_000), Some(10_000)]),
        }),
        2 | 3 => Kind::Group(group(random, scenario)),
        _ => Kind::Queue(Queueing {
            workers: pick(random, &[1, 2]),
            lock_ms: pick(random, &[2_000, 5_000]),
            release_percent: pick(random, &[0, 10, 30]),
            reject_percent: pick(random, &[0, 10]),
            hold_percent: pick(random, &[0, 3]),
        }),
    }
}

fn group(random: &mut Chance, scenario: &Scenario) -> Grouping {
    Grouping {
        protocol: pick(random, &[GroupProtocol::Classic, GroupProtocol::Consumer]),
        members: pick(random, &[1, 2, 2, 3]),
        fetching: fetching(random, scenario),
        commit_ms: pick(random, &[200, 500, 2_000]),
        commits_epochs: !random.one_in(3),
        churn_ms: pick(random, &[None, Some(6_000), Some(15_000)]),
        copy: None,
    }
}

fn copier(random: &mut Chance, scenario: &Scenario, target: &Topic) -> Kind {
    let mut group = group(random, scenario);
    group.members = group.members.min(2);
    group.fetching.isolation = Isolation::Committed;
    group.copy = Some(Copying {
        to: target.name.clone(),
        protocol: transaction_protocol(random),
        abort_percent: pick(random, &[0, 20]),
    });
    Kind::Group(group)
}

fn fetching(random: &mut Chance, scenario: &Scenario) -> Fetching {
    let racks = &scenario.cluster.racks;
    let rack = if random.one_in(3) { None } else { racks.get(random.index(racks.len())).cloned() };
    Fetching {
        isolation: pick(
            random,
            &[Isolation::Committed, Isolation::Committed, Isolation::Uncommitted],
        ),
        version: pick(random, &[11, 12, 13, 16, 17]),
        partition_bytes: pick(random, &[2 << 10, 64 << 10, 1 << 20]),
        epochs: !random.one_in(3),
        sessions: random.one_in(2),
        rack,
    }
}
