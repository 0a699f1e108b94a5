//! What edits do to the records of topics, and who uses these. Pure.
//!
//! Deletions by retention come from the function with which the leaders decide them.

use std::{collections::BTreeMap, sync::Arc};

use walrus_admin_api::{
    edit::{Edit, EditPlan, RecordLoss},
    finding::count,
    plan::Danger,
    topic::{PartitionStatus, TopicStatus, listed},
};
use walrus_broker::{
    INTERNAL_TOPICS,
    controller::monitor::{keep, sealed_of},
    topic_config,
};
use walrus_config::topic::TopicConfig;
use walrus_controller::retention::{self, Segment};
use walrus_metadata::{Chain, Metadata, ReplicaId, Topic};
use walrus_types::{Offset, PartitionIndex, TimestampMs, size::Size, time::believed};

use super::{
    keys::Sample,
    producers,
    survey::{Positions, Survey},
};
use crate::views::snapshot::keeps_of;

/// A topic whose records or clients are affected.
#[derive(Debug)]
pub(super) struct Touched {
    pub topic: Arc<Topic>,
    /// The topic after the edits; `None` if it is deleted.
    after: Option<Arc<Topic>>,
    old: TopicConfig,
    new: TopicConfig,
    /// The new number of partitions.
    partitions: Option<u64>,
    /// The offsets of DeleteRecords.
    starts: BTreeMap<PartitionIndex, Offset>,
}

/// The topics whose records or clients the edits affect, in the order of their names.
pub(super) fn touched(
    [before, after]: [&Metadata; 2],
    defaults: [&TopicConfig; 2],
    edits: &[Edit],
) -> Vec<Touched> {
    let mut partitions = BTreeMap::new();
    let mut starts = BTreeMap::new();
    for edit in edits {
        if let Edit::Partitions { topic, to } = edit {
            partitions.insert(topic.as_str(), u64::from(to.unsigned_abs()));
        } else if let Edit::DeleteRecords { topic, before } = edit {
            starts.insert(
                topic.as_str(),
                before.iter().map(|start| (start.partition, start.offset)).collect(),
            );
        }
    }
    let all = before.topics().map(|topic| {
        let edited = after.topic(topic.id);
        Touched {
            topic: Arc::clone(topic),
            after: edited.cloned(),
            old: topic_config::of(topic, defaults[0]),
            new: topic_config::of(edited.unwrap_or(topic), defaults[1]),
            partitions: partitions.remove(&*topic.name),
            starts: starts.remove(&*topic.name).unwrap_or_default(),
        }
    });
    all.filter(Touched::is_affected).collect()
}

impl Touched {
    fn is_affected(&self) -> bool {
        self.deletes()
            || self.begins_compaction()
            || self.partitions.is_some()
            || self.reassigned().is_some()
            || self.stops_producers()
            || producers::is_stricter(&self.old, &self.new)
    }

    pub(super) const fn begins_compaction(&self) -> bool {
        self.new.cleanup.compact && !self.old.cleanup.compact
    }

    /// Whether a limit of the retention is lowered.
    fn keeps_less(&self) -> bool {
        // The cast turns -1, which means no limit, into the greatest number.
        let limits = |config: &TopicConfig| {
            [config.retention_ms, config.retention_bytes, config.retention_generations]
                .map(i64::cast_unsigned)
        };
        !INTERNAL_TOPICS.contains(&&*self.topic.name)
            && limits(&self.new).iter().zip(&limits(&self.old)).any(|(new, old)| new < old)
    }

    fn deletes(&self) -> bool {
        self.after.is_none() || self.keeps_less() || !self.starts.is_empty()
    }

    /// The topic after the edits, if its replication factor changes.
    fn reassigned(&self) -> Option<&Topic> {
        self.after.as_deref().filter(|after| after.replicas_target != self.topic.replicas_target)
    }

    /// Whether `min.insync.replicas` is raised above the number of replicas.
    fn stops_producers(&self) -> bool {
        let replicas = match self.reassigned() {
            Some(after) => usize::from(after.replicas_target),
            None => {
                let partitions = self.topic.partitions().iter();
                partitions.map(|(_, chain)| chain.open().replicas.len()).min().unwrap_or(0)
            }
        };
        let least = self.new.min_insync_replicas;
        least > self.old.min_insync_replicas
            && usize::try_from(least).is_ok_and(|least| least > replicas)
    }

    /// Adds the effects on this topic to the plan.
    pub(super) fn judge(&self, survey: &Survey, now: TimestampMs, plan: &mut EditPlan) {
        let name = &*self.topic.name;
        let none = Positions::new();
        let status = survey.topics.get(name).expect("the survey has each touched topic");
        let groups = survey.positions.get(name).unwrap_or(&none);
        let unknown = self
            .topic
            .partitions()
            .iter()
            .filter(|(index, _)| status.partition(**index).is_none())
            .count();
        if unknown > 0 {
            plan.unknown.push(format!(
                "{name}: the newest records of {} are not counted",
                count(unknown, "partition")
            ));
        }
        let mut effects = Vec::new();
        let mut is_severe = self.after.is_none();
        if self.deletes() {
            let (loss, unread_bytes) = self.loss(status, groups, now);
            effects.push(loss_text(&loss, &unread_bytes, unknown > 0));
            is_severe |= loss.records > 0 || unknown > 0;
            if is_severe {
                plan.losses.insert(name.to_owned(), loss);
            }
        }
        if self.keeps_less() && self.after.is_some() {
            let keeps = TopicStatus { keeps: keeps_of(&keep(&self.new)), ..TopicStatus::default() };
            effects.push(format!(
                "from then on, retention deletes what exceeds {}",
                keeps.retention()
            ));
        }
        if self.begins_compaction() {
            effects.push(
                "compaction deletes all but the newest record of each key, and new \
                 records without a key are rejected"
                    .into(),
            );
            if status.records > 0 {
                effects.push(keys_text(survey.samples.get(&self.topic.id), status.records));
            }
            is_severe |= status.records > 0 || unknown > 0;
        }
        if let Some(to) = self.partitions {
            effects.push(format!("new records of about {} % of the keys go to another partition than their old ones; this cannot be undone", moved_percent(status.partitions, to)));
        }
        if let Some(after) = self.reassigned() {
            effects.push(copies_text(after, status));
        }
        if self.stops_producers() {
            effects.push(
                "it has fewer replicas than min.insync.replicas: producers with \
                 acks=all are rejected"
                    .into(),
            );
        }
        effects.extend(producers::rejected(&self.old, &self.new, status));
        effects.extend(users_text(status, groups));
        plan.effects.extend(effects.iter().map(|effect| format!("{name}: {effect}")));
        if is_severe {
            plan.danger = Danger::Severe;
            plan.losses.entry(name.to_owned()).or_default();
        }
    }

    /// What is deleted at once, and the bytes of it that each group has not read.
    fn loss(
        &self,
        status: &TopicStatus,
        groups: &Positions,
        now: TimestampMs,
    ) -> (RecordLoss, BTreeMap<String, u64>) {
        let mut loss = RecordLoss::default();
        let mut unread_bytes = BTreeMap::new();
        for (index, chain) in self.topic.partitions() {
            let mut segments = sealed_of(chain);
            let from = chain.log_start();
            let open = open_of(chain, status.partition(*index));
            let mut to = self.starts.get(index).copied().unwrap_or(from);
            if self.keeps_less() {
                let decision =
                    retention::judge(&segments, Some(&open), from, &keep(&self.new), now);
                let new_start =
                    if decision.roll_first.is_some() { open.end } else { decision.log_start };
                to = to.max(new_start);
            }
            if self.after.is_none() {
                to = open.end;
            }
            let to = to.min(open.end).max(from);
            segments.push(open);
            loss.records += to.since(from);
            loss.bytes += bytes_between(&segments, from, to);
            for (group, offsets) in groups {
                // Without a committed offset, it has read nothing there.
                let next = offsets.get(index).map_or(from, |next| from.max(*next));
                if next < to {
                    *loss.unread.entry(group.clone()).or_default() += to.since(next);
                    *unread_bytes.entry(group.clone()).or_default() +=
                        bytes_between(&segments, next, to);
                }
            }
        }
        (loss, unread_bytes)
    }
}

/// The open segment; empty if its leader has not reported it.
fn open_of(chain: &Chain, status: Option<&PartitionStatus>) -> Segment {
    let key = chain.open().key;
    let opened_at = chain.open().opened_at;
    let sealed: u64 = chain.sealed().iter().map(|(_, segment)| segment.bytes).sum();
    Segment {
        epoch: key.epoch,
        base: key.base,
        end: status.map_or(key.base, |status| status.end.max(key.base)),
        bytes: status.map_or(0, |status| status.bytes.saturating_sub(sealed)),
        max_timestamp: status
            .and_then(|status| status.last_write_ms)
            .map_or(opened_at, |written_at| believed(written_at, opened_at)),
        written_at: None,
    }
}

/// The bytes of a range of offsets. A part of a segment counts by its share of the offsets.
fn bytes_between(segments: &[Segment], from: Offset, to: Offset) -> u64 {
    let mut bytes: u128 = 0;
    for segment in segments {
        let start = segment.base.max(from);
        let end = segment.end.min(to);
        if start < end {
            let all_offsets = u128::from(segment.end.since(segment.base));
            bytes += u128::from(segment.bytes) * u128::from(end.since(start)) / all_offsets;
        }
    }
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

/// Says what is deleted at once, and which groups have not read it.
fn loss_text(loss: &RecordLoss, unread_bytes: &BTreeMap<String, u64>, may_be_more: bool) -> String {
    if loss.records == 0 && !may_be_more {
        return "deletes no records now".into();
    }
    let size = |records, bytes| format!("{} ({})", count(records, "record"), Size(bytes));
    let mut text = format!(
        "deletes {}{}",
        if may_be_more { "at least " } else { "" },
        size(loss.records, loss.bytes)
    );
    if !loss.unread.is_empty() {
        let each = loss.unread.iter().map(|(group, records)| {
            format!("{} of it unread by {group}", size(*records, unread_bytes[group]))
        });
        text += &format!(", {}", listed(each, ""));
    }
    text
}

/// Says how many records compaction would delete because they have no key.
fn keys_text(sample: Option<&Sample>, records: u64) -> String {
    match sample.filter(|sample| sample.records > 0) {
        None => "records without a key would be deleted; none were read to count them".into(),
        Some(sample) if sample.records >= records => format!(
            "{} of its {} have no key and would be deleted (all were read)",
            sample.without_key,
            count(sample.records, "record")
        ),
        Some(sample) => format!(
            "in a sample of the oldest {} of its {records} records, {} have no key and would be deleted",
            sample.records, sample.without_key
        ),
    }
}

/// The share of hashes whose remainder differs for the two numbers of partitions.
fn moved_percent(old: u64, new: u64) -> u64 {
    let divisor = (1..=old)
        .rev()
        .find(|divisor| old.is_multiple_of(*divisor) && new.is_multiple_of(*divisor))
        .unwrap_or(1);
    100 * (new - divisor) / new
}

/// Says how many bytes a new replication factor copies and frees.
fn copies_text(topic: &Topic, status: &TopicStatus) -> String {
    let mut copied = 0;
    let mut freed = 0;
    for (index, chain) in topic.partitions() {
        let Some(assignment) = chain.assignment() else { continue };
        let mut add = |replicas: &[ReplicaId], bytes: u64| {
            let stay =
                replicas.iter().filter(|replica| assignment.to.contains(&replica.node)).count();
            copied += bytes * (assignment.to.len() - stay) as u64;
            freed += bytes * (replicas.len() - stay) as u64;
        };
        add(&chain.open().replicas, open_of(chain, status.partition(*index)).bytes);
        for (_, sealed) in chain.sealed().iter().filter(|(_, sealed)| !sealed.replicas.is_empty()) {
            add(&sealed.replicas, sealed.bytes);
        }
    }
    let alone =
        if topic.replicas_target == 1 { "; then the loss of one disk loses records" } else { "" };
    format!(
        "copies {} between nodes and frees {}, in the background (walrusctl segment chain \
         {}/PARTITION shows how far it is){alone}",
        Size(copied),
        Size(freed),
        topic.name
    )
}

/// Names the producers, consumers and groups of a topic, if it has any.
fn users_text(status: &TopicStatus, groups: &Positions) -> Option<String> {
    let kinds: [(&str, Vec<&String>); 3] = [
        ("producer", status.writers.iter().collect()),
        ("consumer", status.readers.iter().collect()),
        ("group", groups.keys().collect()),
    ];
    let kinds = kinds.into_iter().filter(|(_, names)| !names.is_empty());
    let all: Vec<String> = kinds
        .map(|(noun, names)| {
            format!("{} ({})", count(names.len(), noun), listed(names.into_iter().cloned(), ""))
        })
        .collect();
    (!all.is_empty()).then(|| format!("in use by {}", all.join(", ")))
}
