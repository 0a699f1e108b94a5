//! Parses the parameters of a stream: kinds of messages, filters, interval, start.

use std::{collections::BTreeSet, sync::Arc};

use axum::http::{HeaderMap, Uri};
use walrus_admin_api::{
    ApiError, Code,
    event::Event,
    snapshot::{NodeStatsList, Snapshot},
};
use walrus_types::{NodeId, PartitionIndex};

use super::{
    super::{
        answer::{node_id, parameters},
        partitions::index_of,
    },
    lists::List,
};

/// The limits of `every_ms`.
pub(super) const EVERY_MS: (u64, u64) = (250, 60_000);
/// The default of `every_ms`.
const EVERY_MS_DEFAULT: u64 = 1_000;
/// The values of `kinds`. Lists cost requests to other nodes, so they are only sent if named.
const KINDS: [&str; 5] = ["snapshot", "event", "vitals", List::Groups.kind(), List::Clients.kind()];
/// Names in one parameter, at most.
const NAMES_MAX: usize = 100;
/// The header with which a client continues a stream.
const LAST_EVENT_ID: &str = "last-event-id";

/// The parameters of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Subscription {
    /// Complete snapshots and changes.
    pub(super) snapshots: bool,
    pub(super) events: bool,
    /// Node stats between two snapshots.
    pub(super) vitals: bool,
    /// Requested lists, indexed by [`List::place`].
    pub(super) lists: [bool; List::ALL.len()],
    /// The least time between two snapshots.
    pub(super) every_ms: u64,
    /// The metadata version that the client has.
    pub(super) after: Option<u64>,
    pub(super) only: Only,
}

/// Filters. Each set restricts its own kind of thing; the others are not affected.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Only {
    topics: Option<BTreeSet<String>>,
    partitions: Option<BTreeSet<(String, PartitionIndex)>>,
    nodes: Option<BTreeSet<NodeId>>,
}

impl Subscription {
    /// Parses the query and the headers.
    ///
    /// # Errors
    /// The parameter that is invalid.
    pub(super) fn read(uri: &Uri, headers: &HeaderMap) -> Result<Self, ApiError> {
        let known = ["kinds", "topics", "partitions", "nodes", "every_ms", "after"];
        let given = parameters(uri, &known)?;
        let text = |name: &str| given.get(name).cloned();
        let names = |name: &str| given.get(name).map(|value| list(name, value)).transpose();
        let kinds = names("kinds")?;
        let wants = |kind: &str| {
            kinds.as_ref().is_none_or(|kinds| kinds.iter().any(|wanted| wanted == kind))
        };
        for kind in kinds.iter().flatten() {
            if !KINDS.contains(&kind.as_str()) {
                let why = format!("kinds: {kind:?} is not one of {}", KINDS.join(", "));
                return Err(ApiError::new(Code::BadRequest, why));
            }
        }
        let every_ms = number("every_ms", text("every_ms"))?.unwrap_or(EVERY_MS_DEFAULT);
        if !(EVERY_MS.0..=EVERY_MS.1).contains(&every_ms) {
            let (least, most) = EVERY_MS;
            let why = format!("every_ms: {every_ms} is not between {least} and {most}");
            return Err(ApiError::new(Code::BadRequest, why));
        }
        let partitions =
            names("partitions")?.map(|all| all.iter().map(|name| place(name)).collect());
        let nodes = names("nodes")?.map(|all| all.iter().map(|name| node_id(name)).collect());
        // A client that reconnects uses the same URL and sends its last id in the header.
        let last = headers.get(LAST_EVENT_ID).map(|value| {
            let value = value.to_str().unwrap_or("?").to_owned();
            number(LAST_EVENT_ID, Some(value).filter(|value| !value.is_empty()))
        });
        let after = match last.transpose()?.flatten() {
            Some(last) => Some(last),
            None => number("after", text("after"))?,
        };
        Ok(Self {
            snapshots: wants("snapshot"),
            events: wants("event"),
            vitals: wants("vitals"),
            lists: List::ALL.map(|list| kinds.is_some() && wants(list.kind())),
            every_ms,
            after,
            only: Only {
                topics: names("topics")?.map(|all| all.into_iter().collect()),
                partitions: partitions.transpose()?,
                nodes: nodes.transpose()?,
            },
        })
    }
}

fn list(name: &str, value: &str) -> Result<Vec<String>, ApiError> {
    let all: Vec<String> =
        value.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect();
    let why = match all.len() {
        0 => format!("{name}: the list is empty"),
        1..=NAMES_MAX => return Ok(all),
        more => format!("{name}: {more} names exceed the limit of {NAMES_MAX}"),
    };
    Err(ApiError::new(Code::BadRequest, why).hint("leave the parameter out to receive everything"))
}

fn number(name: &str, value: Option<String>) -> Result<Option<u64>, ApiError> {
    let Some(value) = value else { return Ok(None) };
    let read = value.parse().map(Some);
    read.map_err(|_error| {
        ApiError::new(Code::BadRequest, format!("{name}: {value:?} is not a number"))
    })
}

fn place(given: &str) -> Result<(String, PartitionIndex), ApiError> {
    let wrong =
        || ApiError::new(Code::BadRequest, format!("partitions: {given:?} is not TOPIC/PARTITION"));
    let (topic, index) = given.rsplit_once('/').ok_or_else(wrong)?;
    Ok((topic.to_owned(), index_of(index).map_err(|_error| wrong())?))
}

impl Only {
    /// Identifies the filters: clients with equal keys receive the same bytes.
    pub(super) fn key(&self) -> String {
        if *self == Self::default() { String::new() } else { format!("{self:?}") }
    }

    fn has_topic(&self, topic: &str) -> bool {
        let of_topic = self.topics.as_ref().map(|topics| topics.contains(topic));
        let of_one = self.partitions.as_ref().map(|all| all.iter().any(|(name, _)| name == topic));
        of_topic.unwrap_or(of_one.is_none()) || of_one.unwrap_or(false)
    }

    fn has_partition(&self, topic: &str, partition: PartitionIndex) -> bool {
        let of_topic = self.topics.as_ref().map(|topics| topics.contains(topic));
        let of_one =
            self.partitions.as_ref().map(|all| all.contains(&(topic.to_owned(), partition)));
        of_topic.unwrap_or(of_one.is_none()) || of_one.unwrap_or(false)
    }

    fn has_node(&self, node: NodeId) -> bool {
        self.nodes.as_ref().is_none_or(|nodes| nodes.contains(&node))
    }

    /// Whether an event passes the filters.
    pub(super) fn wants(&self, event: &Event) -> bool {
        match (&event.topic, event.partition, event.node) {
            (Some(topic), Some(partition), _) => self.has_partition(topic, partition),
            (Some(topic), None, _) => self.has_topic(topic),
            (None, _, Some(node)) => self.has_node(node),
            (None, _, None) => true,
        }
    }

    /// Removes what does not pass the filters.
    pub(super) fn of(&self, snapshot: &mut Snapshot) {
        snapshot.nodes.retain(|entry| self.has_node(entry.node.node));
        if self.topics.is_none() && self.partitions.is_none() {
            return;
        }
        snapshot.gone.retain(|topic| self.has_topic(topic));
        snapshot.topics.retain_mut(|topic| {
            let topic = Arc::make_mut(topic);
            topic.partitions.retain(|entry| self.has_partition(&topic.topic, entry.partition));
            self.has_topic(&topic.topic)
        });
    }

    /// Removes nodes that do not pass the filters.
    pub(super) fn of_vitals(&self, list: &mut NodeStatsList) {
        list.items.retain(|entry| self.has_node(entry.node));
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;
    use walrus_admin_api::event::{EventKind, Seen, Severity};
    use walrus_types::TimestampMs;

    use super::*;

    fn read(query: &str, last: Option<&str>) -> Result<Subscription, String> {
        let uri: Uri = format!("/v1/stream?{query}").parse().unwrap();
        let mut headers = HeaderMap::new();
        if let Some(last) = last {
            headers.insert(LAST_EVENT_ID, HeaderValue::from_str(last).unwrap());
        }
        Subscription::read(&uri, &headers).map_err(|why| why.message)
    }

    #[test]
    fn the_default_is_everything_once_a_second_from_now_on() {
        let subscription = read("", None).unwrap();
        assert!(subscription.snapshots && subscription.events && subscription.vitals);
        assert_eq!(subscription.lists, [false, false], "they cost requests to other nodes");
        assert_eq!(read("kinds=client,event", None).unwrap().lists, [false, true]);
        assert_eq!(
            (subscription.every_ms, subscription.after, subscription.only.key()),
            (1_000, None, String::new())
        );
        let subscription = read("kinds=event&every_ms=250&after=7", None).unwrap();
        assert!(!subscription.snapshots && subscription.events && !subscription.vitals);
        assert_eq!((subscription.every_ms, subscription.after), (250, Some(7)));
        assert_eq!(read("kinds=event%2Cvitals&after=7", Some("9")).unwrap().after, Some(9));
        assert_eq!(read("after=7", Some("")).unwrap().after, Some(7));
    }

    #[test]
    fn an_error_names_the_invalid_parameter() {
        let many = format!("nodes={}", vec!["1"; 101].join(","));
        for (query, last, name) in [
            ("kinds=snapshots", None, "kinds"),
            ("kinds=", None, "kinds"),
            ("kind=event", None, "kind"),
            ("every_ms=249", None, "every_ms"),
            ("every_ms=60001", None, "every_ms"),
            ("every_ms=-1", None, "every_ms"),
            ("after=x", None, "after"),
            ("after=18446744073709551616", None, "after"),
            ("", Some("x"), "last-event-id"),
            ("partitions=a", None, "partitions"),
            ("partitions=a/x", None, "partitions"),
            ("nodes=x", None, "node id"),
            (many.as_str(), None, "nodes"),
            ("topics=%f", None, "topics"),
        ] {
            let why = read(query, last).expect_err(query);
            assert!(why.contains(name), "{query}: {why}");
        }
    }

    #[test]
    fn each_filter_restricts_its_own_kind_of_thing() {
        let only = |query: &str| read(query, None).unwrap().only;
        let event = |topic: Option<&str>, partition: Option<i32>, node: Option<i32>| {
            let seen = Seen { version: 1, at_ms: TimestampMs(0) };
            Event {
                topic: topic.map(str::to_owned),
                partition: partition.map(PartitionIndex),
                node: node.map(NodeId),
                ..Event::new(seen, EventKind::Lease, Severity::Info, "x".into(), "x", "x")
            }
        };
        let all = [
            event(Some("a"), Some(0), Some(1)),
            event(Some("a"), Some(1), Some(2)),
            event(Some("b"), Some(0), Some(1)),
            event(Some("b"), None, None),
            event(None, None, Some(2)),
            event(None, None, None),
        ];
        for (query, expected) in [
            ("", "yyyyyy"),
            ("topics=a", "yy--yy"),
            ("partitions=a/1", "-y--yy"),
            ("topics=b&partitions=a/1", "-yyyyy"),
            ("nodes=n1", "yyyy-y"),
        ] {
            let only = only(query);
            let found: String =
                all.iter().map(|event| if only.wants(event) { 'y' } else { '-' }).collect();
            assert_eq!(found, expected, "{query}");
        }
    }
}
