//! Draws the faults of a scenario.

use walrus_types::chance::Chance;

use super::dice::Dice;
use crate::scenario::{
    Scenario,
    faults::{Afterwards, Direction, Fault, FileKind},
    operations::Target,
};

type Draw = fn(&mut Dice<'_>) -> Fault;

const DAY_MS: i64 = 86_400_000;
/// A node follows a jump of up to a day, and one of up to 180 days across a restart.
const JUMPS_MS: [i64; 7] =
    [2000, 60_000, 3_600_000, 2 * DAY_MS, 30 * DAY_MS, 200 * DAY_MS, 1000 * DAY_MS];
/// One value in each range of the table of full disks in `docs/disks.md`, and no room at all.
const FREE_MIB: [u64; 5] = [270, 200, 80, 32, 0];
/// Losses wait for each other, so more of them would make a run long and add no overlap.
const LOSSES_MAX: usize = 2;

const CRASHES: &[Draw] = &[
    |dice| Fault::Kill { target: dice.nodes(), for_ms: down_ms(dice), again_after_ms: again(dice) },
    |dice| power_cut(dice.nodes(), dice),
    |dice| power_cut(Target::All, dice),
    |dice| starve_thread(Some(short_ms(dice)), dice),
];

const IN_ANY_CLUSTER: &[Draw] = &[
    |dice| Fault::Stop { target: dice.nodes(), for_ms: down_ms(dice) },
    |dice| Fault::Pause { target: dice.nodes(), for_ms: dice.span_ms() },
    |dice| starve_thread(None, dice),
    |dice| Fault::ClockJump {
        target: dice.nodes(),
        ahead_ms: dice.pick(&JUMPS_MS) * dice.pick(&[1, -1]),
        for_ms: dice.span_ms(),
    },
    |dice| Fault::CutClients {
        target: dice.nodes(),
        direction: direction(dice),
        for_ms: dice.span_ms(),
    },
    |dice| Fault::SlowLinks {
        target: dice.nodes(),
        delay_ms: dice.pick(&[5, 30, 120, 600]),
        for_ms: dice.span_ms(),
    },
    |dice| Fault::ResetConnections { target: dice.nodes() },
    |dice| Fault::SlowDrive {
        target: dice.nodes(),
        delay_ms: dice.pick(&[10, 50, 250, 1100]),
        for_ms: dice.span_ms(),
    },
    |dice| Fault::HangingDrive { target: dice.nodes(), for_ms: dice.span_ms() },
    |dice| Fault::FullDrive {
        target: dice.nodes(),
        free_mib: dice.pick(&FREE_MIB),
        for_ms: dice.span_ms(),
    },
    |dice| Fault::FailingWrites {
        target: dice.node(),
        percent: percent(dice),
        for_ms: dice.span_ms(),
    },
    |dice| Fault::FailingFlushes {
        target: dice.node(),
        percent: percent(dice),
        for_ms: dice.span_ms(),
    },
    |dice| flip_bit(dice.pick(&[FileKind::Index, FileKind::State, FileKind::State]), dice),
];

const WITH_SEVERAL_NODES: &[Draw] = &[
    |dice| Fault::Isolate {
        target: part(dice),
        direction: Direction::Both,
        for_ms: dice.span_ms(),
    },
    |dice| Fault::Isolate {
        target: part(dice),
        direction: direction(dice),
        for_ms: dice.span_ms(),
    },
    |dice| Fault::CutLink {
        target: dice.node(),
        other: dice.position(),
        direction: direction(dice),
        for_ms: dice.span_ms(),
    },
    |dice| Fault::Bridge { target: dice.node(), for_ms: dice.span_ms() },
    // The other nodes need up to 22 s to notice it.
    |dice| Fault::Unreachable {
        target: dice.node(),
        for_ms: dice.random.between(2000, 30_000),
        refuses: dice.random.one_in(2),
        judged: false,
    },
    |dice| Fault::Flap {
        target: part(dice),
        every_ms: dice.random.between(50, 1500),
        for_ms: dice.random.between(3000, 12_000),
    },
];

const WITH_A_BUCKET: &[Draw] = &[
    |dice| Fault::SlowBucket { delay_ms: dice.pick(&[100, 1000, 5000]), for_ms: dice.span_ms() },
    |dice| Fault::FailingBucket { percent: percent(dice), for_ms: dice.span_ms() },
    |dice| Fault::SilentBucket { percent: percent(dice), for_ms: dice.span_ms() },
];

const WITH_REPLICAS: &[Draw] = &[
    |dice| flip_bit(FileKind::Log, dice),
    flip_wal_bit,
    |dice| Fault::LoseDrive {
        target: dice.node(),
        after_ms: dice.span_ms(),
        afterwards: dice.pick(&[Afterwards::Removed, Afterwards::Removed, Afterwards::Returns]),
    },
    |dice| Fault::LoseMachine { target: dice.node(), for_ms: dice.span_ms() },
    |dice| Fault::EmptyDrive { target: dice.node(), for_ms: dice.span_ms() },
];

/// Each of these ends soon, so that the cluster is mostly recovering instead of down.
const IN_A_STORM: &[Draw] = &[
    |dice| Fault::Kill { target: dice.node(), for_ms: short_ms(dice), again_after_ms: Vec::new() },
    |dice| Fault::PowerCut {
        target: dice.node(),
        for_ms: short_ms(dice),
        again_after_ms: Vec::new(),
    },
    |dice| Fault::Pause { target: dice.node(), for_ms: short_ms(dice) },
    |dice| Fault::ResetConnections { target: dice.node() },
    |dice| Fault::Isolate {
        target: dice.node(),
        direction: direction(dice),
        for_ms: short_ms(dice),
    },
    |dice| Fault::CutLink {
        target: dice.node(),
        other: dice.position(),
        direction: direction(dice),
        for_ms: short_ms(dice),
    },
];

impl Fault {
    /// From 2 to 12 faults of a few kinds, or a storm of 20 to 40 short ones.
    pub(super) fn draw_some(random: &mut Chance, scenario: &Scenario) -> Vec<Self> {
        let nodes = scenario.cluster.nodes;
        if nodes > 1 && random.one_in(8) {
            let count = 20 + random.index(21);
            let mut dice = Dice { random, scenario };
            let kinds = [dice.pick(IN_A_STORM), dice.pick(IN_A_STORM), dice.pick(IN_A_STORM)];
            return (0..count).map(|_| dice.pick(&kinds)(&mut dice)).collect();
        }
        let mut kinds = [CRASHES, IN_ANY_CLUSTER].concat();
        if nodes > 1 {
            kinds.extend(WITH_SEVERAL_NODES);
        }
        if scenario.cluster.bucket {
            kinds.extend(WITH_A_BUCKET);
        }
        if nodes >= 3 && scenario.topics.iter().all(|topic| topic.replicas >= 2) {
            kinds.extend(WITH_REPLICAS);
        }
        let count = if nodes == 1 { 6 + random.index(7) } else { 2 + random.index(11) };
        // A single node is cheap to run, and what can go wrong there is mostly its recovery.
        let crashes = if nodes == 1 { count * 2 / 3 } else { 0 };
        let mut dice = Dice { random, scenario };
        let mut faults = dice.swarm(CRASHES, 3, crashes);
        let mut losses = 0;
        for fault in dice.swarm(&kinds, 5, count - crashes) {
            losses += usize::from(fault.is_loss());
            if fault.is_loss() && losses > LOSSES_MAX {
                faults.extend(dice.swarm(CRASHES, 1, 1));
            } else {
                faults.push(fault);
            }
        }
        faults
    }

    fn is_loss(&self) -> bool {
        matches!(
            self,
            Self::FlipWalBit { .. }
                | Self::LoseDrive { .. }
                | Self::LoseMachine { .. }
                | Self::EmptyDrive { .. }
        )
    }
}

fn power_cut(target: Target, dice: &mut Dice<'_>) -> Fault {
    Fault::PowerCut { target, for_ms: down_ms(dice), again_after_ms: again(dice) }
}

/// The main thread (0) works mostly while a node starts, so it starves only after a kill. A single
/// stall is shorter than a lease, because a fenced node starts again, which would hide the race.
fn starve_thread(down_ms: Option<u64>, dice: &mut Dice<'_>) -> Fault {
    let threads: &[usize] =
        if down_ms.is_some() { &[0, 0, 0, 0, 1, 2] } else { &[1, 2, 3, 4, 5, 6] };
    Fault::StarveThread {
        target: dice.node(),
        thread: dice.pick(threads),
        stall_ms: dice.pick(&[30, 150, 150, 400]),
        for_ms: dice.random.between(2000, 5000),
        down_ms,
        rolls: dice.random.one_in(2),
    }
}

fn flip_wal_bit(dice: &mut Dice<'_>) -> Fault {
    let target = dice.node();
    let seed = dice.random.below(1_000_000);
    Fault::FlipWalBit {
        target,
        seed,
        // Mostly the node returns before it is fenced, so that its damaged replica still counts.
        for_ms: dice.pick(&[100, 100, 300, 2000]),
        failover_ms: dice.pick(&[None, Some(1500), Some(4000)]),
        heads: seed.is_multiple_of(3),
    }
}

fn flip_bit(file: FileKind, dice: &mut Dice<'_>) -> Fault {
    let seed = dice.random.below(1_000_000);
    Fault::FlipBit { target: dice.node(), file, seed, for_ms: dice.span_ms() }
}

/// Nothing happens while the only node is down, so it returns soon.
fn down_ms(dice: &mut Dice<'_>) -> u64 {
    if dice.scenario.cluster.nodes == 1 { dice.random.between(50, 1200) } else { dice.span_ms() }
}

/// Some of these outlast a lease of one second.
fn short_ms(dice: &mut Dice<'_>) -> u64 {
    let longest_ms = dice.pick(&[200, 700, 1600]);
    dice.random.between(20, longest_ms)
}

/// The moments of further blows during the start.
fn again(dice: &mut Dice<'_>) -> Vec<u64> {
    let mut moments = Vec::new();
    for _ in 0..dice.pick(&[0, 0, 0, 0, 1, 2]) {
        let after_ms_max = dice.pick(&[20, 200, 1500]);
        moments.push(dice.random.below(after_ms_max));
    }
    moments
}

/// A node or a rack, so that others are left to be cut off from.
fn part(dice: &mut Dice<'_>) -> Target {
    if !dice.scenario.cluster.racks.is_empty() && dice.random.one_in(4) {
        return Target::Rack { position: dice.position() };
    }
    dice.node()
}

fn direction(dice: &mut Dice<'_>) -> Direction {
    dice.pick(&[Direction::Both, Direction::Outgoing, Direction::Incoming])
}

fn percent(dice: &mut Dice<'_>) -> u8 {
    dice.pick(&[2, 20, 100])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drawn_events_are_read_back_from_yaml_without_tags() {
        for seed in 0..300 {
            let events = Scenario::of_seed(seed).events;
            let yaml = serde_yaml::to_string(&events).unwrap();
            assert!(!yaml.contains('!'), "{yaml}");
            assert_eq!(serde_yaml::from_str::<Vec<crate::scenario::Event>>(&yaml).unwrap(), events);
        }
    }
}
