//! Draws the operations of a scenario.

use walrus_types::chance::Chance;

use super::dice::Dice;
use crate::scenario::{Scenario, operations::Operation};

type Draw = fn(&mut Dice<'_>) -> Operation;

/// Values that make background work frequent or slow, and delete no record.
const SETTINGS: [[&str; 2]; 8] = [
    ["balance.enabled", "false"],
    ["segments.entries-max", "50"],
    ["segments.age-ms-max", "1000"],
    ["segments.pruned-keep-ms", "0"],
    ["scrub.period-ms", "2000"],
    ["repair.delay-ms", "2000"],
    ["repair.mib-per-second", "1"],
    ["compaction.mib-per-second", "1"],
];

const IN_ANY_CLUSTER: &[Draw] = &[
    |_dice| Operation::Rollover,
    |dice| Operation::RolloverStorm { for_ms: dice.random.between(2000, 10_000) },
    |dice| Operation::CancelRollover { after_ms: dice.random.below(3000) },
    |_dice| Operation::Join,
    |_dice| Operation::RollingRestart,
    |dice| Operation::FurtherDrive { target: dice.node(), for_ms: dice.span_ms() },
    |dice| {
        let [key, value] = dice.pick(&SETTINGS).map(str::to_owned);
        Operation::Setting { key, value, for_ms: dice.span_ms() }
    },
    topic_config,
    |dice| Operation::OtherTopic {
        name: format!("other-{}", dice.random.below(1_000_000)),
        partitions: dice.pick(&[1, 4]),
        for_ms: dice.span_ms(),
    },
];

const WITH_SEVERAL_NODES: &[Draw] = &[
    |dice| Operation::Drain { target: dice.node(), for_ms: dice.span_ms() },
    |dice| Operation::DrainLeaders { target: dice.node(), for_ms: dice.span_ms() },
    |dice| Operation::CancelDrain { target: dice.node(), after_ms: dice.random.below(300) },
    |dice| {
        let topic = dice.topic();
        let partition = dice.partition_of(topic);
        Operation::MoveLeader { topic: topic.name.clone(), partition, position: dice.position() }
    },
    |dice| {
        let topic = dice.topic();
        let partition = dice.partition_of(topic);
        Operation::Reassign { topic: topic.name.clone(), partition, position: dice.position() }
    },
    |dice| Operation::ElectLeaders { topic: dice.topic().name.clone() },
    |dice| Operation::TransferRaft { position: dice.position() },
];

const WITH_A_SPARE_NODE: &[Draw] = &[
    |dice| Operation::Remove { target: dice.node() },
    |dice| Operation::SetVoters {
        position: dice.position(),
        voters: dice.pick(&[3, 3, 4, 5]),
        for_ms: dice.span_ms(),
    },
];

impl Operation {
    /// Up to three operations that the cluster of the scenario can carry out.
    pub(super) fn draw_some(random: &mut Chance, scenario: &Scenario) -> Vec<Self> {
        let mut kinds = IN_ANY_CLUSTER.to_vec();
        if scenario.cluster.nodes > 1 {
            kinds.extend(WITH_SEVERAL_NODES);
        }
        if scenario.cluster.nodes > 3 {
            // Few clusters have a spare node, so these kinds count twice there.
            kinds.extend(WITH_A_SPARE_NODE.repeat(2));
        }
        let count = random.index(4);
        Dice { random, scenario }.swarm(&kinds, 3, count)
    }
}

fn topic_config(dice: &mut Dice<'_>) -> Operation {
    let topic = dice.topic();
    let replicas = topic.replicas.to_string();
    let changes = [
        ["segment.bytes", "4096"],
        ["segment.ms", "1000"],
        ["walrus.rollover.leader", "rotate"],
        ["walrus.leader.racks", "a"],
        ["min.insync.replicas", replicas.as_str()],
    ];
    let [key, value] = dice.pick(&changes).map(str::to_owned);
    Operation::TopicConfig { topic: topic.name.clone(), key, value, for_ms: dice.span_ms() }
}
