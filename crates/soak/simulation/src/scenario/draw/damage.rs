//! Draws the scene `damage-files` and the fault `damage-replica`.

use walrus_types::chance::Chance;

use super::{
    dice::{Dice, pick},
    stories::Story,
};
use crate::scenario::{
    Action, Event, Scenario,
    damage::{DamagePlan, FileDamage, FileHarm, Files, Meanwhile, Removal, Strike},
    faults::Fault,
    scenes::{Keeping, Scene, Script},
};

pub(super) const SEEDS: u64 = 1_000_000;
/// Separates the numbers for damage from all others of a seed.
const DAMAGE_STREAM: u64 = 0x6461_6d61_6765;
const FILES: [Files; 12] = [
    Files::OpenSegment,
    Files::OpenSegment,
    Files::OpenSegment,
    Files::SealedSegment,
    Files::SealedSegment,
    Files::InternalSegment,
    Files::BesideSegment,
    Files::WriteAheadLog,
    Files::WriteAheadLog,
    Files::Metadata,
    Files::Other,
    Files::Drive,
];
const HARMS: [FileHarm; 8] = [
    FileHarm::FlippedBit,
    FileHarm::FlippedLastBit,
    FileHarm::UnreadableSector,
    FileHarm::LostWrite,
    FileHarm::MisdirectedWrite,
    FileHarm::Missing,
    FileHarm::Shorter,
    FileHarm::Older,
];
const STATES: [Meanwhile; 4] =
    [Meanwhile::Running, Meanwhile::Stopped, Meanwhile::Killed, Meanwhile::PowerCut];

/// A quarter of the seeds get the scene that they have with `--damage`, and a quarter get damage to
/// replicas. Both have their own numbers, so they change no other event of a seed.
pub(super) fn draw_events(scenario: &Scenario) -> Vec<Event> {
    let random = &mut Chance::seeded(Chance::seeded(scenario.seed ^ DAMAGE_STREAM).draw());
    let mut events = Vec::new();
    if random.one_in(4) {
        events.extend(Scenario::of_damage_seed(scenario.seed).events);
    }
    let has_replicas = scenario.topics.iter().all(|topic| topic.replicas >= 2);
    if random.one_in(4) && has_replicas {
        for _ in 0..=random.index(2) {
            let fault = draw_fault(&mut Dice { random, scenario });
            let at_ms = random.below(scenario.lasts_ms);
            events.push(Event { at_ms, trigger: None, action: Action::Fault(fault) });
        }
    }
    events
}

fn draw_fault(dice: &mut Dice<'_>) -> Fault {
    let segments =
        [Files::OpenSegment, Files::OpenSegment, Files::SealedSegment, Files::InternalSegment];
    let mut harms = HARMS.to_vec();
    harms.retain(|harm| *harm != FileHarm::MisdirectedWrite);
    let damage = FileDamage {
        files: dice.pick(&segments),
        all: false,
        harm: dice.pick(&harms),
        seed: dice.random.below(SEEDS),
    };
    let down_ms = dice.pick(&[None, None, Some(100), Some(2000)]);
    Fault::DamageReplica { target: dice.node(), damage, for_ms: dice.span_ms(), down_ms }
}

pub(super) fn draw_scene(seed: u64, random: &mut Chance) -> Scene {
    let (mut script, mut plan) = draw_freely(random);
    if let Some(story) = Story::of_seed(seed) {
        story.tell(random, &mut script, &mut plan);
    }
    Scene::DamageFiles { script, plan }
}

fn draw_freely(random: &mut Chance) -> (Script, DamagePlan) {
    let nodes = pick(random, &[1, 1, 1, 3, 3, 3, 3, 4]);
    let keepings =
        [Keeping::Plain, Keeping::Plain, Keeping::Plain, Keeping::Compacted, Keeping::Tiered];
    let script = Script {
        seed: random.below(SEEDS),
        steps: pick(random, &[16, 30]),
        partitions: pick(random, &[1, 1, 2]),
        replicas: pick(random, &[1, 2, 3, 3]).min(nodes),
        keeping: pick(random, &keepings),
        segment_bytes: pick(random, &[None, None, Some(4096)]),
        ballast_mib: 0,
    };
    let mut strikes = Vec::new();
    for _ in 0..pick(random, &[1, 1, 1, 2, 2, 3]) {
        strikes.push(draw_strike(random, nodes, strikes.last()));
    }
    let removal = Removal { after_ms: random.below(1500), node: random.index(4) };
    let plan = DamagePlan {
        nodes,
        bucket: random.one_in(6),
        rest_ms: pick(random, &[0, 300, 8000]),
        busy_steps: pick(random, &[0, 6]),
        strikes,
        removal: if nodes > 3 { Some(removal) } else { None },
        absence: None,
        power_cuts: false,
    };
    (script, plan)
}

fn draw_strike(random: &mut Chance, nodes: u8, previous: Option<&Strike>) -> Strike {
    let mut damage = draw_damage(random);
    // A single node with an empty drive is a new cluster.
    if nodes == 1 && damage.files == Files::Drive && damage.harm == FileHarm::Missing {
        damage.harm = FileHarm::Older;
    }
    // The same seed mostly picks the same file on another replica, and another harm another place.
    if let Some(previous) = previous
        && previous.damage.files.are_of_segments()
        && random.one_in(2)
    {
        damage = FileDamage { harm: pick(random, &HARMS), all: false, ..previous.damage };
    }
    let gap_ms_max = pick(random, &[1, 500, 6000]);
    let has_outage = nodes > 1 && random.one_in(4);
    Strike {
        after_ms: random.below(gap_ms_max),
        node: random.index(usize::from(nodes)),
        damage,
        meanwhile: pick(random, if damage.all { &STATES[1..] } else { &STATES }),
        down_ms: pick(random, &[100, 100, 1500, 4000]),
        outage_ms: if has_outage { Some(pick(random, &[100, 8000])) } else { None },
    }
}

fn draw_damage(random: &mut Chance) -> FileDamage {
    let files = pick(random, &FILES);
    let all = files == Files::Drive || random.one_in(8);
    let of_many = [FileHarm::Missing, FileHarm::Shorter, FileHarm::Older, FileHarm::Older];
    let harm = pick(random, if all { &of_many } else { &HARMS });
    FileDamage { files, all, harm, seed: random.below(SEEDS) }
}
