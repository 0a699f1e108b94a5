//! The events of members with the consumer protocol. Topics have one letter as their name.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use walrus_groups::{
    DescribedMember, Effect, GroupError, Heartbeat, Reconciled, TopicShape, Topics,
};
use walrus_types::{PartitionIndex, TopicId, TopicPartition};

use super::{Play, number, option};

#[derive(Debug, Clone, Default)]
pub(super) struct Catalog(Arc<Mutex<BTreeMap<String, i32>>>);

fn id(name: &str) -> TopicId {
    TopicId::from_bytes([name.as_bytes()[0]; 16])
}

impl Catalog {
    pub(super) fn set(&self, name: &str, partitions: i32) {
        self.0.lock().expect("no panic").insert(name.to_owned(), partitions);
    }
}

impl Topics for Catalog {
    fn find(&self, name: &str) -> Option<TopicShape> {
        Some(TopicShape { id: id(name), partitions: *self.0.lock().expect("no panic").get(name)? })
    }
}

/// An assignment: the words of a classic leader, or the partitions that the coordinator has encoded.
pub(super) fn shown(assignment: Bytes) -> String {
    if assignment.first() != Some(&0) {
        return String::from_utf8_lossy(&assignment).into_owned();
    }
    let member = DescribedMember {
        member: String::new(),
        instance: None,
        client_id: String::new(),
        client_host: String::new(),
        metadata: Bytes::new(),
        assignment,
    };
    member
        .partitions()
        .iter()
        .map(|(topic, index)| format!("{topic}{index}"))
        .collect::<Vec<_>>()
        .join("+")
}

impl Play {
    pub(super) fn consumer_heartbeat(&mut self, words: &[&str], out: &mut Vec<Effect>) {
        let letter = words[0];
        let client = self.clients.entry(letter.to_owned()).or_default();
        client.id = letter.to_owned();
        client.name = option(words, "name").map(str::to_owned).or(client.name.take());
        let epoch = number(words, "epoch", client.generation);
        let list =
            |key| option(words, key).map(|text| text.split('+').filter(|part| !part.is_empty()));
        let partition = |word: &str| TopicPartition {
            topic: id(word),
            partition: PartitionIndex(word[1..].parse().expect("a number")),
        };
        let request = Heartbeat {
            group: "g".into(),
            member: letter.into(),
            epoch,
            instance: client.name.clone(),
            rebalance_timeout_ms: (epoch == 0).then_some(20_000),
            topics: list("to").map(|names| names.map(str::to_owned).collect()),
            pattern: option(words, "like").map(str::to_owned),
            has: list("has")
                .map(|all| all.map(partition).collect())
                .or((epoch == 0).then(BTreeSet::new)),
            ..Heartbeat::default()
        };
        let names: Vec<String> = self.topics.0.lock().expect("no panic").keys().cloned().collect();
        let matching =
            |letters: &str| names.iter().filter(|name| letters.contains(*name)).cloned().collect();
        let waiter = self.waiter(letter);
        self.coordinator.consumer_heartbeat(&request, &matching, waiter, self.at(), out);
    }

    /// The member epoch, and the partitions if the response has them.
    pub(super) fn reconciled(
        &mut self,
        letter: &str,
        result: Result<Reconciled, GroupError>,
    ) -> String {
        let Reconciled { epoch, assignment, interval_ms } = match result {
            Ok(reconciled) => reconciled,
            Err(why) => return format!("{why:?}"),
        };
        self.interval_ms = interval_ms;
        self.clients.get_mut(letter).expect("it sent a request").generation = epoch;
        let name = |partition: &TopicPartition| {
            format!("{}{}", char::from(partition.topic.0.as_bytes()[0]), partition.partition)
        };
        let assignment = assignment
            .map(|all| format!(" [{}]", all.iter().map(name).collect::<Vec<_>>().join("+")));
        format!("{epoch}{}", assignment.unwrap_or_default())
    }
}
