//! Asks all group coordinators where their groups are in the topics that are to be cut.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    sync::Arc,
};

use futures::future::join_all;
use walrus_broker::{GROUPS_TOPIC, ask::ANSWER_MAX};
use walrus_groups::GroupPosition;
use walrus_types::{NodeId, PartitionIndex};

use super::questions::{self, Read};
use crate::Operator;

/// The most sentences about missing groups, because every cut of a plan repeats them.
const UNCHECKED_MAX: usize = 3;

/// The positions that were found.
#[derive(Debug, Default)]
pub struct Readers {
    by_topic: BTreeMap<String, BTreeMap<PartitionIndex, Vec<GroupPosition>>>,
    /// Whose positions are missing, one sentence each.
    pub unchecked: Vec<String>,
}

impl Readers {
    pub fn add(&mut self, positions: Vec<GroupPosition>) {
        for position in positions {
            let of_topic = self.by_topic.entry(position.topic.clone()).or_default();
            of_topic.entry(PartitionIndex(position.partition)).or_default().push(position);
        }
    }

    /// Notes that a part of the coordinators' log could not be read.
    pub fn add_unchecked(&mut self, why: &dyn Display) {
        let sentence = format!("Some groups are not listed, but follow the same rules: {why}.");
        if self.unchecked.len() < UNCHECKED_MAX && !self.unchecked.contains(&sentence) {
            self.unchecked.push(sentence);
        }
    }

    pub(super) fn of(&self, topic: &str, partition: PartitionIndex) -> &[GroupPosition] {
        let found = self.by_topic.get(topic).and_then(|of_topic| of_topic.get(&partition));
        found.map_or(&[], Vec::as_slice)
    }

    /// Moves the positions of a topic that is brought back under another name.
    pub(crate) fn rename(&mut self, old: &str, new: &str) {
        if let Some(of_topic) = self.by_topic.remove(old) {
            self.by_topic.insert(new.to_owned(), of_topic);
        }
    }
}

pub(crate) async fn all(operator: &Arc<Operator>, read: Read) -> Readers {
    let metadata = operator.broker.metadata();
    let chains =
        metadata.topic_named(GROUPS_TOPIC).into_iter().flat_map(|topic| topic.partitions());
    let nodes: BTreeSet<NodeId> = chains.map(|(_, chain)| chain.open().leader.node).collect();
    let asked = nodes.iter().map(|node| questions::ask(operator, *node, read.clone(), ANSWER_MAX));
    let mut readers = Readers::default();
    for (node, answer) in nodes.iter().zip(join_all(asked).await) {
        match answer.unwrap_or_else(|why| Err(why.to_string())) {
            Ok(positions) => readers.add(positions),
            Err(why) => readers.unchecked.push(format!(
                "The groups that {node} coordinates are not listed, but follow the same rules: {why}."
            )),
        }
    }
    readers
}
