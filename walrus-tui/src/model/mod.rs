//! Data of the cluster: the latest snapshot, rates derived from it, and changes.
//!
//! No I/O. Times are milliseconds since the start of the console, so a jump of the system clock has
//! no effect.

pub mod bound;
pub mod change;
pub mod configs;
pub mod disks;
pub mod figures;
pub mod flow;
pub mod last_stats;
pub mod loads;
pub mod rates;
pub mod settings;
pub mod terms;
pub mod trends;
pub mod troubles;
pub mod unread;
pub mod verdict;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use walrus_admin_api::{
    Endpoint,
    connection::{Client, ClientList},
    definition::{Definition, SettingList},
    event::{Event, Folded},
    finding::Object,
    follow::Followed,
    group::{GroupList, GroupStatus},
    impact::NodeImpact,
    instance::InstanceList,
    login::Whoami,
    observed::Observed,
    partition::Chain,
    playbook::{PlaybookList, PlaybookRun},
    rejection::RejectionList,
    security::UserList,
    snapshot::{PartitionEntry, Snapshot, TopicEntry},
    timeline::Timeline,
    topic::{TopicList, TopicStatus},
    why::Why,
};
use walrus_charts::Charts;
pub use walrus_recording::data::PartitionName;
use walrus_recording::data::{ChartsName, Detail, Moment, RecordName, Trace, TraceName, Update};
use walrus_types::{NodeId, TimestampMs, UptimeMs};

use self::{
    change::Change, disks::Disks, figures::Figures, last_stats::LastStats, loads::Loads,
    rates::Rates, terms::Terms, trends::Trends, troubles::Troubles,
};

/// Maximum number of changes; the oldest are dropped.
pub const CHANGES_MAX: usize = 2_000;

/// Age from which on data is shown as stale.
pub const STALE_MS: u64 = 5_000;

/// State of the connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Link {
    /// No response yet.
    Connecting,
    /// The last request succeeded.
    Live,
    /// The last requests failed.
    Lost {
        /// The last error.
        why: String,
        /// Number of failed requests in a row.
        tries: u32,
        /// Time of the next attempt.
        next_at: UptimeMs,
    },
}

/// Detail data of a screen.
#[derive(Debug, Clone)]
pub struct Fetched<K, T> {
    /// The subject, such as the partition.
    pub of: K,
    /// The latest data and its arrival time.
    pub newest: Option<(Arc<T>, UptimeMs)>,
    /// Why the last request failed.
    pub failed: Option<String>,
}

/// How the requests for some detail data have ended.
#[derive(Debug, Clone, Copy)]
pub struct Response<'a> {
    /// When data arrived last.
    pub at: Option<UptimeMs>,
    /// Why the last request failed.
    pub failed: Option<&'a str>,
}

impl<K: PartialEq, T> Fetched<K, T> {
    fn response(&self, of: &K) -> Option<Response<'_>> {
        let at = self.newest.as_ref().map(|(_, at)| *at);
        (self.of == *of).then_some(Response { at, failed: self.failed.as_deref() })
    }

    /// The latest data.
    pub fn known(&self) -> Option<&T> {
        self.newest.as_ref().map(|(known, _)| &**known)
    }

    /// The latest data, if it is that of `of`.
    pub fn about<'a>(slot: Option<&'a Self>, of: &K) -> Option<&'a T> {
        slot.filter(|seen| seen.of == *of)?.known()
    }

    /// Stores a response. After an error the previous data is kept.
    pub fn take(slot: &mut Option<Self>, of: K, told: Result<Arc<T>, String>, now: UptimeMs) {
        let before = slot.take().filter(|seen| seen.of == of);
        let known = before.and_then(|seen| seen.newest);
        let (newest, failed) = match told {
            Ok(told) => (Some((told, now)), None),
            Err(why) => (known, Some(why)),
        };
        *slot = Some(Self { of, newest, failed });
    }
}

/// All data of the cluster.
#[derive(Debug, Clone)]
pub struct Model {
    pub link: Link,
    /// The latest snapshot and its arrival time.
    pub newest: Option<(Arc<Snapshot>, UptimeMs)>,
    /// Totals over its partitions.
    pub figures: Figures,
    /// The latest stats of each node.
    pub last_stats: LastStats,
    /// Rates of each node, from the last two snapshots.
    pub rates: Rates,
    /// Write rates of the busiest partitions.
    pub loads: Loads,
    /// Growth of the used disk space.
    pub disks: Disks,
    /// Figures over time.
    pub trends: Trends,
    /// The objects that have findings.
    pub troubles: Troubles,
    /// Changes of the cluster, newest last.
    pub changes: VecDeque<Change>,
    /// Number of dropped changes.
    pub changes_dropped: u64,
    /// Past leaders of the metadata quorum.
    pub terms: Terms,
    /// Whether the node sends events. Otherwise changes are derived from snapshots.
    pub tells_events: bool,
    /// All configs of the open topic. They are not recorded.
    pub configs: Option<Fetched<String, Vec<walrus_kafka_client::Config>>>,
    /// Segments of the open partition.
    pub chain: Option<Fetched<PartitionName, Chain>>,
    /// Client connections.
    pub clients: Option<Fetched<(), ClientList>>,
    /// Playbook runs.
    pub playbooks: Option<Fetched<(), PlaybookList>>,
    /// Users.
    pub users: Option<Fetched<(), UserList>>,
    /// Consumer groups.
    pub groups: Option<Fetched<(), GroupList>>,
    /// Details of the open group.
    pub group: Option<Fetched<String, GroupStatus>>,
    /// Sizes and rates of all topics.
    pub topics: Option<Fetched<(), TopicList>>,
    /// Those of the open topic.
    pub topic: Option<Fetched<String, TopicStatus>>,
    /// The open explanation.
    pub why: Option<Fetched<Object, Why>>,
    /// What operators have configured.
    pub definition: Option<Fetched<(), Definition>>,
    pub settings: Option<Fetched<(), SettingList>>,
    pub whoami: Option<Fetched<(), Whoami>>,
    pub rejections: Option<Fetched<(), RejectionList>>,
    /// What would happen without each node that the screen asks about.
    pub impacts: BTreeMap<NodeId, Fetched<NodeId, NodeImpact>>,
    /// The open timeline: that of an object, or of the cluster.
    pub timeline: Option<Fetched<Option<Object>, Timeline>>,
    /// The instances of an object, or all that are connected.
    pub instances: Option<Fetched<Option<Object>, InstanceList>>,
    /// Where the time goes on the edges of the flow.
    pub journeys: Option<Fetched<(), InstanceList>>,
    pub followed: Option<Fetched<RecordName, Followed>>,
    pub trace: Option<Fetched<TraceName, Trace>>,
    /// The open charts of an hour, a day or a week.
    pub charts: Option<Fetched<ChartsName, Charts>>,
    /// The timeline up to the open moment.
    pub moment: Option<Fetched<Moment, Timeline>>,
    /// The newest changes, with routine folded.
    pub headlines: Folded,
}

impl Default for Model {
    fn default() -> Self {
        Self {
            link: Link::Connecting,
            newest: None,
            figures: Figures::default(),
            last_stats: LastStats::default(),
            rates: Rates::default(),
            loads: Loads::default(),
            disks: Disks::default(),
            trends: Trends::default(),
            troubles: Troubles::default(),
            changes: VecDeque::new(),
            changes_dropped: 0,
            terms: Terms::default(),
            tells_events: false,
            configs: None,
            chain: None,
            groups: None,
            clients: None,
            playbooks: None,
            users: None,
            group: None,
            topics: None,
            topic: None,
            why: None,
            definition: None,
            settings: None,
            whoami: None,
            rejections: None,
            impacts: BTreeMap::new(),
            timeline: None,
            instances: None,
            journeys: None,
            followed: None,
            trace: None,
            charts: None,
            moment: None,
            headlines: Folded::new(CHANGES_MAX).with_bulk_changes(),
        }
    }
}

impl Model {
    /// Applies new data at `now`. The details of a single object are ignored unless they are among
    /// `wanted`, because they belong to a screen that was closed.
    pub fn hear(&mut self, told: Update, now: UptimeMs, wanted: &[Detail]) {
        let is_wanted = told.detail().is_some_and(|detail| wanted.contains(&detail));
        if let Some(at) = self.wall(now) {
            self.trends.take_detail(&told, at);
        }
        match told {
            Update::Snapshot(snapshot) => self.snapshot(snapshot, now),
            Update::Earlier(history) => self.trends.take_earlier(&history),
            Update::Events(events) => self.events(events),
            Update::Lost { why, next_at } => self.lost(why, next_at),
            Update::Groups(groups) => Fetched::take(&mut self.groups, (), groups, now),
            Update::Clients(clients) => Fetched::take(&mut self.clients, (), clients, now),
            Update::Playbooks(runs) => Fetched::take(&mut self.playbooks, (), runs, now),
            Update::Users(users) => Fetched::take(&mut self.users, (), users, now),
            Update::Topics(topics) => Fetched::take(&mut self.topics, (), topics, now),
            Update::Definition(all) => Fetched::take(&mut self.definition, (), all, now),
            Update::Settings(settings) => Fetched::take(&mut self.settings, (), settings, now),
            Update::Whoami(whoami) => Fetched::take(&mut self.whoami, (), whoami, now),
            Update::Rejections(ledger) => Fetched::take(&mut self.rejections, (), ledger, now),
            Update::Journeys(list) => Fetched::take(&mut self.journeys, (), list, now),
            Update::Collected(_) | Update::Kept(_) | Update::Ended(_) => {}
            _ if !is_wanted => {}
            Update::Chain { name, chain } => Fetched::take(&mut self.chain, name, chain, now),
            Update::Group { name, group } => Fetched::take(&mut self.group, name, group, now),
            Update::Topic(name, topic) => Fetched::take(&mut self.topic, name, topic, now),
            Update::Why(object, why) => Fetched::take(&mut self.why, object, why, now),
            Update::Impact(node, impact) => {
                self.impacts.retain(|node, _| wanted.contains(&Detail::Impact(*node)));
                let mut slot = self.impacts.remove(&node);
                Fetched::take(&mut slot, node, impact, now);
                self.impacts.extend(slot.map(|fetched| (node, fetched)));
            }
            Update::Timeline(of, lines) => Fetched::take(&mut self.timeline, of, lines, now),
            Update::Instances(of, list) => Fetched::take(&mut self.instances, of, list, now),
            Update::Followed(record, way) => Fetched::take(&mut self.followed, record, way, now),
            Update::Trace(name, trace) => Fetched::take(&mut self.trace, name, trace, now),
            Update::Charts(name, charts) => Fetched::take(&mut self.charts, name, charts, now),
            Update::Moment(moment, lines) => Fetched::take(&mut self.moment, moment, lines, now),
        }
    }

    /// A time of the console by the cluster's clock; `None` without data.
    #[must_use]
    pub fn wall(&self, now: UptimeMs) -> Option<TimestampMs> {
        let (snapshot, at) = self.newest.as_ref()?;
        let ago = i64::try_from(now.since(*at)).unwrap_or(0);
        Some(TimestampMs(snapshot.at_ms.0.saturating_add(ago)))
    }

    /// The last response to the requests for some detail data; `None` before the first.
    pub fn response(&self, detail: &Detail) -> Option<Response<'_>> {
        match detail {
            Detail::Chain(name) => self.chain.as_ref()?.response(name),
            Detail::Clients => self.clients.as_ref()?.response(&()),
            Detail::Groups => self.groups.as_ref()?.response(&()),
            Detail::Playbooks => self.playbooks.as_ref()?.response(&()),
            Detail::Users => self.users.as_ref()?.response(&()),
            Detail::Group(name) => self.group.as_ref()?.response(name),
            Detail::Topics => self.topics.as_ref()?.response(&()),
            Detail::Topic(name) => self.topic.as_ref()?.response(name),
            Detail::Why(object) => self.why.as_ref()?.response(object),
            Detail::Definition => self.definition.as_ref()?.response(&()),
            Detail::Settings => self.settings.as_ref()?.response(&()),
            Detail::Whoami => self.whoami.as_ref()?.response(&()),
            Detail::Rejections => self.rejections.as_ref()?.response(&()),
            Detail::Impact(node) => self.impacts.get(node)?.response(node),
            Detail::Timeline(of) => self.timeline.as_ref()?.response(of),
            Detail::Instances(of) => self.instances.as_ref()?.response(of),
            Detail::Journeys => self.journeys.as_ref()?.response(&()),
            Detail::Followed(record) => self.followed.as_ref()?.response(record),
            Detail::Trace(name) => self.trace.as_ref()?.response(name),
            Detail::Charts(name) => self.charts.as_ref()?.response(name),
            Detail::Moment(moment) => self.moment.as_ref()?.response(moment),
        }
    }

    /// Applies a snapshot. An older one than the current, from a node that is behind, only proves
    /// that the connection works.
    pub fn snapshot(&mut self, mut snapshot: Arc<Snapshot>, now: UptimeMs) {
        self.link = Link::Live;
        if let Some((before, _)) = &self.newest {
            let is_same_cluster = before.cluster == snapshot.cluster;
            if is_same_cluster && before.metadata_version > snapshot.metadata_version {
                return;
            }
            if is_same_cluster {
                for event in change::between(before, &snapshot, self.tells_events) {
                    self.happened(event);
                }
            } else {
                self.rates = Rates::default();
                self.loads = Loads::default();
                self.last_stats = LastStats::default();
                self.disks = Disks::default();
                self.terms = Terms::default();
                self.trends = Trends::default();
                self.forget_beside();
                self.happened(change::other_cluster(&snapshot));
            }
            self.drop_oldest();
        }
        self.terms.snapshot(&snapshot);
        let before = self.newest.as_ref().map(|(before, _)| &**before);
        self.figures.take(before, &snapshot);
        self.last_stats.exchange(&mut snapshot, now);
        self.rates.take(&snapshot);
        self.loads.take(&snapshot);
        self.disks.take(&snapshot, now);
        self.trends.take_nodes(&snapshot, &self.rates);
        self.troubles.take(snapshot.health.as_ref());
        self.newest = Some((snapshot, now));
    }

    /// Drops all detail data.
    pub fn forget_beside(&mut self) {
        self.chain = None;
        self.groups = None;
        self.group = None;
        self.clients = None;
        self.playbooks = None;
        self.users = None;
        self.topics = None;
        self.topic = None;
        self.why = None;
        self.definition = None;
        self.settings = None;
        self.whoami = None;
        self.rejections = None;
        self.impacts.clear();
        self.timeline = None;
        self.instances = None;
        self.journeys = None;
        self.followed = None;
        self.trace = None;
        self.charts = None;
        self.moment = None;
    }

    /// Applies events; `None` means that the node does not send events.
    pub fn events(&mut self, events: Option<Vec<Event>>) {
        self.tells_events = events.is_some();
        for event in events.into_iter().flatten() {
            self.terms.event(&event);
            self.happened(event);
        }
        self.drop_oldest();
    }

    fn happened(&mut self, event: Event) {
        self.changes.push_back(Change { line: self.headlines.push(&event), ..event.into() });
    }

    fn drop_oldest(&mut self) {
        while self.changes.len() > CHANGES_MAX {
            self.changes.pop_front();
            self.changes_dropped += 1;
        }
    }

    /// The loaded consumer groups.
    #[must_use]
    pub fn group_list(&self) -> Option<&GroupList> {
        self.groups.as_ref().and_then(Fetched::known)
    }

    /// What operators have configured, if it was loaded.
    #[must_use]
    pub fn defined(&self) -> Option<&Definition> {
        self.definition.as_ref().and_then(Fetched::known)
    }

    /// The loaded client connections.
    #[must_use]
    pub fn client_list(&self) -> &[Client] {
        let known = self.clients.as_ref().and_then(Fetched::known);
        known.map_or(&[], |list| list.items.as_slice())
    }

    /// The loaded playbook runs, newest first.
    #[must_use]
    pub fn runs(&self) -> &[PlaybookRun] {
        let known = self.playbooks.as_ref().and_then(Fetched::known);
        known.map_or(&[], |list| list.items.as_slice())
    }

    /// Records a failed request.
    pub fn lost(&mut self, why: String, next_at: UptimeMs) {
        let tries = match &self.link {
            Link::Lost { tries, .. } => tries.saturating_add(1),
            Link::Connecting | Link::Live => 1,
        };
        self.link = Link::Lost { why, tries, next_at };
    }

    /// The latest snapshot.
    #[must_use]
    pub fn seen(&self) -> Option<&Snapshot> {
        self.newest.as_ref().map(|(snapshot, _)| &**snapshot)
    }

    /// Age of the latest snapshot.
    #[must_use]
    pub fn age_ms(&self, now: UptimeMs) -> Option<u64> {
        self.newest.as_ref().map(|(_, at)| now.since(*at))
    }

    /// Whether the latest snapshot is stale or missing.
    #[must_use]
    pub fn is_stale(&self, now: UptimeMs) -> bool {
        self.age_ms(now).is_none_or(|age| age > self.stale_ms())
    }

    /// The age from which on a snapshot is stale. A node records fewer than it streams.
    pub fn stale_ms(&self) -> u64 {
        let recorded_ms = self.seen().and_then(|seen| seen.every_ms).unwrap_or(0);
        STALE_MS.saturating_add(recorded_ms.max(self.round_ms()))
    }

    /// The time between two rounds of requests to a Kafka cluster; 0 for a Walrus cluster.
    #[must_use]
    pub fn round_ms(&self) -> u64 {
        self.observed().map_or(0, |observed| observed.every_ms)
    }

    /// Set if the latest snapshot is that of a Kafka cluster.
    #[must_use]
    pub fn observed(&self) -> Option<&Observed> {
        self.seen()?.observed.as_ref()
    }

    /// What would happen without a node. An answer that could not be updated may be wrong now.
    #[must_use]
    pub fn impact_of(&self, node: NodeId) -> Option<&NodeImpact> {
        self.impacts.get(&node).filter(|fetched| fetched.failed.is_none())?.known()
    }

    /// The size and rates of a topic, if they were loaded.
    pub fn topic_status(&self, name: &str) -> Option<&TopicStatus> {
        self.topics.as_ref()?.known()?.get(name)
    }

    pub fn topic_entry(&self, name: &str) -> Option<&TopicEntry> {
        let topics = &self.seen()?.topics;
        Some(&topics[topics.binary_search_by(|topic| topic.topic.as_str().cmp(name)).ok()?])
    }

    /// The admin ports that the nodes advertise.
    #[must_use]
    pub fn admin_endpoints(&self) -> Vec<Endpoint> {
        let nodes = self.seen().map_or(&[][..], |snapshot| &snapshot.nodes);
        let named = nodes.iter().filter_map(|entry| entry.node.addresses.admin.parse().ok());
        named.filter(Endpoint::is_reachable).collect()
    }

    /// Whether leaders and states are unknown, because the node that responds has lost the quorum.
    pub fn lacks_quorum(&self) -> bool {
        self.seen().is_some_and(|seen| seen.observed.is_none() && seen.group.silent_ms.is_some())
    }
}

/// Finds a partition in a snapshot.
#[must_use]
pub fn find<'a>(
    snapshot: &'a Snapshot,
    name: &PartitionName,
) -> Option<(&'a TopicEntry, &'a PartitionEntry)> {
    let at =
        snapshot.topics.binary_search_by(|topic| topic.topic.as_str().cmp(&name.topic)).ok()?;
    let topic = &snapshot.topics[at];
    let at =
        topic.partitions.binary_search_by_key(&name.partition, |entry| entry.partition).ok()?;
    Some((topic, &topic.partitions[at]))
}

/// All partitions of a snapshot.
pub fn partitions(
    snapshot: &Snapshot,
) -> impl Iterator<Item = (&TopicEntry, &PartitionEntry)> + '_ {
    let topics = snapshot.topics.iter().map(|topic| &**topic);
    topics.flat_map(|topic| topic.partitions.iter().map(move |entry| (topic, entry)))
}

/// When something happened, by the clock of a node.
pub type At = TimestampMs;
