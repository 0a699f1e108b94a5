//! The rules for links and their topics. `mirrors.rs` has those for single partitions.

use std::{collections::BTreeMap, sync::Arc};

use walrus_types::{
    Epoch, PartitionIndex, ProducerId, TimestampMs, TopicId, TopicPartition, planted,
};

use super::{configs::change, mirrors::above, topics::is_name};
use crate::{
    AddPartitions, ConfigResource, LinkChange, LinkRefusal, Metadata, NewMirror, SegmentKey,
    SetConfigs, Topic, TopicStep,
    limits::{LINKS_MAX, OFFSETS},
    link::{Link, LinkedTopic, PRODUCER_ID_MIN, Stage},
};

/// Ranges of 2^32 producer ids from [`PRODUCER_ID_MIN`] on. JavaScript counts exactly up to 2^53.
const PRODUCER_RANGES: u32 = 1 << 20;

impl Metadata {
    pub(super) fn change_link(
        &mut self,
        name: &str,
        wanted: &LinkChange,
    ) -> Result<(), LinkRefusal> {
        let mut changed = self.clone();
        match wanted {
            LinkChange::Set { settings, random } => changed.set_link(name, settings, *random)?,
            _ if self.link(name).is_none() => return Err(LinkRefusal::Unknown),
            LinkChange::Delete => changed.delete_link(name)?,
            LinkChange::Pin(cluster) => {
                let known = changed.link_mut(name).cluster.get_or_insert_with(|| cluster.clone());
                if known != cluster {
                    return Err(LinkRefusal::OtherCluster(known.clone()));
                }
            }
            LinkChange::Mirror(new) => changed.mirror(name, new)?,
            LinkChange::Configs(id, changes) => {
                self.check_mirror(name, *id)?;
                let resource = ConfigResource::Topic(*id);
                changed.set_configs(&SetConfigs { resource, changes: changes.clone() })?;
            }
            LinkChange::Topics(topics, step) => {
                topics.iter().try_for_each(|topic| changed.step_topic(name, topic, *step))?;
            }
            LinkChange::Partition(id, epoch, step) => {
                changed.step_partition(name, *id, *epoch, step)?;
            }
        }
        if !wanted.is_routine() {
            changed.jump_ids_after(self);
        }
        *self = changed;
        Ok(())
    }

    /// The source of a link that copies schemas no more may have given out ids that were not copied.
    pub(super) fn jump_ids_after(&mut self, old: &Self) {
        if old.schema_link().is_some() && self.schema_link().is_none() {
            Arc::make_mut(&mut self.schemas).jump();
        }
    }

    fn set_link(
        &mut self,
        name: &str,
        settings: &BTreeMap<String, String>,
        random: u32,
    ) -> Result<(), LinkRefusal> {
        if !is_name(name) {
            return Err(LinkRefusal::Name);
        }
        if self.is_read_only() {
            return Err(LinkRefusal::ReadOnly);
        }
        self.link_mut(name).settings =
            change(&BTreeMap::new(), settings.iter().map(|(key, it)| (key, Some(it))))?;
        if self
            .links
            .by_name
            .values()
            .filter(|it| it.settings.contains_key(crate::link::REGISTRY))
            .count()
            > 1
        {
            return Err(LinkRefusal::SecondRegistry);
        }
        if self.links.by_name.len() > LINKS_MAX {
            return Err(LinkRefusal::TooMany(LINKS_MAX as u64));
        }
        if !self.was_linked() && !planted::is("producer-ids-not-moved") {
            Arc::make_mut(&mut self.links).shared_ids = self.next_producer.0;
            self.next_producer =
                ProducerId(PRODUCER_ID_MIN.0 + (i64::from(random % PRODUCER_RANGES) << 32));
        }
        Ok(())
    }

    /// Whether the cluster has ever had a link.
    pub fn was_linked(&self) -> bool {
        self.next_producer >= PRODUCER_ID_MIN
    }

    fn delete_link(&mut self, name: &str) -> Result<(), LinkRefusal> {
        for (topic, _) in self.clone().topics_of_link(name) {
            if topic.mirrored_by().is_some() || topic.has_mirror() {
                return Err(LinkRefusal::HasMirror(topic.name.to_string()));
            }
            self.topic_mut(topic.id).linked = None;
        }
        Arc::make_mut(&mut self.links).by_name.remove(name);
        Ok(())
    }

    fn check_mirror(&self, link: &str, id: TopicId) -> Result<(), LinkRefusal> {
        let by = self.topic(id).and_then(|topic| topic.mirrored_by());
        if by == Some(link) { Ok(()) } else { Err(LinkRefusal::Changed) }
    }

    fn mirror(&mut self, link: &str, new: &NewMirror) -> Result<(), LinkRefusal> {
        let NewMirror { topic, has, starts, source_drops_markers } = new;
        if starts.len() != topic.partitions.len()
            || !starts.iter().all(|(start, _)| OFFSETS.contains(start))
        {
            return Err(LinkRefusal::Range);
        }
        if *has > 0 {
            self.check_mirror(link, topic.id)?;
            let partitions = topic.partitions.clone();
            self.grow_topic(&AddPartitions {
                topic: topic.id,
                expected: *has,
                partitions,
                at: topic.at,
            })?;
        } else if self.link_mut(link).deleted.contains(&topic.name) {
            return Err(LinkRefusal::Changed);
        } else {
            self.create_topic(topic)?;
            let created = self.topic_mut(topic.id);
            created.linked = Some(Arc::new(mirror_of(link, topic.at, *source_drops_markers)));
            // No epoch of the source belongs to an earlier topic.
            created.first_epoch = Epoch(0);
        }
        for (index, (start, theirs)) in (has.cast_signed()..).zip(starts) {
            let id = TopicPartition { topic: topic.id, partition: PartitionIndex(index) };
            let chain = self.partition_mut(id).expect("it was just created");
            let epoch = chain.open.key.epoch.max(above(*theirs)?);
            chain.open.key = SegmentKey::original(*start, epoch);
            (chain.log_start, chain.led_since) = (*start, Some(epoch));
            chain.linked_mut().is_mirror = true;
        }
        Ok(())
    }

    fn step_topic(&mut self, link: &str, name: &str, step: TopicStep) -> Result<(), LinkRefusal> {
        if step == TopicStep::Retry && self.link_mut(link).deleted.remove(name) {
            return Ok(());
        }
        let not_linked = || LinkRefusal::NotLinked(name.to_owned());
        let topic = self.topic_named(name).cloned().ok_or_else(not_linked)?;
        let mut linked = match (topic.linked(), step) {
            (Some(known), _) if known.link == link => known.clone(),
            (None, TopicStep::Demote { at, source_drops_markers }) => {
                mirror_of(link, at, source_drops_markers)
            }
            _ => return Err(not_linked()),
        };
        let was = linked.stage;
        linked.was_demoted |= matches!(step, TopicStep::Demote { .. }) && !topic.has_mirror();
        match step {
            TopicStep::Promote { at } if was == Stage::Mirror => {
                (linked.stage, linked.is_reversed, linked.since) = (Stage::Promoted, false, at);
            }
            TopicStep::Failover => (linked.stage, linked.is_reversed) = (Stage::FailedOver, false),
            TopicStep::Reverse if was == Stage::Mirror || topic.has_mirror() => {
                return Err(LinkRefusal::NotPromoted(name.to_owned()));
            }
            TopicStep::Reverse => linked.is_reversed = true,
            TopicStep::Demote { at, .. } if was != Stage::Mirror => {
                (linked.stage, linked.since) = (Stage::Mirror, at);
            }
            TopicStep::Verified { at, is_equal } => linked.verified = Some((at, is_equal)),
            TopicStep::Promote { .. } | TopicStep::Demote { .. } | TopicStep::Retry => {}
        }
        for (index, _) in topic.partitions() {
            let chain = self.partition_mut(TopicPartition { topic: topic.id, partition: *index });
            let one = chain.expect("it is one of the topic").linked_mut();
            one.switch_at.take_if(|_| linked.stage != was);
            one.stop.take_if(|_| {
                matches!(step, TopicStep::Retry | TopicStep::Failover) || topic.linked.is_none()
            });
            one.is_stale &= !matches!(step, TopicStep::Verified { is_equal: true, .. });
        }
        self.topic_mut(topic.id).linked = Some(Arc::new(linked));
        Ok(())
    }

    pub(super) fn link_mut(&mut self, name: &str) -> &mut Link {
        Arc::make_mut(Arc::make_mut(&mut self.links).by_name.entry(name.to_owned()).or_default())
    }

    pub(super) fn topic_mut(&mut self, id: TopicId) -> &mut Topic {
        Arc::make_mut(self.topics.get_mut(&id).expect("the caller has found the topic"))
    }
}

fn mirror_of(link: &str, since: TimestampMs, source_drops_markers: bool) -> LinkedTopic {
    LinkedTopic {
        link: link.to_owned(),
        stage: Stage::Mirror,
        is_reversed: false,
        was_demoted: false,
        source_drops_markers,
        since,
        verified: None,
    }
}
