//! The status of each group, from its members, its commits and the earlier rounds.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_admin_api::{
    group::{GroupMember, GroupStatus, GroupSummary, PartitionLag},
    observed::{Fact, Gap, NO_GENERATION},
};
use walrus_diagnosis::{observed, progress::Progress};
use walrus_kafka_client::survey::{Commit, GroupKind, Member, Membership, PartitionName};
use walrus_types::{NodeId, UptimeMs};

use super::{
    lag::{self, Commits},
    samples::Samples,
};
use crate::{
    facts::{Facts, Group, Moment, Seen},
    round::MARKERS_MAX,
};

/// Pairs of group and partition that are measured, at most. A pair takes about 1.5 KiB.
const POSITIONS_MAX: usize = 100_000;
/// Client ids of one group whose joins are counted, at most.
const JOINERS_MAX: usize = 32;

type Ends = BTreeMap<PartitionName, Samples>;

/// What earlier rounds have shown of all groups.
#[derive(Debug)]
pub(super) struct Groups {
    progress: Progress,
    histories: BTreeMap<String, History>,
}

#[derive(Debug)]
struct History {
    seen_since: UptimeMs,
    commits: BTreeMap<PartitionName, Commits>,
    member_ids: Option<BTreeSet<String>>,
    /// How often its members have changed. Kafka reports no generation of a classic group.
    changes: i32,
    /// The new members by client id, since the group was last calm.
    joins: BTreeMap<String, u32>,
    last: Option<Arc<GroupStatus>>,
}

/// What a group has in one partition.
#[derive(Debug, Default)]
struct Position<'a> {
    commit: Option<&'a Commit>,
    member: Option<&'a Member>,
}

impl Groups {
    pub(super) fn new() -> Self {
        Self { progress: Progress::new(POSITIONS_MAX), histories: BTreeMap::new() }
    }

    /// All groups, ordered by name.
    pub(super) fn measure(
        &mut self,
        facts: &Facts,
        ends: &Ends,
        viewer: &str,
        now: Moment,
    ) -> Vec<Arc<GroupStatus>> {
        self.histories.retain(|name, _| facts.groups.contains_key(name));
        self.progress.forget(now.uptime);
        let mut room = POSITIONS_MAX;
        let mut statuses = Vec::with_capacity(facts.groups.len());
        for (name, group) in &facts.groups {
            let history = self.histories.entry(name.clone()).or_insert_with(|| History::new(now));
            let is_stale = matches!(facts.commits.get(name), Some(Ok(_)))
                && facts.commits.asked_at(name) != Some(facts.round);
            // Old commits beside new ends would make the lag too large, so the group stays as it was.
            if is_stale && let Some(last) = &history.last {
                room = room.saturating_sub(last.items.len());
                statuses.push(Arc::clone(last));
                continue;
            }
            let mut status = history.status(facts, group, ends, &mut room, now);
            let epoch = std::mem::replace(&mut status.generation, history.changes);
            self.progress.observe(&mut status, now.uptime);
            status.generation = epoch;
            history.add_evidence(&mut status, facts, now);
            status.group = totals(&status);
            status.group.cause = Some(observed::group(&status, viewer, now.wall).cause);
            statuses.push(Arc::clone(history.last.insert(Arc::new(status))));
        }
        statuses
    }
}

impl History {
    const fn new(now: Moment) -> Self {
        Self {
            seen_since: now.uptime,
            commits: BTreeMap::new(),
            member_ids: None,
            changes: 0,
            joins: BTreeMap::new(),
            last: None,
        }
    }

    /// The status without what follows from comparing it with earlier ones. Its partitions are
    /// taken from `room`.
    fn status(
        &mut self,
        facts: &Facts,
        group: &Group,
        ends: &Ends,
        room: &mut usize,
        now: Moment,
    ) -> GroupStatus {
        let name = &group.listed.name;
        let mut gaps = Vec::new();
        let membership = known(facts.members.get(name), Fact::Members, &mut gaps);
        let commits = known(facts.commits.get(name), Fact::Commits, &mut gaps);
        let members = membership.map_or(&[][..], |membership| &membership.members);
        let is_shared = GroupKind::of(&group.listed) == GroupKind::Share;
        let mut positions = commits.map(|commits| positions(commits, members)).unwrap_or_default();
        if positions.len() > *room {
            let why = format!("only {POSITIONS_MAX} partitions of groups are watched");
            gaps.push(Gap { fact: Fact::Commits, why });
            positions.clear();
        }
        *room -= positions.len();
        if commits.is_some() {
            self.commits.retain(|partition, _| positions.contains_key(partition));
        }
        let mut items = Vec::with_capacity(positions.len());
        for (partition, Position { commit, member }) in positions {
            let mut lag = lag::measure(facts, partition, commit, ends.get(partition), now);
            lag.is_shared = is_shared;
            // Many members of a share group read the same partition.
            if !is_shared {
                lag.member = member.map(|member| member.id.clone());
            }
            let entry = self.commits.entry(partition.clone());
            let seen = entry.or_insert_with(|| Commits::new(lag.committed, now));
            seen.observe(&mut lag, ends.get(partition), now);
            items.push(lag);
        }
        if let Some(membership) = membership {
            self.note_members(&membership.members);
        }
        GroupStatus {
            group: summary(group, membership, gaps),
            protocol: membership.map(|known| known.protocol.clone()).unwrap_or_default(),
            generation: membership.and_then(|known| known.epoch).unwrap_or(NO_GENERATION),
            member_list: members.iter().map(member).collect(),
            items,
            rebalances: None,
            rebalancing_ms: None,
            not_ready: None,
            watched_ms: Some(now.uptime.since(self.seen_since)),
        }
    }

    fn note_members(&mut self, members: &[Member]) {
        let ids: BTreeSet<String> = members.iter().map(|member| member.id.clone()).collect();
        if let Some(before) = self.member_ids.as_ref().filter(|before| **before != ids) {
            self.changes = self.changes.wrapping_add(1);
            for new in members.iter().filter(|member| !before.contains(&member.id)) {
                if self.joins.len() < JOINERS_MAX || self.joins.contains_key(&new.client_id) {
                    *self.joins.entry(new.client_id.clone()).or_default() += 1;
                }
            }
        }
        self.member_ids = Some(ids);
    }

    /// Adds what explains a group that stands still, falls behind or rebalances.
    fn add_evidence(&mut self, status: &mut GroupStatus, facts: &Facts, now: Moment) {
        match &mut status.rebalances {
            Some(rebalances) => {
                let most = self.joins.iter().max_by_key(|(_, joins)| **joins);
                rebalances.joiner = most.filter(|(_, joins)| **joins > 1).map(|(id, _)| id.clone());
            }
            None => self.joins.clear(),
        }
        let name = |lag: &PartitionLag| PartitionName::new(&lag.topic, lag.partition.0);
        let mut keeps_up_since = BTreeMap::<String, Option<UptimeMs>>::new();
        for lag in &status.items {
            if let Some((member, commits)) = lag.member.as_ref().zip(self.commits.get(&name(lag))) {
                let since = keeps_up_since.entry(member.clone()).or_default();
                *since = commits.keeps_up_since().max(*since);
            }
        }
        let is_empty = status.group.members == 0 && status.group.gaps.is_empty();
        for lag in &mut status.items {
            if lag.risk.is_none() {
                lag.risk =
                    lag::retention_risk(facts, lag, is_empty && lag.committed_at_ms.is_none());
            }
            let Some(stuck_ms) = lag.stuck_ms else { continue };
            let partition = name(lag);
            let open = facts.transactions.get(&partition);
            if let Some(open) = open.filter(|open| Some(open.first_offset) == lag.next()) {
                lag.held_by = Some(lag::hold(&partition, open, now));
            }
            let since = lag.member.as_ref().and_then(|id| *keeps_up_since.get(id)?);
            let is_during_wait = since.is_some_and(|since| now.uptime.since(since) <= stuck_ms);
            // A smaller lag may be a marker, or a consumer that commits one offset too few.
            lag.others_advance = is_during_wait && lag.lag_records > Some(MARKERS_MAX);
        }
    }
}

/// The fact, or else `None` and its reason in `gaps`.
fn known<'a, T>(seen: Option<&'a Seen<T>>, fact: Fact, gaps: &mut Vec<Gap>) -> Option<&'a T> {
    let why = match seen {
        Some(Ok(value)) => return Some(value),
        Some(Err(unseen)) => &*unseen.why,
        None => "not asked for yet, because this broker answers for one group at a time",
    };
    gaps.push(Gap { fact, why: why.to_owned() });
    None
}

fn positions<'a>(
    commits: &'a [Commit],
    members: &'a [Member],
) -> BTreeMap<&'a PartitionName, Position<'a>> {
    let mut positions = BTreeMap::<&PartitionName, Position<'_>>::new();
    for commit in commits {
        positions.entry(&commit.partition).or_default().commit = Some(commit);
    }
    for member in members {
        for partition in &member.partitions {
            positions.entry(partition).or_default().member = Some(member);
        }
    }
    positions
}

/// The summary without its totals and its cause.
fn summary(group: &Group, membership: Option<&Membership>, gaps: Vec<Gap>) -> GroupSummary {
    GroupSummary {
        group: group.listed.name.clone(),
        state: membership.map_or(&group.listed.state, |known| &known.state).clone(),
        protocol_type: group.listed.protocol_type.clone(),
        members: membership.map_or(0, |known| known.members.len() as u64),
        coordinator: NodeId(group.coordinator),
        partitions: 0,
        unknown: 0,
        lag_records: 0,
        lag_bytes: None,
        lag_ms: 0,
        lag_ms_is_minimum: false,
        lost_records: 0,
        risk: None,
        cause: None,
        gaps,
    }
}

fn totals(status: &GroupStatus) -> GroupSummary {
    let may_be_older = |lag: &PartitionLag| lag.lag_ms_is_minimum || lag.lag_ms.is_none();
    let lacks_commits = status.group.gap(Fact::Commits).is_some();
    GroupSummary {
        lag_bytes: None,
        lag_ms_is_minimum: lacks_commits || status.items.iter().any(may_be_older),
        ..status.group.clone().sum(&status.items)
    }
}

fn member(member: &Member) -> GroupMember {
    GroupMember {
        member: member.id.clone(),
        instance: member.instance.clone(),
        client_id: member.client_id.clone(),
        client_host: member.host.clone(),
        partitions: member.partitions.len() as u64,
        throttled_by: None,
    }
}
