//! Chooses the features, settings and events of each round by the seed.

use std::collections::BTreeMap;

use walrus_types::chance::Chance;

use super::{Event, Feature, Rounds};

/// Random subsets that are compared for each round.
const CANDIDATES: u32 = 200;

/// The choices of a round.
#[derive(Debug, Clone, PartialEq)]
pub struct Round<'r> {
    pub(super) rounds: &'r Rounds,
    /// From 1.
    pub number: u32,
    /// Seed of the round's playbook.
    pub seed: u64,
    pub features: Vec<&'r Feature>,
    pub settings: Vec<&'r Feature>,
    /// In the order in which they happen.
    pub events: Vec<&'r Event>,
}

/// The endless series of rounds of a seed. Each has about half of the features and half of the
/// events. Of several random subsets it is the one whose pairs earlier rounds had least often.
#[derive(Debug)]
pub struct Draws<'r> {
    rounds: &'r Rounds,
    chance: Chance,
    number: u32,
    /// The number of earlier rounds with a feature and an event.
    planned: BTreeMap<(&'r str, &'r str), u32>,
}

impl<'r> Draws<'r> {
    #[must_use]
    pub const fn new(rounds: &'r Rounds, seed: u64) -> Self {
        Self { rounds, chance: Chance::seeded(seed), number: 0, planned: BTreeMap::new() }
    }

    fn candidate(&mut self, (features, events): (usize, usize)) -> Round<'r> {
        let rounds = self.rounds;
        let mut chosen: Vec<&Feature> = Vec::new();
        for feature in shuffled(&rounds.features, &mut self.chance) {
            if chosen.len() < features && fits(feature, &chosen) {
                chosen.push(feature);
            }
        }
        let features = rounds.features.iter().filter(|one| has(&chosen, one)).collect();
        let events = shuffled(&rounds.events, &mut self.chance).into_iter().take(events).collect();
        Round { rounds, number: self.number, seed: 0, features, settings: Vec::new(), events }
    }

    /// A pair counts an eighth for each earlier round that had it more often than the rarest one.
    fn worth(&self, round: &Round<'r>) -> u64 {
        let planned = |pair| self.planned.get(&pair).copied().unwrap_or(0);
        let all =
            pairs(self.rounds.features.iter(), &self.rounds.events.iter().collect::<Vec<_>>());
        let least = all.into_iter().map(planned).min().unwrap_or(0);
        let own = pairs(round.features.iter().copied(), &round.events);
        own.into_iter().map(|pair| 1 << (30 - 3 * (planned(pair) - least).min(10))).sum()
    }
}

impl<'r> Iterator for Draws<'r> {
    type Item = Round<'r>;

    fn next(&mut self) -> Option<Round<'r>> {
        self.number = self.number.checked_add(1)?;
        let (rounds, chance) = (self.rounds, &mut self.chance);
        let features = rounds.features.len();
        let features = features.div_ceil(2) + chance.index(features / 5 + 1);
        let events = rounds.events.len();
        let sizes = (features, events.div_ceil(2) + chance.index(events / 5 + 1));
        let candidates: Vec<Round<'r>> = (0..CANDIDATES).map(|_| self.candidate(sizes)).collect();
        let mut round = candidates.into_iter().max_by_key(|round| self.worth(round))?;
        for pair in pairs(round.features.iter().copied(), &round.events) {
            *self.planned.entry(pair).or_default() += 1;
        }
        let mut chosen = round.features.clone();
        for setting in shuffled(&rounds.settings, &mut self.chance) {
            if self.chance.one_in(2) && fits(setting, &chosen) {
                chosen.push(setting);
            }
        }
        round.settings = rounds.settings.iter().filter(|one| has(&chosen, one)).collect();
        round.seed = self.chance.below(1_000_000);
        Some(round)
    }
}

fn pairs<'r>(
    features: impl Iterator<Item = &'r Feature>,
    events: &[&'r Event],
) -> Vec<(&'r str, &'r str)> {
    let with =
        |feature: &'r Feature| events.iter().map(move |event| (&*feature.name, &*event.name));
    features.flat_map(with).collect()
}

fn has(chosen: &[&Feature], feature: &Feature) -> bool {
    chosen.iter().any(|one| one.name == feature.name)
}

fn fits(feature: &Feature, chosen: &[&Feature]) -> bool {
    let excludes = |one: &Feature, other: &Feature| one.not_with.contains(&other.name);
    !chosen.iter().any(|other| excludes(feature, other) || excludes(other, feature))
}

fn shuffled<'r, T>(all: &'r [T], chance: &mut Chance) -> Vec<&'r T> {
    let mut all: Vec<&T> = all.iter().collect();
    for end in (1..all.len()).rev() {
        all.swap(end, chance.index(end + 1));
    }
    all
}
