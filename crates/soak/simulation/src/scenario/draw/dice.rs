//! Draws the parts of faults and operations: kinds, targets and durations.

use walrus_types::chance::Chance;

use crate::scenario::{Scenario, Topic, operations::Target};

/// The default of `failover.lease-ms`.
const LEASE_MS: u64 = 1000;

pub(super) struct Dice<'a> {
    pub(super) random: &'a mut Chance,
    pub(super) scenario: &'a Scenario,
}

pub(super) fn pick<T: Copy>(random: &mut Chance, choices: &[T]) -> T {
    choices[random.index(choices.len())]
}

impl<'a> Dice<'a> {
    /// Draws `count` events from at most `kinds_max` of the kinds, so that a kind meets itself.
    pub(super) fn swarm<T>(
        &mut self,
        kinds: &[fn(&mut Dice<'_>) -> T],
        kinds_max: usize,
        count: usize,
    ) -> Vec<T> {
        let mut chosen = Vec::new();
        for _ in 0..=self.random.index(kinds_max) {
            chosen.push(self.pick(kinds));
        }
        let mut events = Vec::new();
        for _ in 0..count {
            let draw = self.pick(&chosen);
            events.push(draw(self));
        }
        events
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        pick(self.random, choices)
    }

    /// A duration from 50 ms to 15 s. Most end near a moment at which nodes decide something.
    pub(super) fn span_ms(&mut self) -> u64 {
        let setting = self.scenario.cluster.settings.get("failover.lease-ms");
        let lease_ms = setting.and_then(|value| value.parse().ok()).unwrap_or(LEASE_MS);
        match self.random.below(10) {
            0 => self.random.between(50, 250),
            // Voters miss a controller and elect the next one.
            1..3 => self.random.between(250, 950),
            3..6 => self.random.between(lease_ms * 3 / 4, lease_ms * 3 / 2),
            // A node without a controller refuses clients after 2 s.
            6..8 => self.random.between(1800, 5000),
            // Open segments leave a node that has been away for 10 s.
            _ => self.random.between(5000, 15_000),
        }
    }

    pub(super) fn node(&mut self) -> Target {
        Target::draw_single(self.random, self.scenario)
    }

    pub(super) fn nodes(&mut self) -> Target {
        Target::draw(self.random, self.scenario)
    }

    pub(super) fn position(&mut self) -> usize {
        self.random.index(usize::from(self.scenario.cluster.nodes))
    }

    pub(super) fn topic(&mut self) -> &'a Topic {
        let scenario = self.scenario;
        &scenario.topics[self.random.index(scenario.topics.len())]
    }

    pub(super) fn partition_of(&mut self, topic: &Topic) -> i32 {
        self.pick(&Vec::from_iter(0..topic.partitions))
    }
}

impl Target {
    /// A target that is one node.
    fn draw_single(random: &mut Chance, scenario: &Scenario) -> Self {
        let position = random.index(usize::from(scenario.cluster.nodes));
        if scenario.cluster.nodes == 1 || scenario.topics.is_empty() {
            return Self::Node { position };
        }
        let topic = scenario.topics[random.index(scenario.topics.len())].name.clone();
        let partition = random.index(3);
        match random.below(10) {
            0..3 => Self::Leader { topic, partition },
            3 => Self::Follower { topic, partition, position },
            4..6 => Self::Controller,
            6 => Self::GroupCoordinator { partition },
            7 => Self::TransactionCoordinator { partition },
            _ => Self::Node { position },
        }
    }

    /// Mostly one node, and sometimes several.
    fn draw(random: &mut Chance, scenario: &Scenario) -> Self {
        let position = random.index(usize::from(scenario.cluster.nodes));
        match random.below(12) {
            0 if !scenario.cluster.racks.is_empty() => Self::Rack { position },
            1 => Self::Majority { position },
            2 => Self::All,
            _ => Self::draw_single(random, scenario),
        }
    }
}
