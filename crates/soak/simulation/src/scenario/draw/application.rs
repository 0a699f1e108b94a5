//! Draws the story `application` of the scene of links.

use std::num::NonZeroU8;

use walrus_types::chance::Chance;

use super::{dice::Dice, links::trouble};
use crate::scenario::{
    Action, Event, Scenario,
    application::{Application, Chore, Disaster, Outage, REGISTRY_PORT, Standby, Step},
    links::{LinkPlan, Side, Story},
    scenes::Scene,
};

/// Separates the numbers for the story from all others of a seed.
const STREAM: u64 = 0x7477_6f5f_7369_7465;
/// With so few, both sites often register the same schema, and a revocation often meets a user.
const SCHEMAS: [u8; 4] = [1, 2, 3, 4];
const USERS: [u8; 2] = [0, 1];
/// Links copy most things every 5 s, and configs every 30 s.
const PAUSES_MS: [u64; 5] = [0, 0, 2000, 7000, 32_000];

/// Adds the story to a third of the scenarios that have no scene, and room for this one.
pub(super) fn add_to(scenario: &mut Scenario) {
    let random = &mut Chance::seeded(Chance::seeded(scenario.seed ^ STREAM).draw());
    let has_scene = scenario.events.iter().any(|event| matches!(event.action, Action::Scene(_)));
    if has_scene || !random.one_in(3) {
        return;
    }
    let dice = &mut Dice { random, scenario };
    let nodes = dice.pick(&[1, 3]);
    let story = Story::Application(application(dice));
    let troubles = (0..dice.random.below(8)).map(|_| trouble(dice)).collect();
    let scene = Scene::Link { link: LinkPlan { nodes, story, troubles } };

    let mut extended = scenario.clone();
    extended.events.push(Event { at_ms: 0, trigger: None, action: Action::Scene(scene) });
    extended.cluster.settings.insert("registry.port".to_owned(), REGISTRY_PORT.to_string());
    if extended.check_room_for_application().is_ok() {
        *scenario = extended;
    }
}

fn application(dice: &mut Dice<'_>) -> Application {
    let mut steps = Vec::new();
    let mut is_compacting = true;
    for _ in 0..dice.random.between(1, 3) {
        if dice.random.one_in(3) {
            steps.push(if is_compacting { Step::StopCompacting } else { Step::StartCompacting });
            is_compacting = !is_compacting;
        }
        steps.push(Step::Work { chores: chores(dice, 5) });
        if dice.random.one_in(5) {
            steps.push(Step::DeleteRecords);
        }
        steps.push(change_of_roles(dice));
        if dice.random.one_in(3) {
            steps.push(Step::Check);
        }
    }
    Application {
        starts_at: dice.pick(&[Side::Main, Side::Second]),
        partitions: NonZeroU8::MIN.saturating_add(dice.pick(&[0, 0, 1])),
        standby: dice.pick(&[Standby::Full, Standby::Late, Standby::Small]),
        link_back_after_ms: dice.pick(&[0, 2000, 12_000]),
        steps,
    }
}

fn change_of_roles(dice: &mut Dice<'_>) -> Step {
    match dice.random.below(6) {
        0..3 => Step::Switch { pause_ms: dice.pick(&PAUSES_MS) },
        3 => Step::AbandonSwitch { pause_ms: dice.pick(&PAUSES_MS) },
        _ => Step::Disaster(Disaster {
            outage: dice.pick(&[Outage::CutOff, Outage::Down]),
            last_schema: if dice.random.one_in(2) { Some(dice.pick(&SCHEMAS)) } else { None },
            at_new_site: chores(dice, 3),
            at_old_site: chores(dice, 3),
        }),
    }
}

fn chores(dice: &mut Dice<'_>, count_max: u64) -> Vec<Chore> {
    let mut chores = Vec::new();
    for _ in 0..dice.random.below(count_max + 1) {
        chores.push(match dice.random.below(9) {
            0 => Chore::Write,
            1..3 => Chore::WriteWith { schema: dice.pick(&SCHEMAS) },
            3..5 => Chore::WorkQueue,
            5 => Chore::Grant { user: dice.pick(&USERS) },
            6 => Chore::Revoke { user: dice.pick(&USERS) },
            7 => Chore::ChangeConfig,
            _ => Chore::Pause { for_ms: dice.random.between(2000, 6000) },
        });
    }
    chores
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn about_one_seed_in_fifteen_has_an_application() {
        let seeds = (0..1200).filter(|seed| Scenario::of_seed(*seed).has_application()).count();
        assert!((50..110).contains(&seeds), "{seeds}");
    }
}
