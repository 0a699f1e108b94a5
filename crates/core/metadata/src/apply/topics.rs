//! Creation and deletion of topics.

use std::{collections::BTreeMap, sync::Arc};

use walrus_types::{
    Epoch, Offset, PartitionIndex, TimestampMs, TopicId,
    limits::{PARTITIONS_MAX, TOPIC_NAME_BYTES_MAX, TOPIC_PARTITIONS_MAX},
};

use super::configs::change;
use crate::{
    command::{AddPartitions, NewTopic, Placement},
    limits::{REPLICAS_MAX, TOMBSTONES_MAX},
    link::Stage,
    map::Map,
    metadata::Metadata,
    partition::Chain,
    reply::{
        AddRefusal, CreateRefusal, PartitionCountRefusal, PlacementRefusal, TopicCreated,
        UnknownTopic,
    },
    segment::{Reason, SegmentKey},
    topic::Topic,
};

impl Metadata {
    pub(super) fn create_topic(&mut self, new: &NewTopic) -> Result<TopicCreated, CreateRefusal> {
        if !is_name(&new.name) {
            return Err(CreateRefusal::Name);
        }
        if let Some(id) = self.names.get(new.name.as_str()) {
            return Err(CreateRefusal::NameTaken { id: *id });
        }
        if self.topics.get(&new.id).is_some() {
            return Err(CreateRefusal::IdTaken);
        }
        if new.replicas_target == 0 || usize::from(new.replicas_target) > REPLICAS_MAX {
            return Err(CreateRefusal::ReplicasTarget { limit: REPLICAS_MAX as u64 });
        }
        self.judge_count(0, new.partitions.len())?;
        let first_epoch = self.first_epoch(&new.name);
        if first_epoch.0 == i32::MAX {
            return Err(CreateRefusal::EpochsSpent);
        }
        let sets = new.configs.iter().map(|(key, value)| (key, Some(value)));
        let configs = change(&BTreeMap::new(), sets)?;
        let mut topic = Topic {
            id: new.id,
            name: new.name.as_str().into(),
            replicas_target: new.replicas_target,
            first_epoch,
            configs: Arc::new(configs),
            linked: None,
            undeleted: None,
            partitions: Map::default(),
        };
        self.place_all(&mut topic, &new.partitions, new.at)
            .map_err(|(partition, why)| CreateRefusal::Placement { partition, why })?;

        self.tombstones.remove(new.name.as_str());
        self.partitions += new.partitions.len();
        new.partitions.iter().for_each(|next| self.opened(next.leader, &next.replicas));
        self.names.insert(Arc::clone(&topic.name), new.id);
        self.topics.insert(new.id, Arc::new(topic));
        Ok(TopicCreated { epoch: first_epoch })
    }

    pub(super) fn add_partitions(&mut self, add: &AddPartitions) -> Result<(), AddRefusal> {
        match self.topic(add.topic).and_then(|topic| topic.linked()) {
            Some(linked) if linked.stage == Stage::Mirror || linked.is_reversed => {
                Err(AddRefusal::Linked(linked.link.clone()))
            }
            _ => self.grow_topic(add),
        }
    }

    pub(super) fn grow_topic(&mut self, add: &AddPartitions) -> Result<(), AddRefusal> {
        let topic = self.topics.get(&add.topic).ok_or(UnknownTopic { topic: add.topic })?;
        let found = topic.partitions.len();
        if found as u64 != u64::from(add.expected) {
            return Err(AddRefusal::OtherCount { found: found as u64 });
        }
        self.judge_count(found, add.partitions.len())?;
        let mut topic = Topic::clone(topic);
        self.place_all(&mut topic, &add.partitions, add.at)
            .map_err(|(partition, why)| AddRefusal::Placement { partition, why })?;

        self.partitions += add.partitions.len();
        add.partitions.iter().for_each(|next| self.opened(next.leader, &next.replicas));
        self.topics.insert(add.topic, Arc::new(topic));
        Ok(())
    }

    /// The next leader epoch stays recorded under the topic's name, see [`Topic::first_epoch`].
    pub(super) fn delete_topic(&mut self, id: TopicId) -> Result<(), UnknownTopic> {
        let topic = self.topics.remove(&id).ok_or(UnknownTopic { topic: id })?;
        let named = self.names.remove(&topic.name);
        assert_eq!(named, Some(id), "{} names its topic", topic.name);
        self.partitions -= topic.partitions.len();
        for (_, partition) in &topic.partitions {
            self.closed(partition.open.leader, &partition.open.replicas);
        }
        if let Some(linked) = topic.linked() {
            let deleted = &mut self.link_mut(&linked.link).deleted;
            if deleted.len() >= TOMBSTONES_MAX {
                deleted.pop_first();
            }
            deleted.insert(topic.name.to_string());
        }
        self.bury(Arc::clone(&topic.name), topic.epoch_after());
        self.record_deletion(id);
        Ok(())
    }

    /// Records the next leader epoch for a deleted name. Above the limit, one epoch for all names
    /// replaces all tombstones: there are many epochs, but little memory.
    fn bury(&mut self, name: Arc<str>, epoch: Epoch) {
        self.tombstones.insert(name, epoch);
        if self.tombstones.len() > TOMBSTONES_MAX {
            self.epoch_floor = self.epoch_after_all();
            self.tombstones = Map::default();
        }
    }

    /// Adds partitions to `topic`. An error names the partition that was refused.
    fn place_all(
        &self,
        topic: &mut Topic,
        placements: &[Placement],
        at: TimestampMs,
    ) -> Result<(), (u32, PlacementRefusal)> {
        // In a read-only cluster the source's first segment has that key, and comes later.
        let is_followed = self.is_read_only() && !topic.partitions.is_empty();
        let was_mirror = topic.first_epoch < Epoch::FIRST;
        let epoch = if is_followed || was_mirror { topic.epoch_after() } else { topic.first_epoch };
        let key = SegmentKey::original(Offset::ZERO, epoch);
        let mut replicas = None;
        for placement in placements {
            let number = u32::try_from(topic.partitions.len()).expect("few partitions");
            let target = topic.replicas_target;
            let open = self
                .open_segment(key, placement, target, replicas.as_ref(), Reason::Created, at)
                .map_err(|why| (number, why))?;
            replicas = Some(Arc::clone(&open.replicas));
            let index = PartitionIndex(number.try_into().expect("few partitions"));
            topic.partitions.insert(index, Arc::new(Chain::new(open)));
        }
        Ok(())
    }

    fn judge_count(&self, has: usize, more: usize) -> Result<(), PartitionCountRefusal> {
        let of_topic = usize::try_from(TOPIC_PARTITIONS_MAX).expect("a positive constant");
        if more == 0 {
            return Err(PartitionCountRefusal::None);
        }
        if has.saturating_add(more) > of_topic {
            return Err(PartitionCountRefusal::Topic { limit: of_topic as u64 });
        }
        if self.partitions.saturating_add(more) > PARTITIONS_MAX {
            return Err(PartitionCountRefusal::Cluster { limit: PARTITIONS_MAX as u64 });
        }
        Ok(())
    }
}

/// Kafka's rule for topic names.
pub(super) fn is_name(name: &str) -> bool {
    let legal = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    (1..=TOPIC_NAME_BYTES_MAX).contains(&name.len())
        && name.bytes().all(legal)
        && name != "."
        && name != ".."
}
