//! The rules for links and their topics. `mirrors.rs` has those for single partitions.

use std::{collections::BTreeMap, sync::Arc};

use walrus_types::{
    Epoch, Offset, PartitionIndex, ProducerId, TimestampMs, TopicId, TopicPartition, planted,
};

use super::{configs::change, mirrors::epoch_above, topics::is_name};
use crate::{
    AddPartitions, ConfigResource, Demotions, Feature, LinkChange, LinkRefusal, Metadata,
    NewMirror, SegmentKey, SetConfigs, Topic, TopicStep,
    limits::{LINKS_MAX, OFFSETS},
    link::{Demotion, Link, LinkedPartition, LinkedTopic, PRODUCER_ID_MIN, SiteRole, Stage},
};

/// The size of the range of producer ids that a linked cluster chooses for itself.
const PRODUCER_RANGE_IDS: i64 = 1 << 32;
/// The number of such ranges from [`PRODUCER_ID_MIN`] on. JavaScript is exact only up to 2^53.
const PRODUCER_RANGES: u32 = 1 << 20;

impl Metadata {
    /// Makes the change completely, or not at all.
    pub(super) fn change_link(
        &mut self,
        name: &str,
        change: &LinkChange,
    ) -> Result<(), LinkRefusal> {
        // The steps may be rejected halfway, so they work on a clone.
        let mut changed = self.clone();
        changed.apply_link_change(name, change)?;
        if !change.is_routine() {
            changed.notice_end_of_copying(self);
        }
        changed.check_links(self);
        *self = changed;
        Ok(())
    }

    /// Whether the cluster has ever had a link.
    pub fn was_linked(&self) -> bool {
        self.next_producer >= PRODUCER_ID_MIN
    }

    /// Lets this cluster change its schemas if the last mirror of a link is gone since `before`.
    pub(super) fn notice_end_of_copying(&mut self, before: &Self) {
        if !self.features().allows(Feature::SecondSite) {
            // The source may have given out ids that were not copied. Copied records may name them,
            // and this cluster has no range of its own yet.
            if before.schema_link().is_some() && self.schema_link().is_none() {
                Arc::make_mut(&mut self.schemas).jump_ids();
            }
            return;
        }
        for (name, link) in &before.links.by_name {
            let has_ended = link.role != Some(SiteRole::Active)
                && before.has_mirrors(name)
                && !self.has_mirrors(name)
                && !self.topics_of_link(name).is_empty();
            if has_ended {
                self.link_mut(name).role = Some(SiteRole::Active);
            }
        }
    }

    /// Makes sure that a linked cluster has a range of schema ids for the next command.
    pub(super) fn claim_schema_ids(&mut self) {
        let needs_range = self.was_linked()
            && self.features().allows(Feature::SecondSite)
            && !self.schemas.has_own_ids();
        let Some(cluster) = self.cluster.filter(|_| needs_range) else { return };
        let cluster = cluster.to_string();
        let source = self.links.by_name.values().find_map(|link| link.cluster.as_deref());
        Arc::make_mut(&mut self.schemas).claim_ids(&cluster, source);
    }

    fn apply_link_change(&mut self, link: &str, change: &LinkChange) -> Result<(), LinkRefusal> {
        let may_create = matches!(change, LinkChange::Set { .. });
        if !may_create && self.link(link).is_none() {
            return Err(LinkRefusal::Unknown);
        }
        match change {
            LinkChange::Set { settings, random } => self.set_link(link, settings, *random),
            LinkChange::Delete => self.delete_link(link),
            LinkChange::Pin(cluster) => self.pin_source(link, cluster),
            LinkChange::Mirror(new) => self.add_mirror(link, new),
            LinkChange::Configs(topic, changes) => self.set_mirror_configs(link, *topic, changes),
            LinkChange::Topics(topics, step) => self.step_topics(link, topics, *step),
            LinkChange::Demote(demotions) => self.demote(link, demotions),
            LinkChange::Role { from, to } => self.set_role(link, *from, *to),
            LinkChange::Partition(id, epoch, step) => self.step_partition(link, *id, *epoch, step),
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
        // Settings have the same limits as configs.
        let entries = settings.iter().map(|(key, value)| (key, Some(value)));
        self.link_mut(name).settings = change(&BTreeMap::new(), entries)?;
        if self.links.with_registry().count() > 1 {
            return Err(LinkRefusal::SecondRegistry);
        }
        if self.links.by_name.len() > LINKS_MAX {
            return Err(LinkRefusal::TooMany(LINKS_MAX as u64));
        }
        if !self.was_linked() && !planted::is("producer-ids-not-moved") {
            self.move_producer_ids(random);
        }
        Ok(())
    }

    /// Copied batches keep the producer ids of their source, so ours move out of their way. The range
    /// is random, because the source may be a linked Walrus cluster too.
    fn move_producer_ids(&mut self, random: u32) {
        Arc::make_mut(&mut self.links).shared_ids = self.next_producer.0;
        let range = i64::from(random % PRODUCER_RANGES);
        self.next_producer = ProducerId(PRODUCER_ID_MIN.0 + range * PRODUCER_RANGE_IDS);
    }

    /// The promoted topics of the link become ordinary topics. Each partition keeps its cut.
    fn delete_link(&mut self, name: &str) -> Result<(), LinkRefusal> {
        let mut promoted = Vec::new();
        for (topic, _) in self.topics_of_link(name) {
            if topic.mirrored_by().is_some() || topic.has_mirror() {
                return Err(LinkRefusal::HasMirror(topic.name.to_string()));
            }
            promoted.push(topic.id);
        }
        for id in promoted {
            self.topic_mut(id).linked = None;
        }
        Arc::make_mut(&mut self.links).by_name.remove(name);
        Ok(())
    }

    /// Records the id of the source at the first contact, and rejects any other one afterwards.
    fn pin_source(&mut self, link: &str, cluster: &str) -> Result<(), LinkRefusal> {
        let pinned = self.link_mut(link).cluster.get_or_insert_with(|| cluster.to_owned());
        if pinned != cluster {
            return Err(LinkRefusal::OtherCluster(pinned.clone()));
        }
        Ok(())
    }

    fn set_mirror_configs(
        &mut self,
        link: &str,
        topic: TopicId,
        changes: &[(String, Option<String>)],
    ) -> Result<(), LinkRefusal> {
        self.require_mirrored_by(link, topic)?;
        let resource = ConfigResource::Topic(topic);
        self.set_configs(&SetConfigs { resource, changes: changes.to_vec() })?;
        Ok(())
    }

    /// The topic may have been promoted or deleted since the link has proposed its command.
    fn require_mirrored_by(&self, link: &str, topic: TopicId) -> Result<(), LinkRefusal> {
        let mirrored_by = self.topic(topic).and_then(|topic| topic.mirrored_by());
        if mirrored_by == Some(link) { Ok(()) } else { Err(LinkRefusal::Changed) }
    }

    /// Creates a mirror, or adds partitions to one.
    fn add_mirror(&mut self, link: &str, new: &NewMirror) -> Result<(), LinkRefusal> {
        let has_valid_starts = new.starts.len() == new.topic.partitions.len()
            && new.starts.iter().all(|(start, _)| OFFSETS.contains(start));
        if !has_valid_starts {
            return Err(LinkRefusal::Range);
        }
        if new.has == 0 {
            self.create_mirror_topic(link, new)?;
        } else {
            self.grow_mirror_topic(link, new)?;
        }
        for (index, (start, source_epoch)) in (new.has.cast_signed()..).zip(&new.starts) {
            let id = TopicPartition { topic: new.topic.id, partition: PartitionIndex(index) };
            self.begin_mirror(id, *start, *source_epoch)?;
        }
        Ok(())
    }

    fn create_mirror_topic(&mut self, link: &str, new: &NewMirror) -> Result<(), LinkRefusal> {
        if self.link_mut(link).deleted.contains(&new.topic.name) {
            return Err(LinkRefusal::Changed);
        }
        self.create_topic(&new.topic)?;
        let created = self.topic_mut(new.topic.id);
        created.linked = Some(Arc::new(mirror_of(link, new.topic.at, new.source_drops_markers)));
        // Clients bring the epochs of the source, and none of those belongs to an earlier topic here.
        created.first_epoch = Epoch(0);
        Ok(())
    }

    fn grow_mirror_topic(&mut self, link: &str, new: &NewMirror) -> Result<(), LinkRefusal> {
        self.require_mirrored_by(link, new.topic.id)?;
        self.grow_topic(&AddPartitions {
            topic: new.topic.id,
            expected: new.has,
            partitions: new.topic.partitions.clone(),
            at: new.topic.at,
        })?;
        Ok(())
    }

    /// Makes a new partition a mirror that begins at the offset `start`.
    fn begin_mirror(
        &mut self,
        id: TopicPartition,
        start: Offset,
        source_epoch: Epoch,
    ) -> Result<(), LinkRefusal> {
        let chain = self.partition_mut(id).expect("it was just created");
        let epoch = chain.open.key.epoch.max(epoch_above(source_epoch)?);
        chain.open.key = SegmentKey::original(start, epoch);
        chain.log_start = start;
        chain.led_since = Some(epoch);
        chain.linked_mut().is_mirror = true;
        Ok(())
    }

    fn set_role(
        &mut self,
        link: &str,
        from: Option<SiteRole>,
        to: SiteRole,
    ) -> Result<(), LinkRefusal> {
        let link = self.link_mut(link);
        if link.role != from {
            return Err(LinkRefusal::Changed);
        }
        link.role = Some(to);
        Ok(())
    }

    fn demote(&mut self, link: &str, demotions: &Demotions) -> Result<(), LinkRefusal> {
        let Demotions { ref topics, at, source_drops_markers, role } = *demotions;
        for (name, demotion) in topics {
            self.step_topic(link, name, TopicStep::Demote { at, source_drops_markers })?;
            let id = self.topic_named(name).expect("the step has found the topic").id;
            let linked = self.topic_mut(id).linked.as_mut().expect("the step has linked it");
            Arc::make_mut(linked).demotion = demotion.clone();
        }
        if role.is_some() {
            self.link_mut(link).role = role;
        }
        Ok(())
    }

    fn step_topics(
        &mut self,
        link: &str,
        names: &[String],
        step: TopicStep,
    ) -> Result<(), LinkRefusal> {
        for name in names {
            self.step_topic(link, name, step)?;
        }
        // This also reaches a link that has only a registry, and no topic.
        let takes_over = matches!(step, TopicStep::Promote { .. } | TopicStep::Failover);
        // A site that takes its demotion back may have mirrors from before it.
        let takes_back = self.link_mut(link).role == Some(SiteRole::HandingOver);
        let is_last = takes_back || !self.has_mirrors(link);
        if takes_over && is_last && self.features().allows(Feature::SecondSite) {
            self.link_mut(link).role = Some(SiteRole::Active);
        }
        Ok(())
    }

    fn step_topic(&mut self, link: &str, name: &str, step: TopicStep) -> Result<(), LinkRefusal> {
        // For a deleted topic, a retry means that the link may copy it again.
        if step == TopicStep::Retry && self.link_mut(link).deleted.remove(name) {
            return Ok(());
        }
        let not_linked = || LinkRefusal::NotLinked(name.to_owned());
        let topic = self.topic_named(name).cloned().ok_or_else(not_linked)?;
        let before = match (topic.linked(), step) {
            (Some(linked), _) if linked.link == link => linked.clone(),
            // Only a demotion takes a topic into a link.
            (None, TopicStep::Demote { at, source_drops_markers }) => {
                mirror_of(link, at, source_drops_markers)
            }
            _ => return Err(not_linked()),
        };
        let after = after_step(&topic, before.clone(), step)?;

        let resets = Resets {
            switch: after.stage != before.stage,
            stop: matches!(step, TopicStep::Retry | TopicStep::Failover) || topic.linked.is_none(),
            staleness: matches!(step, TopicStep::Verified { is_equal: true, .. }),
        };
        for (index, _) in topic.partitions() {
            let id = TopicPartition { topic: topic.id, partition: *index };
            resets.apply(self.partition_mut(id).expect("the topic has it").linked_mut());
        }
        self.topic_mut(topic.id).linked = Some(Arc::new(after));
        Ok(())
    }

    /// The link with this name, which is created if there is none.
    pub(super) fn link_mut(&mut self, name: &str) -> &mut Link {
        let links = Arc::make_mut(&mut self.links);
        Arc::make_mut(links.by_name.entry(name.to_owned()).or_default())
    }

    pub(super) fn topic_mut(&mut self, id: TopicId) -> &mut Topic {
        Arc::make_mut(self.topics.get_mut(&id).expect("the caller has found the topic"))
    }
}

/// The state of `topic` in its link after `step`. A repeated step does no harm.
fn after_step(
    topic: &Topic,
    mut linked: LinkedTopic,
    step: TopicStep,
) -> Result<LinkedTopic, LinkRefusal> {
    match step {
        TopicStep::Promote { at } => {
            if linked.stage == Stage::Mirror {
                linked.stage = Stage::Promoted;
                linked.is_reversed = false;
                linked.since = at;
            }
        }
        TopicStep::Failover => {
            linked.stage = Stage::FailedOver;
            linked.is_reversed = false;
        }
        TopicStep::Reverse => {
            // While the link copies a partition, the records that go back would be copied again.
            if linked.stage == Stage::Mirror || topic.has_mirror() {
                return Err(LinkRefusal::NotPromoted(topic.name.to_string()));
            }
            linked.is_reversed = true;
        }
        TopicStep::Demote { at, .. } => {
            if !topic.has_mirror() {
                linked.was_demoted = true;
            }
            if linked.stage != Stage::Mirror {
                linked.stage = Stage::Mirror;
                linked.since = at;
            }
        }
        TopicStep::Verified { at, is_equal } => linked.verified = Some((at, is_equal)),
        TopicStep::TrustMarkers => linked.source_drops_markers = false,
        TopicStep::HandOverConfigs => linked.demotion.owns_configs = false,
        TopicStep::Retry => {}
    }
    if linked.stage != Stage::Mirror {
        linked.demotion.owns_configs = false;
    }
    Ok(linked)
}

/// What a step of a topic resets in each of its partitions.
struct Resets {
    /// A leader has proposed its switch for one stage, and it does not hold for another.
    switch: bool,
    /// An operator has acted on the stop, or the stop is left over from an earlier link.
    stop: bool,
    /// A comparison with the source has shown that no tombstone was missed.
    staleness: bool,
}

impl Resets {
    fn apply(&self, partition: &mut LinkedPartition) {
        if self.switch {
            partition.switch_at = None;
        }
        if self.stop {
            partition.stop = None;
        }
        if self.staleness {
            partition.is_stale = false;
        }
    }
}

/// The state of a topic that has just become a mirror of `link`.
fn mirror_of(link: &str, since: TimestampMs, source_drops_markers: bool) -> LinkedTopic {
    LinkedTopic {
        link: link.to_owned(),
        stage: Stage::Mirror,
        is_reversed: false,
        was_demoted: false,
        source_drops_markers,
        since,
        verified: None,
        demotion: Demotion::default(),
    }
}
