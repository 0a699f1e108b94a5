//! The lag of the groups that this node coordinates: for lists, for single groups and for metrics.

use std::sync::Arc;

use futures::future::join_all;
use walrus_admin_api::{
    group::{self, Deletion, GroupList, GroupMember, GroupStatus, PartitionLag, ReadState, Risk},
    transaction::Hold,
};
use walrus_controller::consumer_lag::{self, ConsumerLag, DeletionTime, Rate, State};
use walrus_diagnosis::why;
use walrus_frontend::{api::share, groups::Shard};
use walrus_groups::{Coordinator, Described, DescribedMember};
use walrus_types::{NodeId, Offset, PartitionIndex, hash::hash_64};

use super::{
    choice::{self, Choice, Chosen},
    fetches::Fetches,
    measure::{self, Committed, GroupOffsets, MeasuredLag, Position, Positions},
    memory::Statuses,
};
use crate::{
    events,
    obstacles::{self, Obstacles},
    operator::Operator,
    unavailable::Unavailable,
};

/// Partitions that are measured at once, at most. Further partitions of a group count as unknown.
const PLACES_MAX: usize = 20_000;

/// Measures all groups, and fails if they are too many for that.
pub(crate) async fn all(operator: &Arc<Operator>) -> Result<Statuses, Unavailable> {
    let count = choice::count(&shards(operator).await?);
    let count_max = choice::groups_max(operator);
    if count > count_max {
        let me = operator.broker.identity.node;
        let why = format!("{me} coordinates {count} groups, and measures only {count_max} at once");
        return Err(Unavailable::because(why));
    }
    some(operator, Choice::Most).await
}

pub(super) async fn some(
    operator: &Arc<Operator>,
    choice: Choice<'_>,
) -> Result<Statuses, Unavailable> {
    let groups = groups_of(operator, &shards(operator).await?, choice).await;
    Ok(measured(operator, &groups).await)
}

async fn shards(operator: &Operator) -> Result<Vec<Arc<Shard>>, Unavailable> {
    operator.frontend.groups.all(&operator.broker).await.map_err(Unavailable::because)
}

/// The lag of these groups, with its cause.
pub(super) async fn measured(operator: &Arc<Operator>, groups: &[GroupOffsets]) -> Statuses {
    let seen = measure::measure(operator, groups).await;
    let me = operator.broker.identity.node;
    let mut statuses: Statuses =
        groups.iter().zip(&seen).map(|(group, seen)| status(me, group, seen)).collect();
    let each: Vec<_> = groups
        .iter()
        .zip(&mut statuses)
        .map(|(group, status)| add_queues(operator, group, status))
        .collect();
    join_all(each).await;
    statuses.sort_by(|status, other| status.group.group.cmp(&other.group.group));
    let uptime = operator.broker.clock.uptime();
    let now = operator.broker.clock.now();
    for status in &mut statuses {
        operator.lags.progress.lock().observe(status, uptime);
    }
    let waits = |status: &GroupStatus| {
        (status.group.members > 0 && status.items.iter().any(|lag| lag.stuck_ms.is_some()))
            || why::is_too_slow(status, now)
    };
    let obstacles = if statuses.iter().any(waits) {
        obstacles::all(operator).await
    } else {
        Obstacles::default()
    };
    let fetches = Fetches::gather(operator, &statuses).await;
    for status in &mut statuses {
        find_obstacles(operator, status, &obstacles, &fetches);
        let cause = why::group(status, now).cause;
        status.group.cause = Some(events::causes::of_loss(operator, status, cause));
    }
    statuses
}

async fn add_queues(operator: &Operator, group: &GroupOffsets, status: &mut GroupStatus) {
    if group.queues.is_empty() {
        return;
    }
    for (id, found) in
        Box::pin(share::statuses(&operator.frontend, &group.name, &group.queues)).await
    {
        let key = (&group.queues[&id].topic, id.partition);
        let Ok(at) = status.items.binary_search_by_key(&key, |lag| (&lag.topic, lag.partition))
        else {
            continue;
        };
        let lag = &mut status.items[at];
        lag.member = None;
        match found {
            Ok(queue) => {
                (lag.lag_records, lag.queue) =
                    (lag.lag_records.min(Some(queue.lag)), Some(Box::new(queue)));
            }
            Err(why) => {
                status.group.unknown += u64::from(lag.unknown.is_empty());
                lag.unknown.push(format!("queue: {}", why.message));
            }
        }
    }
    status.group.lag_records = status.items.iter().filter_map(|lag| lag.lag_records).sum();
}

fn find_obstacles(
    operator: &Operator,
    status: &mut GroupStatus,
    obstacles: &Obstacles,
    fetches: &Fetches,
) {
    let metadata = operator.broker.metadata();
    for lag in status.items.iter_mut().filter(|lag| lag.stuck_ms.is_some()) {
        let member = status.member_list.iter().find(|one| lag.member.as_ref() == Some(&one.member));
        let own = member.and_then(|member| fetches.of(&metadata, lag, member));
        if let Some((own, end)) = own.as_ref().zip(lag.end) {
            lag.fetches_advance = Some(own.iter().any(|fetch| fetch.advances(end)));
        }
        // A consumer that commits rarely waits for a transaction beyond its committed offset.
        let positions: Vec<Offset> =
            own.iter().flatten().map(|fetch| fetch.next()).chain(lag.next()).collect();
        let holds = |hold: &&Hold| {
            (&hold.topic, hold.partition) == (&lag.topic, lag.partition)
                && positions.contains(&hold.first_offset)
        };
        lag.held_by = obstacles.holds.iter().find(holds).cloned();
    }
    for member in &mut status.member_list {
        member.throttled_by = obstacles.throttled.get(&member.client_id).cloned();
    }
    if let Some(rebalances) = &mut status.rebalances {
        rebalances.joiner = operator.windows.lock().joiner(hash_64(status.group.group.as_bytes()));
    }
}

/// The chosen groups of these partitions of the offsets topic, with [`PLACES_MAX`] partitions in total.
pub(super) async fn groups_of(
    operator: &Operator,
    shards: &[Arc<Shard>],
    choice: Choice<'_>,
) -> Vec<GroupOffsets> {
    let mut chosen = Chosen::new(choice, choice::groups_max(operator));
    for (at, shard) in shards.iter().enumerate() {
        let listed = shard.ask_now(|coordinator, _, _| coordinator.list().collect::<Vec<_>>());
        // A shard that moved to another node is reported by that node.
        for group in listed.await.unwrap_or_default() {
            chosen.offer(at, group);
        }
    }
    let mut groups = Vec::new();
    let mut room = PLACES_MAX;
    for (at, shard) in shards.iter().enumerate() {
        let names: Vec<&str> = chosen.names_in(at).collect();
        if names.is_empty() {
            continue;
        }
        let some = shard.ask_now(|coordinator, _, _| {
            let each = names.iter().filter_map(|name| group_of(coordinator, name, &mut room));
            each.collect::<Vec<_>>()
        });
        groups.extend(some.await.unwrap_or_default());
    }
    groups
}

fn group_of(coordinator: &Coordinator, name: &str, room: &mut usize) -> Option<GroupOffsets> {
    let described = coordinator.describe(name)?;
    let offsets = coordinator.offsets(name).map(|(topic, partition, kept)| {
        let committed = Committed { offset: Offset(kept.offset), at: kept.committed_at };
        (topic, partition, committed)
    });
    let all = || coordinator.queues(name).into_iter().flatten();
    let queues = all().take(*room).map(|(id, queue)| (*id, queue.clone())).collect();
    let starts = all().filter_map(|(id, queue)| {
        let offset = coordinator.committed_start(name, *id)?;
        Some((&*queue.topic, id.partition.0, Committed { offset, at: queue.stored.saved.at }))
    });
    let (places, left_out) = places_of(offsets.chain(starts), &described.members, room);
    Some(GroupOffsets {
        name: name.into(),
        described,
        places,
        left_out,
        queues,
        not_ready: coordinator.obstacle(name),
    })
}

/// The partitions of a group, up to the limit, and the number of further ones. A further partition
/// that is both committed and assigned counts twice.
fn places_of<'a>(
    offsets: impl Iterator<Item = (&'a str, i32, Committed)>,
    members: &[DescribedMember],
    room: &mut usize,
) -> (Positions, u64) {
    let mut places = Positions::new();
    let mut left_out = 0;
    let mut add = |topic: &str, partition: i32, change: &dyn Fn(&mut Position)| {
        let key = (topic.to_owned(), partition);
        if let Some(known) = places.get_mut(&key) {
            change(known);
        } else if *room > 0 {
            *room -= 1;
            change(places.entry(key).or_default());
        } else {
            left_out += 1;
        }
    };
    for (topic, partition, committed) in offsets {
        add(topic, partition, &|place| place.committed = Some(committed));
    }
    for member in members {
        for (topic, partition) in member.partitions() {
            add(&topic, partition, &|place| place.member = Some(member.member.clone()));
        }
    }
    (places, left_out)
}

/// A page of the groups that this node coordinates.
pub(super) async fn list_here(
    operator: &Arc<Operator>,
    after: Option<&str>,
    limit: usize,
) -> Result<GroupList, Unavailable> {
    let statuses = if choice::count(&shards(operator).await?) <= choice::groups_max(operator) {
        super::statuses(operator).await?
    } else {
        let _one_measurement_at_a_time = operator.lags.last.lock().await;
        Arc::new(some(operator, Choice::Page { after, count: limit.saturating_add(1) }).await?)
    };
    let behind =
        statuses.iter().filter(|status| after.is_none_or(|after| *status.group.group > *after));
    let mut items: Vec<group::GroupSummary> =
        behind.take(limit.saturating_add(1)).map(|status| status.group.clone()).collect();
    let more = items.len() > limit;
    items.truncate(limit);
    let next = if more { items.last().map(|last| last.group.clone()) } else { None };
    Ok(GroupList { items, next, missing: Vec::new() })
}

/// A group that this node coordinates, measured now; `None` if it does not exist.
pub(super) async fn group_here(
    operator: &Arc<Operator>,
    name: &str,
) -> Result<Option<GroupStatus>, Unavailable> {
    let shard = operator
        .frontend
        .groups
        .shard(&operator.broker, name)
        .await
        .map_err(Unavailable::because)?;
    let mut room = PLACES_MAX;
    let group = shard.ask_now(|coordinator, _, _| group_of(coordinator, name, &mut room)).await;
    let Some(group) = group.map_err(Unavailable::because)? else { return Ok(None) };
    Ok(measured(operator, &[group]).await.pop())
}

fn status(me: NodeId, group: &GroupOffsets, seen: &[MeasuredLag]) -> GroupStatus {
    let Described { state, protocol_type, protocol, generation, members, .. } = &group.described;
    let count = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    let items: Vec<PartitionLag> =
        group.places.iter().zip(seen).map(|(place, seen)| partition(place, seen)).collect();
    let member = |member: &DescribedMember| GroupMember {
        member: member.member.clone(),
        instance: member.instance.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        partitions: count(member.partitions().len()),
        throttled_by: None,
    };
    let whole = group::GroupSummary {
        group: group.name.to_string(),
        state: state.name().to_owned(),
        protocol_type: protocol_type.clone(),
        members: count(members.len()),
        coordinator: me,
        partitions: 0,
        unknown: 0,
        lag_records: 0,
        lag_bytes: None,
        lag_ms: 0,
        lag_ms_is_minimum: false,
        lost_records: 0,
        risk: None,
        cause: None,
        gaps: Vec::new(),
    };
    let mut whole = whole.sum(&items);
    whole.partitions += group.left_out;
    whole.unknown += group.left_out;
    GroupStatus {
        group: whole,
        protocol: protocol.clone(),
        generation: *generation,
        member_list: members.iter().map(member).collect(),
        items,
        rebalances: None,
        rebalancing_ms: None,
        not_ready: group.not_ready.clone(),
        watched_ms: None,
    }
}

/// Per second, with three decimals.
#[expect(clippy::cast_precision_loss, reason = "a rate of 2^53 in five minutes is not met")]
fn per_s(rate: Rate) -> f64 {
    let per_s = rate.amount as f64 * 1e3 / rate.over_ms.max(1) as f64;
    (per_s * 1e3).round() / 1e3
}

fn partition(
    ((topic, index), place): (&(String, i32), &Position),
    seen: &MeasuredLag,
) -> PartitionLag {
    let MeasuredLag { found, reads, backlog } = seen;
    let committed = place.committed;
    let mut lag = PartitionLag {
        leader: found.as_ref().ok().map(|found| found.leader),
        member: place.member.clone(),
        committed: committed.map(|committed| committed.offset),
        committed_at_ms: committed.map(|committed| committed.at),
        reads_per_s: reads.as_ref().ok().map(|rate| per_s(*rate)),
        ..PartitionLag::new(topic.clone(), PartitionIndex(*index))
    };
    match (found, backlog) {
        (Ok(found), Some(backlog)) => {
            if let Ok(outlook) = &found.outlook {
                (lag.log_start, lag.end) =
                    (Some(outlook.log_start()), Some(outlook.high_watermark()));
            }
            if let Ok(growth) = &found.growth {
                lag.appends_per_s = Some(per_s(growth.records));
                lag.appends_bytes_per_s = Some(per_s(growth.bytes));
            }
            set_backlog(&mut lag, backlog);
        }
        (Err(why), _) => lag.unknown.push(format!("lag: {why}")),
        (Ok(found), None) => {
            let why = found.outlook.as_ref().err().map_or("not measured", |why| why);
            lag.unknown.push(format!("lag: {why}"));
        }
    }
    lag
}

/// Copies the result into `lag`.
fn set_backlog(lag: &mut PartitionLag, backlog: &ConsumerLag) {
    let ConsumerLag { state, next, records, bytes, age_ms, goes, risk } = backlog;
    lag.state = match state {
        State::Read => ReadState::Read,
        State::Behind => ReadState::Behind,
        State::Lost { .. } => ReadState::Lost,
        State::NoCommit => ReadState::NoCommit,
        State::PastEnd { .. } => ReadState::PastEnd,
    };
    lag.lag_records = Some(*records);
    let mut unknown = |what: &str, why: &str| lag.unknown.push(format!("{what}: {why}"));
    match bytes {
        Ok(bytes) => lag.lag_bytes = Some(*bytes),
        Err(why) => unknown("lag_bytes", why),
    }
    match age_ms {
        Ok(age_ms) => lag.lag_ms = Some(*age_ms),
        Err(why) => unknown("lag_ms", why),
    }
    match goes {
        DeletionTime::In { ms, cause } => {
            lag.deleted = Some(Deletion { in_ms: *ms, setting: cause.setting().to_owned() });
        }
        DeletionTime::Never => {}
        DeletionTime::Unknown(why) => unknown("deleted", why),
    }
    let topic = lag.topic.clone();
    let partition = lag.partition;
    match risk {
        consumer_lag::Risk::None => {}
        consumer_lag::Risk::Loses { in_ms, from, cause } => {
            let setting = Some(cause.setting().to_owned());
            lag.risk = Some(Risk { topic, partition, in_ms: *in_ms, from: *from, setting });
        }
        consumer_lag::Risk::Unknown(why) => unknown("risk", why),
    }
    if let State::Lost { records } = state {
        lag.lost_records = Some(*records);
        let topic = lag.topic.clone();
        let partition = lag.partition;
        let from = lag.committed.unwrap_or(*next);
        lag.risk = Some(Risk { topic, partition, in_ms: 0, from, setting: None });
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::TimestampMs;

    use bytes::Bytes;

    use super::*;

    fn member(assignment: &'static [u8]) -> DescribedMember {
        DescribedMember {
            member: "m".into(),
            instance: None,
            client_id: "c".into(),
            client_host: "/h".into(),
            metadata: Bytes::new(),
            assignment: Bytes::from_static(assignment),
        }
    }

    #[test]
    fn a_look_takes_as_many_places_as_there_is_room_for_and_counts_the_others() {
        let committed = Committed { offset: Offset(7), at: TimestampMs(1) };
        let offsets = || [("t", 0, committed), ("t", 1, committed)].into_iter();
        // Partitions 1 and 2 of t.
        let members = [member(b"\0\0\0\0\0\x01\0\x01t\0\0\0\x02\0\0\0\x01\0\0\0\x02")];
        for (room, taken, left_out) in [(9, 3, 0), (3, 3, 0), (2, 2, 1), (0, 0, 4)] {
            let mut left = room;
            let (places, out) = places_of(offsets(), &members, &mut left);
            assert_eq!((places.len(), out, left), (taken, left_out, room - taken), "room {room}");
        }
        let (places, _) = places_of(offsets(), &members, &mut 9);
        let shown: Vec<_> =
            places.values().map(|place| (place.committed, place.member.as_deref())).collect();
        assert_eq!(
            shown,
            [(Some(committed), None), (Some(committed), Some("m")), (None, Some("m"))]
        );
    }
}
