//! The lists of the screens: filter, sort order and selected row.

mod named;
mod partitions;

use std::{cmp::Reverse, collections::BTreeSet};

use walrus_admin_api::{
    group::{GroupList, GroupSummary},
    operation::Operation,
    playbook::PlaybookRun,
    snapshot::{PartitionEntry, Snapshot, TopicEntry},
    usage,
};
use walrus_types::{NodeId, OperationId, internal_topics::is_internal};

use super::{connected, deletions};
use crate::{
    model::{
        Model, PartitionName,
        change::{Change, Subject},
    },
    screen::Screen,
    window::Window,
};

/// The content of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Listing {
    Topics,
    /// Partitions of all topics.
    Partitions,
    Nodes,
    /// Consumer groups.
    Groups,
    /// Client connections.
    Clients,
    /// Segment deletions.
    Deletions,
    /// Changes of the cluster, newest first.
    Changes,
    /// Newest first.
    Operations,
    /// Playbook runs, newest first.
    Playbooks,
    Rejections,
    Users,
    Acls,
    Quotas,
    /// Of the schema registry.
    Subjects,
    /// Of a topic.
    Configs,
    /// Those that differ come first. It is the last variant, by which [`Lists`] has its size.
    Settings,
}

impl Listing {
    /// What one row is.
    #[must_use]
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Topics => "topic",
            Self::Partitions => "partition",
            Self::Nodes => "node",
            Self::Groups => "group",
            Self::Clients => "connection",
            Self::Deletions => "deletion",
            Self::Changes => "change",
            Self::Operations => "operation",
            Self::Playbooks => "playbook run",
            Self::Rejections => "rejection",
            Self::Users => "user",
            Self::Acls => "ACL",
            Self::Quotas => "quota",
            Self::Subjects => "subject",
            Self::Configs => "config",
            Self::Settings => "setting",
        }
    }

    #[must_use]
    pub const fn of(screen: Screen) -> Option<Self> {
        match screen {
            Screen::Topics => Some(Self::Topics),
            Screen::Leases | Screen::Segments => Some(Self::Partitions),
            Screen::Nodes => Some(Self::Nodes),
            Screen::Groups => Some(Self::Groups),
            Screen::Events => Some(Self::Changes),
            Screen::Operations => Some(Self::Operations),
            Screen::Gc => Some(Self::Deletions),
            Screen::Clients => Some(Self::Clients),
            Screen::Playbooks => Some(Self::Playbooks),
            Screen::Rejections => Some(Self::Rejections),
            Screen::Security => Some(Self::Users),
            Screen::Acls => Some(Self::Acls),
            Screen::Quotas => Some(Self::Quotas),
            Screen::Schemas => Some(Self::Subjects),
            Screen::Settings => Some(Self::Settings),
            Screen::Overview
            | Screen::Raft
            | Screen::Storage
            | Screen::Links
            | Screen::Timeline
            | Screen::Whoami
            | Screen::Instances => None,
        }
    }

    /// The sort orders; the first is the default.
    #[must_use]
    pub const fn orders(self) -> &'static [&'static str] {
        match self {
            Self::Topics => &["name", "bytes in", "bytes out", "bytes", "record lag", "records in"],
            Self::Partitions => &["name", "leader", "segments", "bytes"],
            Self::Nodes => &["number", "leaders", "bytes in", "CPU"],
            Self::Groups => &["name", "record lag", "time lag", "risk"],
            Self::Clients => &["node", "name", "requests", "bytes in", "bytes out", "idle"],
            Self::Deletions => &["urgency", "bytes", "node"],
            Self::Changes | Self::Operations | Self::Playbooks | Self::Rejections => &["time"],
            Self::Users | Self::Acls | Self::Quotas | Self::Subjects => &["name"],
            Self::Configs => &["origin"],
            Self::Settings => &["difference", "name"],
        }
    }

    /// Index in [`Listing::orders`] of the column with this title.
    #[must_use]
    pub fn order_of(self, title: &str) -> Option<usize> {
        let order = match (self, title) {
            (Self::Topics, "OUT/s") => "bytes out",
            (Self::Topics, "READERS") => "record lag",
            (Self::Topics, "RECORDS/s") => "records in",
            (Self::Topics, "TOPIC") | (Self::Partitions, "TOPIC/P") => "name",
            (Self::Partitions, "LEADER") => "leader",
            (Self::Partitions, "SEGMENTS") => "segments",
            (Self::Topics, "SIZE") | (Self::Partitions, "SEALED") => "bytes",
            (Self::Nodes, "ID") => "number",
            (Self::Nodes, "LEADS") => "leaders",
            (Self::Nodes | Self::Topics, "IN/s") => "bytes in",
            (Self::Nodes, "CPU") => "CPU",
            (Self::Groups, "GROUP") => "name",
            (Self::Settings, "SETTING") => "name",
            (Self::Settings, "STATE") => "difference",
            (Self::Groups, "LAG") => "record lag",
            (Self::Groups, "TIME") => "time lag",
            (Self::Groups, "RISK") => "risk",
            (Self::Clients | Self::Deletions, "NODE") => "node",
            (Self::Clients, "CLIENT") => "name",
            (Self::Clients, "REQUESTS") => "requests",
            (Self::Clients, "IN") => "bytes in",
            (Self::Clients, "OUT") => "bytes out",
            (Self::Clients, "IDLE") => "idle",
            (Self::Deletions, "BYTES") => "bytes",
            (Self::Deletions, "STATE") => "urgency",
            _ => return None,
        };
        self.orders().iter().position(|other| *other == order)
    }
}

/// Identity of a row. The selected row stays selected when its position changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RowOf {
    Topic(String),
    Partition(PartitionName),
    Node(NodeId),
    Group(String),
    /// Node and connection ID.
    Client(NodeId, u64),
    /// A deletion: node, name and partition.
    Deletions(NodeId, String, Option<PartitionName>),
    /// Number of the change since the start of the console.
    Change(u64),
    Operation(OperationId),
    /// Number of the run.
    Playbook(u64),
    /// A row of any other list.
    Named(String),
}

impl RowOf {
    /// The name of the row in its list.
    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Topic(name) | Self::Group(name) | Self::Named(name) => name.clone(),
            Self::Partition(name) => name.to_string(),
            Self::Node(node) => node.to_string(),
            Self::Client(node, connection) => format!("{node}/{connection}"),
            Self::Deletions(node, name, _) => format!("{node} {name}"),
            Self::Operation(id) => id.to_string(),
            Self::Change(number) | Self::Playbook(number) => number.to_string(),
        }
    }
}

#[derive(Debug, Clone, Default)]
pub struct Listed {
    /// Indexes into the data: topic and partition for partitions, otherwise only the first is used.
    pub rows: Vec<(usize, usize)>,
    /// The visible rows and the selected one.
    pub window: Window,
    /// Index in [`Listing::orders`].
    pub order: usize,
    /// Whether the order is reversed.
    pub reversed: bool,
    /// Text that a row must contain; after `!`, must not contain.
    pub filter: String,
    pub chosen: Option<RowOf>,
    /// Whether internal topics are shown, or each routine event.
    pub is_toggled: bool,
    /// The inputs of the current list of partitions.
    made: Option<partitions::Made>,
    /// For a list of [`RowOf::Named`]: the name of each entry of its data.
    names: Vec<String>,
}

#[derive(Debug, Clone, Default)]
pub struct Lists([Listed; Listing::Settings as usize + 1]);

impl Lists {
    #[must_use]
    pub const fn of(&self, listing: Listing) -> &Listed {
        &self.0[listing as usize]
    }

    pub const fn of_mut(&mut self, listing: Listing) -> &mut Listed {
        &mut self.0[listing as usize]
    }

    /// Updates a list from the model.
    pub fn refresh(&mut self, listing: Listing, model: &Model) {
        let listed = self.of_mut(listing);
        listed.refresh(listing, model);
        let rows = &listed.rows;
        let chosen = listed.chosen.as_ref().and_then(|chosen| match chosen {
            RowOf::Partition(name) => partitions::position(listed, model, name),
            _ => rows
                .iter()
                .position(|row| listed.row_of(listing, model, *row).as_ref() == Some(chosen)),
        });
        let last = listed.rows.len().saturating_sub(1);
        listed.window.chosen = chosen.unwrap_or_else(|| listed.window.chosen.min(last));
        // With the first row selected, the selection follows the newest entry.
        let is_new_first = listing.orders() == ["time"];
        let follows = is_new_first && listed.window.chosen == 0;
        let chosen = if follows { None } else { self.chosen(listing, model) };
        self.of_mut(listing).chosen = chosen;
    }

    /// Selects another row.
    pub fn step(&mut self, listing: Listing, model: &Model, to: impl Fn(usize, usize) -> usize) {
        let listed = self.of_mut(listing);
        let last = listed.rows.len().saturating_sub(1);
        listed.window.chosen = to(listed.window.chosen, last).min(last);
        self.of_mut(listing).chosen = self.chosen(listing, model);
    }

    fn chosen(&self, listing: Listing, model: &Model) -> Option<RowOf> {
        self.row_of(listing, model, self.of(listing).window.chosen)
    }

    /// What a row stands for.
    #[must_use]
    pub fn row_of(&self, listing: Listing, model: &Model, row: usize) -> Option<RowOf> {
        let listed = self.of(listing);
        listed.row_of(listing, model, *listed.rows.get(row)?)
    }
}

impl Listed {
    fn refresh(&mut self, listing: Listing, model: &Model) {
        let Self { order, filter, .. } = &*self;
        let mut rows = match listing {
            Listing::Partitions => return partitions::refresh(self, model),
            Listing::Topics => topics(model, filter, *order, self.is_toggled),
            Listing::Nodes => nodes(model, filter, *order),
            Listing::Groups => groups(model, filter, *order),
            Listing::Clients => connected::rows(model.client_list(), filter, *order),
            Listing::Deletions => {
                model.seen().map_or_else(Vec::new, |seen| deletions::rows(seen, filter, *order))
            }
            Listing::Changes => changes(model, filter, self.folds()),
            Listing::Operations => operations(model, filter),
            Listing::Playbooks => playbooks(model, filter),
            _ => {
                let (names, rows) = named::rows(listing, model, filter, *order);
                self.names = names;
                rows
            }
        };
        if self.reversed {
            rows.reverse();
        }
        self.rows = rows;
    }

    /// Whether routine events with one cause share a row. A filter looks at each.
    pub const fn folds(&self) -> bool {
        !self.is_toggled && self.filter.is_empty()
    }

    /// The indexes of the selected row.
    #[must_use]
    pub fn chosen_row(&self) -> Option<(usize, usize)> {
        self.rows.get(self.window.chosen).copied()
    }

    /// The change with this index, or the line that it is folded into.
    #[must_use]
    pub fn change(&self, model: &Model, at: usize) -> Option<Change> {
        let change = model.changes.get(at)?;
        let line = model.headlines.line(change.line).filter(|_| self.folds());
        Some(line.map_or_else(|| change.clone(), Change::from))
    }

    fn row_of(&self, listing: Listing, model: &Model, at: (usize, usize)) -> Option<RowOf> {
        Some(match listing {
            Listing::Partitions => {
                let (topic, partition) = partition_at(model.seen()?, at)?;
                let topic = topic.topic.clone();
                let partition = partition.partition;
                RowOf::Partition(PartitionName { topic, partition })
            }
            Listing::Topics => RowOf::Topic(model.seen()?.topics.get(at.0)?.topic.clone()),
            Listing::Nodes => RowOf::Node(model.seen()?.nodes.get(at.0)?.node.node),
            Listing::Groups => RowOf::Group(model.group_list()?.items.get(at.0)?.group.clone()),
            Listing::Clients => {
                let client = model.client_list().get(at.0)?;
                RowOf::Client(client.node, client.connection)
            }
            Listing::Deletions => {
                let (node, entry) = deletions::entry_at(model.seen()?, at)?;
                RowOf::Deletions(node.node.node, entry.name(), entry.partition())
            }
            Listing::Operations => RowOf::Operation(known_operations(model).get(at.0)?.id),
            Listing::Playbooks => RowOf::Playbook(model.runs().get(at.0)?.run),
            Listing::Changes => {
                RowOf::Change(model.changes_dropped + u64::try_from(at.0).unwrap_or(u64::MAX))
            }
            _ => RowOf::Named(self.names.get(at.0)?.clone()),
        })
    }
}

/// Finds the partition of a row.
#[must_use]
pub fn partition_at(
    snapshot: &Snapshot,
    (topic, partition): (usize, usize),
) -> Option<(&TopicEntry, &PartitionEntry)> {
    let topic = snapshot.topics.get(topic)?;
    Some((topic, topic.partitions.get(partition)?))
}

fn topics(model: &Model, filter: &str, order: usize, has_internal: bool) -> Vec<(usize, usize)> {
    let Some(Snapshot { topics, .. }) = model.seen() else { return Vec::new() };
    let is_kept = |name: &str| {
        (has_internal || !is_internal(name)) && passes(filter, |text| name.contains(text))
    };
    let mut rows: Vec<_> =
        (0..topics.len()).filter(|at| is_kept(&topics[*at].topic)).map(|at| (at, 0)).collect();
    if order > 0 {
        rows.sort_by_cached_key(|row| {
            Reverse(model.topic_status(&topics[row.0].topic).map(|status| match order {
                1 => usage::size(status.now.bytes_in).0,
                2 => usage::size(status.now.bytes_out).0,
                3 => status.bytes,
                5 => usage::size(status.now.records_in).0,
                _ => status.groups.values().map(|lag| lag.lag_records).max().unwrap_or(0),
            }))
        });
    }
    rows
}

fn nodes(model: &Model, filter: &str, order: usize) -> Vec<(usize, usize)> {
    let Some(snapshot) = model.seen() else { return Vec::new() };
    let all = snapshot.nodes.iter().enumerate();
    let kept = all.filter(|(_, entry)| {
        passes(filter, |text| {
            let node = &entry.node;
            node.node.to_string() == text
                || node.state.name().contains(text)
                || node.addresses.client.contains(text)
        })
    });
    let mut rows: Vec<(usize, usize)> = kept.map(|(at, _)| (at, 0)).collect();
    let leases = model.figures.leases(snapshot);
    let rate = |row: &(usize, usize)| model.rates.of(leases[row.0].0).unwrap_or_default();
    match order {
        1 => rows.sort_by_key(|row| Reverse(leases[row.0].1)),
        2 => rows.sort_by(|one, other| rate(other).bytes_in.total_cmp(&rate(one).bytes_in)),
        3 => {
            let cores = |row: &(usize, usize)| rate(row).cores.unwrap_or(0.0);
            rows.sort_by(|one, other| cores(other).total_cmp(&cores(one)));
        }
        _ => {}
    }
    rows
}

fn groups(model: &Model, filter: &str, order: usize) -> Vec<(usize, usize)> {
    let Some(GroupList { items, .. }) = model.group_list() else { return Vec::new() };
    let kept = items.iter().enumerate().filter(|(_, group)| {
        passes(filter, |text| group.group.contains(text) || group.state.contains(text))
    });
    let mut rows: Vec<(usize, usize)> = kept.map(|(at, _)| (at, 0)).collect();
    let risk = |group: &GroupSummary| group.risk.as_ref().map_or(u64::MAX, |risk| risk.in_ms);
    match order {
        1 => rows.sort_by_key(|row| Reverse(items[row.0].lag_records)),
        2 => rows.sort_by_key(|row| Reverse(items[row.0].lag_ms)),
        3 => rows.sort_by_key(|row| risk(&items[row.0])),
        _ => {}
    }
    rows
}

fn changes(model: &Model, filter: &str, folds: bool) -> Vec<(usize, usize)> {
    let mut lines = BTreeSet::new();
    let kept = model.changes.iter().enumerate().filter(|(_, change)| {
        let Change { level, subject, text, .. } = change;
        (!folds || lines.insert(change.line))
            && passes(filter, |wanted| {
                level.name() == wanted
                    || subject.to_string().contains(wanted)
                    || text.contains(wanted)
            })
    });
    let mut rows: Vec<_> = kept.map(|(at, _)| (at, 0)).collect();
    rows.reverse();
    rows
}

/// The operations of the snapshot, newest first.
#[must_use]
pub fn known_operations(model: &Model) -> &[Operation] {
    model.seen().and_then(|snapshot| snapshot.operations.as_deref()).unwrap_or_default()
}

fn operations(model: &Model, filter: &str) -> Vec<(usize, usize)> {
    let kept = known_operations(model).iter().enumerate().filter(|(_, operation)| {
        passes(filter, |text| {
            operation.verb.contains(text)
                || operation.subject.contains(text)
                || operation.actor.contains(text)
                || operation.state.name() == text
        })
    });
    kept.map(|(at, _)| (at, 0)).collect()
}

fn playbooks(model: &Model, filter: &str) -> Vec<(usize, usize)> {
    let has = |run: &PlaybookRun, text: &str| {
        run.name.contains(text)
            || run.run.to_string() == text
            || run.state.name() == text
            || run.verdict.words() == text
    };
    let runs = model.runs().iter().enumerate();
    let kept = runs.filter(|(_, run)| passes(filter, |text| has(run, text)));
    kept.map(|(at, _)| (at, 0)).collect()
}

/// Applies a filter: `text` must match, `!text` must not.
pub(super) fn passes(filter: &str, has: impl Fn(&str) -> bool) -> bool {
    let (wanted, text) = filter.strip_prefix('!').map_or((true, filter), |text| (false, text));
    text.is_empty() || has(text) == wanted
}

#[must_use]
pub fn leads_to(change: &Change) -> Option<PartitionName> {
    match &change.subject {
        Subject::Partition(name) => Some(name.clone()),
        Subject::Cluster | Subject::Node(_) | Subject::Topic(_) | Subject::Other(_) => None,
    }
}
