//! The scene of links as a scenario names it, and how a seed draws it.

use serde::{Deserialize, Serialize};
use walrus_types::chance::Chance;

use crate::{operator::dice::Dice, scenario::Scenario};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Plan {
    /// The size of the second cluster.
    pub(super) nodes: u8,
    pub(super) story: Story,
    /// They happen one after the other, for as long as the story lasts.
    pub(super) troubles: Vec<Trouble>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(super) enum Story {
    /// The second cluster mirrors the scenario's topics. They are compared after each pause.
    Mirror {
        pauses_ms: Vec<u64>,
    },
    Journey(Journey),
}

/// A topic of the scene goes from one cluster to the other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Journey {
    pub(super) starts_at: Side,
    pub(super) partitions: i32,
    pub(super) out: Trip,
    /// Whether the first cluster has a link too, and follows the other one after the trip.
    pub(super) links_back: bool,
    /// It needs the link back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) home: Option<Trip>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Side {
    Main,
    Second,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Trip {
    Promotion,
    /// The clients of the source go on writing after the clusters were cut apart.
    FailoverWhileCutOff,
    /// The source loses its power. The main cluster is only cut off, because other events need it.
    FailoverWhileDown,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Trouble {
    /// Since the end of the trouble before it.
    pub(super) after_ms: u64,
    pub(super) for_ms: u64,
    #[serde(flatten)]
    pub(super) harm: Harm,
}

/// A `position` names a node of the second cluster, and wraps around. None means all its nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(super) enum Harm {
    Kill {
        position: Option<usize>,
    },
    PowerCut {
        position: Option<usize>,
    },
    /// No packet passes between the clusters.
    Cut,
    Slow {
        delay_ms: u64,
    },
    /// Resets the connections between the clusters.
    Reset,
}

/// About one scenario in six has the scene.
pub(crate) fn draw(random: &mut Chance, scenario: &Scenario) -> Option<Plan> {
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
    Some(Plan { nodes, story, troubles })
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

fn trouble(dice: &mut Dice<'_>) -> Trouble {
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
        let plans: Vec<Plan> = (0..600).filter_map(|_| draw(&mut random, &scenario)).collect();
        assert!((60..140).contains(&plans.len()), "{} plans", plans.len());
        let yaml = serde_yaml::to_string(&plans).unwrap();
        assert_eq!(serde_yaml::from_str::<Vec<Plan>>(&yaml).unwrap(), plans, "{yaml}");
    }
}
