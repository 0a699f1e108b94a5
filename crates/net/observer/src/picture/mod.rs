//! Makes the documents of the admin API from the facts of a round. Pure: the time is an argument.

mod cluster;
mod groups;
mod lag;
mod samples;
#[cfg(test)]
mod tests;
mod timeline;
mod topics;

use std::{collections::BTreeMap, sync::Arc};

use walrus_admin_api::{
    finding::Finding,
    group::{GroupStatus, Missing},
    health::ClusterHealth,
    observed::Observed,
    snapshot::Snapshot,
    timeline::TimelineLine,
    topic::TopicStatus,
};
use walrus_diagnosis::{observed, why};
use walrus_kafka_client::survey::PartitionName;
use walrus_types::{NodeId, TimestampMs};

use self::{groups::Groups, samples::Samples, timeline::Lines};
use crate::facts::{Facts, Moment};

/// The cluster after one round.
#[derive(Debug)]
pub(crate) struct Picture {
    /// It lacks `observed`, which stands beside it. Its health is missing until the first round is
    /// complete.
    pub(crate) snapshot: Snapshot,
    pub(crate) observed: Observed,
    /// Ordered by name, as are the topics.
    pub(crate) groups: Vec<Arc<GroupStatus>>,
    /// The brokers that have not listed all their groups.
    pub(crate) missing: Vec<Missing>,
    pub(crate) unmeasured_groups: usize,
    pub(crate) topics: Vec<TopicStatus>,
    pub(crate) timeline: Vec<Arc<TimelineLine>>,
    /// The time from which the timeline is complete.
    pub(crate) remembers_since: TimestampMs,
}

impl Picture {
    pub(crate) const fn is_complete(&self) -> bool {
        self.snapshot.health.is_some()
    }

    pub(crate) fn health(&self) -> Option<&ClusterHealth> {
        self.snapshot.health.as_deref()
    }

    pub(crate) fn group(&self, name: &str) -> Option<&GroupStatus> {
        let at = self.groups.binary_search_by(|status| status.group.group.as_str().cmp(name));
        Some(&self.groups[at.ok()?])
    }

    pub(crate) fn topic(&self, name: &str) -> Option<&TopicStatus> {
        self.topics.get(self.topics.binary_search_by(|one| one.topic.as_str().cmp(name)).ok()?)
    }
}

/// What earlier rounds have shown.
#[derive(Debug)]
pub(crate) struct Memory {
    viewer: String,
    began: Option<Moment>,
    /// The number of pictures so far, which takes the place of a metadata version.
    version: u64,
    /// The high watermarks.
    ends: BTreeMap<PartitionName, Samples>,
    groups: Groups,
    lines: Lines,
    last: Option<Arc<Picture>>,
}

impl Memory {
    pub(crate) fn new(viewer: String) -> Self {
        Self {
            viewer,
            began: None,
            version: 0,
            ends: BTreeMap::new(),
            groups: Groups::new(),
            lines: Lines::default(),
            last: None,
        }
    }

    /// A picture from the metadata alone, for the first screen; `None` once there is a complete one.
    pub(crate) fn outline(&mut self, facts: &Facts, now: Moment, every_ms: u64) -> Option<Picture> {
        self.last.is_none().then(|| self.frame(facts, now, every_ms))
    }

    /// The picture after a complete round.
    pub(crate) fn picture(&mut self, facts: &Facts, now: Moment, every_ms: u64) -> Arc<Picture> {
        self.note_ends(facts, now);
        let mut picture = self.frame(facts, now, every_ms);
        picture.groups = self.groups.measure(facts, &self.ends, &self.viewer, now);
        picture.unmeasured_groups =
            facts.groups.keys().filter(|name| facts.commits.get(*name).is_none()).count();
        for (node, seen) in facts.lists.iter() {
            if let Err(unseen) = seen {
                picture.missing.push(Missing { node: NodeId(*node), why: unseen.why.to_string() });
            }
        }
        picture.topics = topics::statuses(facts, &self.ends, &picture.groups);
        picture.observed.gaps = cluster::gaps(facts);
        let troubles = troubles(facts, &picture, now);
        let health = observed::health(&picture.snapshot, &picture.observed, troubles, 0);
        picture.snapshot.health = Some(Arc::new(health));
        self.lines.add_changes(self.last.as_deref(), &picture, now.wall);
        picture.timeline = self.lines.all();
        picture.remembers_since = picture.remembers_since.max(self.lines.forgotten_until());
        Arc::clone(self.last.insert(Arc::new(picture)))
    }

    /// Notes that no broker has responded.
    pub(crate) fn note_silence(&mut self, why: &str, now: Moment) {
        self.lines.add_silence(why, now.wall);
    }

    fn frame(&mut self, facts: &Facts, now: Moment, every_ms: u64) -> Picture {
        let began = *self.began.get_or_insert(now);
        self.version += 1;
        let last = self.last.as_deref();
        let observed = Observed {
            viewer: self.viewer.clone(),
            every_ms,
            watched_ms: now.uptime.since(began.uptime),
            gaps: Vec::new(),
            brokers: cluster::brokers(facts, last.map(|last| &last.observed)),
            quorum: cluster::quorum(facts),
        };
        let mut snapshot = cluster::snapshot(facts, &observed, self.version, now.wall);
        if let Some(last) = last {
            snapshot = snapshot.sharing(&last.snapshot);
        }
        Picture {
            snapshot,
            observed,
            groups: Vec::new(),
            missing: Vec::new(),
            unmeasured_groups: 0,
            topics: Vec::new(),
            timeline: Vec::new(),
            remembers_since: began.wall,
        }
    }

    fn note_ends(&mut self, facts: &Facts, now: Moment) {
        self.ends.retain(|name, _| facts.logs.contains_key(name));
        for (name, seen) in &facts.logs {
            let Ok(log) = seen else { continue };
            match self.ends.get_mut(name) {
                Some(samples) => samples.add(now.uptime, log.end),
                None => self.ends.entry(name.clone()).or_default().add(now.uptime, log.end),
            }
        }
    }
}

/// The troubles of groups and transactions.
fn troubles(facts: &Facts, picture: &Picture, now: Moment) -> Vec<Finding> {
    let of_groups = picture.groups.iter().filter_map(|status| why::trouble_of_group(status));
    let holds = facts.transactions.iter().map(|(name, open)| lag::hold(name, open, now));
    of_groups.chain(holds.filter_map(|hold| observed::holding(&hold))).collect()
}
