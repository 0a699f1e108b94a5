//! Figures over time, for the charts. What the console has not seen itself comes from the history
//! that a node keeps.

use std::{
    collections::{BTreeMap, VecDeque},
    slice,
    sync::Arc,
};

use walrus_admin_api::{
    connection::ClientList, group::GroupSummary, observed::Fact, snapshot::Snapshot,
    topic::TopicStatus, usage::Flow,
};
use walrus_recording::data::Update;
use walrus_types::{NodeId, TimestampMs, internal_topics::is_internal};

use super::{flow, rates::Rates};

/// The points of one series. At one per second that is ten minutes.
const POINTS_MAX: usize = 600;
/// Older points are dropped, so that the time axis keeps its length.
pub const SPAN_MS: i64 = 600_000;
/// A history has the lists of topics, groups and clients once in this time.
const LIST_HOLDS_MS: i64 = 65_000;
/// A point of a history is not needed if the series has one this near to it.
const NEAR_MS: u64 = 3_000;
/// When there are more series, the one that has had no point for the longest time is dropped.
const SERIES_MAX: usize = 800;
/// Of a list of topics, groups or clients, only this number of the busiest is followed.
pub const FOLLOWED_MAX: usize = 60;

/// What a series measures.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    /// Bytes per second from producers.
    In(Of),
    /// Bytes per second to consumers.
    Out(Of),
    /// The 99th percentile of a node's time for Produce, in microseconds.
    Produce(NodeId),
    /// The same for Fetch.
    Fetch(NodeId),
    /// The records that a group has not read.
    Lag(String),
    /// The same of the group that has most.
    LargestLag,
    /// Records per second into a topic of a Kafka cluster; `None` for all but the internal ones.
    Appends(Option<String>),
}

/// Whose traffic it is.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Of {
    Node(NodeId),
    Topic(String),
    Client(String),
}

/// A value at a time.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Point {
    pub at: TimestampMs,
    /// `None` if it is known that there is no value, as for a node that does not respond.
    pub value: Option<f32>,
}

/// The latest points of a figure, oldest first.
pub type Series = VecDeque<Point>;

/// All series. A copy shares them until they change.
#[derive(Debug, Clone, Default)]
pub struct Trends(BTreeMap<Measure, Arc<Series>>);

impl Trends {
    #[must_use]
    pub fn of(&self, measure: &Measure) -> Option<&Series> {
        self.0.get(measure).map(Arc::as_ref)
    }

    pub(super) fn take_nodes(&mut self, snapshot: &Snapshot, rates: &Rates) {
        let at = snapshot.at_ms;
        for entry in &snapshot.nodes {
            let node = entry.node.node;
            let rate = rates.of(node);
            self.push(Measure::In(Of::Node(node)), at, rate.map(|rate| rate.bytes_in));
            self.push(Measure::Out(Of::Node(node)), at, rate.map(|rate| rate.bytes_out));
            let stats = entry.vitals.as_ref().filter(|_| entry.silent.is_none());
            let latencies = stats.and_then(|stats| stats.latencies.as_ref());
            let produce = latencies.and_then(|latencies| latencies.produce.as_ref());
            let fetch = latencies.and_then(|latencies| latencies.fetch.as_ref());
            self.push(Measure::Produce(node), at, produce.map(|timing| timing.p99_us as f64));
            self.push(Measure::Fetch(node), at, fetch.map(|timing| timing.p99_us as f64));
        }
    }

    /// Fills the gaps of each series from the messages of a history.
    pub(super) fn take_earlier(&mut self, history: &[Update]) {
        let mut earlier = Self::default();
        let mut rates = Rates::default();
        // A history has a list only with every sixth snapshot, so a list holds until the next.
        let mut lists: Vec<(&Update, TimestampMs)> = Vec::new();
        let mut at = TimestampMs(0);
        for update in history {
            let Update::Snapshot(snapshot) = update else {
                earlier.take_detail(update, at);
                lists.retain(|(older, _)| older.detail() != update.detail());
                lists.push((update, at));
                continue;
            };
            at = snapshot.at_ms;
            rates.take(snapshot);
            earlier.take_nodes(snapshot, &rates);
            for (list, listed_at) in &lists {
                if at.0.saturating_sub(listed_at.0) < LIST_HOLDS_MS {
                    earlier.take_detail(list, at);
                }
            }
        }
        for (measure, points) in earlier.0 {
            self.fill(measure, &points);
        }
    }

    fn fill(&mut self, measure: Measure, points: &Series) {
        let series = self.series(measure);
        for point in points {
            let is_near =
                |own: &Point| own.value.is_some() && own.at.0.abs_diff(point.at.0) < NEAR_MS;
            if !series.iter().any(is_near) {
                series.insert(series.partition_point(|own| own.at <= point.at), *point);
            }
        }
        series.drain(..series.len().saturating_sub(POINTS_MAX));
    }

    /// Takes the figures of detail data that has any.
    pub(super) fn take_detail(&mut self, update: &Update, at: TimestampMs) {
        match update {
            Update::Topics(Ok(list)) => {
                self.take_topics(&list.items, at);
                if list.items.iter().any(|topic| topic.unmeasured.is_some()) {
                    let topics = list.items.iter().filter(|topic| !is_internal(&topic.topic));
                    self.push(Measure::Appends(None), at, topics.map(appends).sum());
                }
            }
            Update::Topic(_, Ok(topic)) => self.take_topics(slice::from_ref(topic), at),
            Update::Groups(Ok(list)) => {
                self.take_groups(&list.items, at);
                self.push(
                    Measure::LargestLag,
                    at,
                    list.items.iter().filter_map(lag).reduce(f64::max),
                );
            }
            Update::Group { group: Ok(status), .. } => {
                self.take_groups(slice::from_ref(&status.group), at);
            }
            Update::Clients(Ok(list)) => self.take_clients(list, at),
            _ => {}
        }
    }

    fn take_topics(&mut self, topics: &[TopicStatus], at: TimestampMs) {
        for topic in busiest(topics, flow::load) {
            if topic.unmeasured.is_some() {
                self.push(Measure::Appends(Some(topic.topic.clone())), at, appends(topic));
                continue;
            }
            let flow = (topic.known > 0).then_some(topic.now);
            self.push_flow(Of::Topic(topic.topic.clone()), at, flow);
        }
    }

    fn take_groups(&mut self, groups: &[GroupSummary], at: TimestampMs) {
        for group in busiest(groups, |group| group.lag_records as f64) {
            self.push(Measure::Lag(group.group.clone()), at, lag(group));
        }
    }

    fn take_clients(&mut self, clients: &ClientList, at: TimestampMs) {
        let mut sums = BTreeMap::<&str, Flow>::new();
        for usage in &clients.usage {
            *sums.entry(&usage.client).or_default() += usage.now.flow;
        }
        let sums = Vec::from_iter(sums);
        for (client, flow) in busiest(&sums, |(_, flow)| flow.bytes_in + flow.bytes_out) {
            self.push_flow(Of::Client((*client).to_owned()), at, Some(*flow));
        }
    }

    fn push_flow(&mut self, of: Of, at: TimestampMs, flow: Option<Flow>) {
        self.push(Measure::In(of.clone()), at, flow.map(|flow| flow.bytes_in));
        self.push(Measure::Out(of), at, flow.map(|flow| flow.bytes_out));
    }

    #[expect(clippy::cast_possible_truncation, reason = "a chart needs no more digits")]
    fn push(&mut self, measure: Measure, at: TimestampMs, value: Option<f64>) {
        let series = self.series(measure);
        // A second has one point. Later points go too, because they come from another node's clock.
        while series.back().is_some_and(|last| last.at.0 / 1_000 >= at.0 / 1_000) {
            series.pop_back();
        }
        let oldest = TimestampMs(at.0.saturating_sub(SPAN_MS));
        while series.len() >= POINTS_MAX || series.front().is_some_and(|first| first.at < oldest) {
            series.pop_front();
        }
        series.push_back(Point { at, value: value.map(|value| value as f32) });
    }

    fn series(&mut self, measure: Measure) -> &mut Series {
        if self.0.len() >= SERIES_MAX && !self.0.contains_key(&measure) {
            self.drop_idlest();
        }
        Arc::make_mut(self.0.entry(measure).or_default())
    }

    fn drop_idlest(&mut self) {
        let idlest = self.0.iter().min_by_key(|(_, series)| series.back().map(|last| last.at));
        if let Some(measure) = idlest.map(|(measure, _)| measure.clone()) {
            self.0.remove(&measure);
        }
    }
}

/// The records per second into an observed topic, if all its partitions were measured.
fn appends(topic: &TopicStatus) -> Option<f64> {
    let is_measured = topic.unmeasured.as_ref()?.rate.is_none();
    (is_measured && topic.known == topic.partitions).then_some(topic.now.records_in)
}

/// The lag of a group in records, if all of it is known.
fn lag(group: &GroupSummary) -> Option<f64> {
    (group.unknown == 0 && group.gap(Fact::Commits).is_none()).then_some(group.lag_records as f64)
}

/// The [`FOLLOWED_MAX`] items with the greatest load.
fn busiest<T>(items: &[T], load: impl Fn(&T) -> f64) -> Vec<&T> {
    let mut busiest: Vec<&T> = items.iter().collect();
    if busiest.len() > FOLLOWED_MAX {
        busiest
            .select_nth_unstable_by(FOLLOWED_MAX, |one, other| load(other).total_cmp(&load(one)));
        busiest.truncate(FOLLOWED_MAX);
    }
    busiest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lag(number: usize) -> Measure {
        Measure::Lag(number.to_string())
    }

    #[test]
    fn a_series_stays_in_order_when_the_clock_goes_back() {
        let mut trends = Trends::default();
        for at in [1_000, 2_000, 2_400, 9_000, 3_000] {
            trends.push(lag(0), TimestampMs(at), Some(1.0));
        }
        let times: Vec<i64> = trends.of(&lag(0)).unwrap().iter().map(|point| point.at.0).collect();
        assert_eq!(times, [1_000, 2_400, 3_000]);
    }

    #[test]
    fn a_history_fills_gaps_and_replaces_nothing() {
        let mut trends = Trends::default();
        for at in [20_000, 41_000] {
            trends.push(lag(0), TimestampMs(at), Some(1.0));
        }
        let history = [10_000, 20_000, 30_000, 40_000]
            .map(|at| Point { at: TimestampMs(at), value: Some(2.0) });
        for _twice in 0..2 {
            trends.fill(lag(0), &history.into());
        }
        let points = Vec::from_iter(
            trends.of(&lag(0)).unwrap().iter().map(|point| (point.at.0, point.value.unwrap())),
        );
        assert_eq!(points, [(10_000, 2.0), (20_000, 1.0), (30_000, 2.0), (41_000, 1.0)]);
    }

    #[test]
    fn the_oldest_points_and_the_idlest_series_make_room() {
        let mut trends = Trends::default();
        for (number, second) in (0..=SERIES_MAX).zip(0..) {
            trends.push(lag(0), TimestampMs(second * 1_000), None);
            trends.push(lag(number), TimestampMs(second * 1_000), None);
        }
        assert_eq!(trends.0.len(), SERIES_MAX);
        assert_eq!(trends.of(&lag(0)).map(Series::len), Some(POINTS_MAX));
        assert!(trends.of(&lag(1)).is_none());
    }
}
