//! Builds a coordinator from the records of its partition.

use std::collections::BTreeMap;

use walrus_types::{TimestampMs, marker::Producer};

use crate::{
    GroupLimits,
    consumer::Consumers,
    coordinator::Coordinator,
    effects::Effect,
    group::{Group, size::ASSIGNED_PARTITION_BYTES},
    offsets::{GroupsInTransactions, NamedPartition, Offsets},
    records::{GroupValue, Record},
    requests::At,
    share::ShareGroup,
    shelf::Shelved,
    topics::Topics,
    typed::Typed,
};

/// The state after the records that were read so far.
#[derive(Debug, Default)]
pub struct Loader {
    groups: BTreeMap<String, Loaded>,
    in_transactions: GroupsInTransactions,
}

#[derive(Debug, Default)]
struct Loaded {
    value: Option<GroupValue>,
    /// The newest kind of record counts, so only one of this, `typed` and `value` is set.
    consumers: Option<Consumers>,
    typed: Option<Typed>,
    offsets: Offsets,
    shelf: BTreeMap<NamedPartition, Shelved>,
}

impl Loader {
    /// Applies the next record of the log.
    pub fn replay(&mut self, record: Record) {
        match record {
            Record::Offset { key, value: Some(offset) } => {
                let group = self.groups.entry(key.group).or_default();
                group.offsets.set((key.topic, key.partition), offset);
            }
            Record::Offset { key, value: None } => {
                if let Some(group) = self.groups.get_mut(&key.group) {
                    group.offsets.forget(&key.topic, key.partition);
                }
            }
            Record::Group { group, value } => {
                let group = self.groups.entry(group).or_default();
                group.value = value;
                group.consumers = None;
                group.typed = None;
            }
            Record::Consumer { group, record } => {
                let group = self.groups.entry(group).or_default();
                group.value = None;
                group.typed = None;
                group
                    .consumers
                    .get_or_insert(Consumers::after(0, TimestampMs::NONE))
                    .replay(record);
            }
            Record::Typed { group, record } => {
                let group = self.groups.entry(group).or_default();
                group.value = None;
                group.consumers = None;
                Typed::replay(&mut group.typed, record);
            }
            Record::Shelved { key, value } => {
                let shelf = &mut self.groups.entry(key.group).or_default().shelf;
                let named = (key.topic, key.partition);
                match value {
                    Some(shelved) => shelf.insert(named, shelved),
                    None => shelf.remove(&named),
                };
            }
            Record::PendingOffset { producer, key, value } => {
                self.in_transactions.entry(producer.id).or_default().insert(key.group.clone());
                let group = self.groups.entry(key.group).or_default();
                group.offsets.stage((key.topic, key.partition), (producer, value));
            }
            Record::Marker { producer, marker } => {
                let mut ended = vec![producer.id];
                if producer == Producer::ALL {
                    ended = self.in_transactions.keys().copied().collect();
                }
                for producer in ended {
                    for id in self.in_transactions.remove(&producer).unwrap_or_default() {
                        self.groups.entry(id).or_default().offsets.end(producer, marker.ending);
                    }
                }
            }
        }
    }

    /// The memory that the coordinator takes beyond what was read, at most. It indexes and assigns the
    /// partitions of the members again.
    #[must_use]
    pub fn further_bytes(&self) -> usize {
        let mut partitions = 0;
        for group in self.groups.values() {
            partitions += group.consumers.as_ref().map_or(0, Consumers::assigned_count);
            let share = group.typed.as_ref().and_then(Typed::as_share);
            partitions += share.map_or(0, ShareGroup::assigned_count);
        }
        ASSIGNED_PARTITION_BYTES * partitions
    }

    /// Creates the coordinator after all committed records were read. The sessions of the members
    /// start now, so that active members do not notice that the coordinator has moved.
    #[must_use]
    pub fn finish(self, limits: GroupLimits, at: At, out: &mut Vec<Effect>) -> Coordinator {
        self.finish_with(Box::new(()), limits, at, out)
    }

    /// The same for a coordinator that knows the cluster.
    #[must_use]
    pub fn finish_with(
        self,
        topics: Box<dyn Topics>,
        limits: GroupLimits,
        at: At,
        out: &mut Vec<Effect>,
    ) -> Coordinator {
        let groups = self.groups.into_iter().map(|(id, loaded)| {
            let mut group = Group::restored(&id, loaded.value, loaded.offsets, at.now);
            group.shelf = loaded.shelf;
            if let Some(mut consumers) = loaded.consumers {
                consumers.resume(topics.limits(&id).unwrap_or(limits).consumer_session_ms, at.now);
                group.consumers = Some(Box::new(consumers));
                group.forget_members();
            }
            if let Some(mut typed) = loaded.typed {
                typed.resume(&topics.limits(&id).unwrap_or(limits), at.now);
                group.forget_members();
                group.typed = Some(typed);
            }
            (id, group)
        });
        let groups = groups.filter(|(_, group)| !group.is_vacant()).collect();
        let mut coordinator = Coordinator::restored(limits, groups, self.in_transactions, at, out);
        coordinator.set_topics(topics);
        coordinator
    }
}
