//! Draws the scenes of a scenario.

use walrus_types::chance::Chance;

use super::{dice::Dice, links};
use crate::scenario::{
    Scenario,
    scenes::{Damage, Habit, Harm, Keeping, Limit, Newcomer, ObjectKind, Scene, Script, Strain},
};

type Draw = fn(&mut Dice<'_>) -> Scene;

const SEEDS: u64 = 1_000_000;
const ON_NODES: &[Keeping] = &[Keeping::Plain, Keeping::Plain, Keeping::Compacted];
const ANYWHERE: &[Keeping] = &[Keeping::Plain, Keeping::Compacted, Keeping::Tiered];
const HARMS: &[Harm] = &[Harm::Lost, Harm::Lost, Harm::FlippedBit];
/// No record of a run gets a week old, whatever the clocks show.
const LIMITS: &[Limit] = &[
    Limit::Time { ms: 1000 },
    Limit::Time { ms: 4000 },
    Limit::Time { ms: 7 * 86_400_000 },
    Limit::Size { bytes: 1500 },
    Limit::Size { bytes: 3000 },
];
/// Separates the numbers for the last four scenes from all others of a seed.
const RETENTION_STREAM: u64 = 0x7265_7465_6e74_696f;

const IN_ANY_CLUSTER: &[Draw] = &[
    |dice| Scene::Uncut { script: script(dice, &[2, 3], ON_NODES) },
    |dice| Scene::UnsafeSeal { script: script(dice, &[1], ANYWHERE) },
    |dice| Scene::UnsafeSeal { script: script(dice, &[1], &[Keeping::Plain]) },
    |dice| Scene::GiveUpSegments { script: script(dice, &[1], ON_NODES) },
    |dice| Scene::GiveUpDisk { script: script(dice, &[1], ON_NODES) },
    |dice| Scene::GiveUpDisk { script: with_slow_repair(dice) },
    |dice| Scene::SecondFailure { script: with_slow_repair(dice) },
    |dice| Scene::SkipObject {
        script: script(dice, &[1, 1, 3], &[Keeping::Tiered, Keeping::Tiered, Keeping::Folded]),
        harm: dice.pick(HARMS),
    },
    |dice| restore(dice, &[Keeping::Plain, Keeping::Tiered]),
    |dice| restore(dice, &[Keeping::Compacted]),
    |dice| restore(dice, &[Keeping::Folded]),
    |dice| Scene::Recover {
        script: script(dice, &[2, 3, 3], ANYWHERE),
        missed_steps: dice.pick(&[0, 4, 10]),
    },
];

const WITH_A_QUORUM: &[Draw] = &[|_dice| Scene::NodesDown];

const WITH_A_BUCKET: &[Draw] = &[
    |dice| Scene::Fork { script: script(dice, &[2, 3], ANYWHERE) },
    |dice| Scene::Undelete { script: script(dice, &[2, 3], ANYWHERE) },
];

const WITH_A_SMALL_RING: &[Draw] = &[|dice| Scene::GrowMetadata {
    seed: dice.random.below(SEEDS),
    newcomer: dice.pick(&[Newcomer::Joins, Newcomer::Returns]),
}];

impl Scene {
    /// The last four scenes have their own numbers, so they change no other event of a seed.
    pub(super) fn draw_some(random: &mut Chance, scenario: &Scenario) -> Vec<Self> {
        let mut scenes = Self::draw_cuts_or_link(random, scenario);
        let random = &mut Chance::seeded(Chance::seeded(scenario.seed ^ RETENTION_STREAM).draw());
        if random.one_in(6) {
            scenes.push(retention(&mut Dice { random, scenario }));
        } else if random.one_in(12) {
            let script = script(&mut Dice { random, scenario }, &[3], &[Keeping::Plain]);
            scenes.push(Self::DeposedLeader { script, second_cut_ms: random.between(1500, 2900) });
        } else if random.one_in(8) {
            scenes.push(overload(&mut Dice { random, scenario }));
        } else if random.one_in(10) {
            scenes.push(Self::ReplicaLists { seed: random.below(SEEDS), steps: 6 });
        }
        scenes
    }

    /// One or two scenes for a third of the seeds, and a link for some of the others.
    fn draw_cuts_or_link(random: &mut Chance, scenario: &Scenario) -> Vec<Self> {
        if !random.one_in(3) {
            let link = links::draw(random, scenario);
            return link.map(|link| Self::Link { link }).into_iter().collect();
        }
        // Only some clusters allow the other kinds, so these count several times.
        let mut kinds = IN_ANY_CLUSTER.to_vec();
        if scenario.cluster.nodes >= 3 {
            kinds.extend(WITH_A_QUORUM.repeat(2));
        }
        if scenario.cluster.bucket {
            kinds.extend(WITH_A_BUCKET.repeat(4));
        }
        if scenario.cluster.metadata_ring_kib.is_some() {
            kinds.extend(WITH_A_SMALL_RING.repeat(2));
        }
        let mut dice = Dice { random, scenario };
        let mut scenes = Vec::new();
        for _ in 0..dice.pick(&[1, 1, 2]) {
            let draw = dice.pick(&kinds);
            scenes.push(draw(&mut dice));
        }
        scenes
    }
}

fn overload(dice: &mut Dice<'_>) -> Scene {
    let mut script = script(dice, &[3], &[Keeping::Plain]);
    let strain = if dice.random.one_in(2) {
        script.partitions = dice.pick(&[16, 64]);
        let habit =
            dice.pick(&[Habit::Freeze, Habit::Flood, Habit::Reconnect, Habit::InventGroups]);
        // Under a quota, the other two habits would not reach the end of the memory.
        // With less headroom, one response would take more than the quota of a period.
        let headroom = match habit {
            Habit::Flood | Habit::Reconnect => Some(dice.pick(&[20, 50])),
            Habit::Freeze | Habit::InventGroups => None,
        };
        Strain::CarelessClient { habit, headroom }
    } else if dice.random.one_in(3) {
        script.partitions = u8::MAX;
        Strain::CpuLimit { headroom: dice.pick(&[3, 5]), pause_ms: dice.random.between(500, 3000) }
    } else {
        let round_trip_ms = dice.pick(&[0, 120, 400, 1000]);
        Strain::Delays { round_trip_ms, flush_ms: dice.pick(&[0, 250, 600, 1000]) }
    };
    Scene::Overload { script, strain }
}

fn script(dice: &mut Dice<'_>, replicas: &[u8], keepings: &[Keeping]) -> Script {
    let keeping = dice.pick(keepings);
    let sizes: &[Option<u32>] = match keeping {
        // Compaction joins segments up to their size, and one segment has no borders to get wrong.
        Keeping::Compacted => &[Some(1024), Some(1024), Some(4096)],
        Keeping::Plain | Keeping::Tiered => &[None, None, Some(1024)],
        Keeping::Folded => &[None],
    };
    // A tail outlives the upload of a segment only if it also has records of a quiet partition.
    let partitions: &[u8] = if keeping == Keeping::Folded { &[2] } else { &[1, 1, 2, 3] };
    Script {
        seed: dice.random.below(SEEDS),
        steps: dice.pick(&[12, 25, 40]),
        partitions: dice.pick(partitions),
        replicas: dice.pick(replicas),
        keeping,
        segment_bytes: dice.pick(sizes),
        ballast_mib: 0,
    }
}

fn with_slow_repair(dice: &mut Dice<'_>) -> Script {
    let ballast_mib = dice.pick(&[0, 4, 6]);
    Script { segment_bytes: None, ballast_mib, ..script(dice, &[2], &[Keeping::Plain]) }
}

fn retention(dice: &mut Dice<'_>) -> Scene {
    let is_tiered = dice.scenario.cluster.bucket && dice.random.one_in(2);
    let keeping = if is_tiered { Keeping::Tiered } else { Keeping::Plain };
    let partitions = dice.pick(&[1, 1, 2]);
    let script = Script { partitions, ..script(dice, &[2, 3], &[keeping]) };
    Scene::Retention { script, limit: dice.pick(LIMITS), recreates: dice.random.one_in(3) }
}

fn restore(dice: &mut Dice<'_>, keepings: &[Keeping]) -> Scene {
    use ObjectKind::{Manifest, Segment, Snapshot, Tail};
    let script = script(dice, &[1, 1, 1, 3], keepings);
    let objects: &[Option<ObjectKind>] = match script.keeping {
        Keeping::Folded => &[None, Some(Segment), Some(Segment), Some(Segment), Some(Manifest)],
        _ => &[None, None, Some(Segment), Some(Tail), Some(Snapshot)],
    };
    let damage = dice.pick(objects).map(|object| Damage { object, harm: dice.pick(HARMS) });
    Scene::Restore { script, damage }
}

#[cfg(test)]
mod tests {
    use std::{collections::HashSet, mem::discriminant};

    use super::*;
    use crate::scenario::Action;

    #[test]
    fn about_half_of_the_seeds_have_scenes_and_every_kind_is_drawn() {
        let mut seeds = 0;
        let mut kinds = HashSet::new();
        for seed in 0..900 {
            let mut has_scene = false;
            for event in Scenario::of_seed(seed).events {
                if let Action::Scene(scene) = event.action {
                    kinds.insert(discriminant(&scene));
                    has_scene |= !matches!(
                        scene,
                        Scene::Retention { .. }
                            | Scene::DamageFiles { .. }
                            | Scene::ReplicaLists { .. }
                    );
                }
            }
            seeds += u32::from(has_scene);
        }
        assert!((350..550).contains(&seeds), "{seeds}");
        assert!(kinds.len() >= 14, "{}", kinds.len());
    }

    #[test]
    fn about_one_seed_in_six_deletes_records() {
        let events = (0..900).flat_map(|seed| Scenario::of_seed(seed).events);
        let scenes =
            events.filter(|event| matches!(event.action, Action::Scene(Scene::Retention { .. })));
        let seeds = scenes.count();
        assert!((110..190).contains(&seeds), "{seeds}");
    }
}
