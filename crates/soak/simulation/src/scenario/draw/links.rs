//! Draws the scene of links.

use walrus_types::chance::Chance;

use super::dice::Dice;
use crate::scenario::{
    Scenario,
    links::{Harm, Journey, LinkPlan, Side, Story, Trip, Trouble},
};

/// About one scenario in six has the scene.
pub(super) fn draw(random: &mut Chance, scenario: &Scenario) -> Option<LinkPlan> {
    if !random.one_in(6) {
        return None;
    }
    let dice = &mut Dice { random, scenario };
    let nodes = dice.pick(&[1, 3]);
    let story = if dice.random.one_in(3) {
        let times = dice.random.between(1, 2);
        Story::Mirror { pauses_ms: (0..times).map(|_| dice.random.between(1000, 10_000)).collect() }
    } else {
        Story::Journey(journey(dice))
    };
    let troubles = (0..dice.random.below(6)).map(|_| trouble(dice)).collect();
    Some(LinkPlan { nodes, story, troubles })
}

fn journey(dice: &mut Dice<'_>) -> Journey {
    let trips =
        [Trip::Promotion, Trip::Promotion, Trip::FailoverWhileCutOff, Trip::FailoverWhileDown];
    let home = if dice.random.one_in(2) { Some(dice.pick(&trips)) } else { None };
    Journey {
        starts_at: dice.pick(&[Side::Main, Side::Second]),
        partitions: dice.pick(&[1, 2, 3]),
        out: dice.pick(&trips),
        links_back: home.is_some() || dice.random.one_in(2),
        home,
    }
}

pub(super) fn trouble(dice: &mut Dice<'_>) -> Trouble {
    let position = if dice.random.one_in(4) { None } else { Some(dice.random.index(3)) };
    let harm = match dice.random.below(5) {
        0 => Harm::Kill { position },
        1 => Harm::PowerCut { position },
        2 => Harm::Cut,
        3 => Harm::Slow { delay_ms: dice.pick(&[20, 200, 1000]) },
        _ => Harm::Reset,
    };
    let for_ms = if harm == Harm::Reset { 0 } else { dice.span_ms() };
    Trouble { after_ms: dice.random.below(5000), for_ms, harm }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn about_one_seed_in_six_has_a_plan_that_reads_back_from_yaml() {
        let scenario = Scenario::of_seed(1);
        let mut random = Chance::seeded(1);
        let plans: Vec<LinkPlan> = (0..600).filter_map(|_| draw(&mut random, &scenario)).collect();
        assert!((60..140).contains(&plans.len()), "{} plans", plans.len());
        let yaml = serde_yaml::to_string(&plans).unwrap();
        assert_eq!(serde_yaml::from_str::<Vec<LinkPlan>>(&yaml).unwrap(), plans, "{yaml}");
    }
}
