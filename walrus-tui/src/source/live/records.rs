//! Reads the latest records of a partition from the client port. The admin API provides its
//! address.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use walrus_admin_client::Client;
use walrus_kafka_client::{
    At, Client as Kafka, Config, Error, Isolation, Limits, Reader, ResponseError,
};
use walrus_schema_client::Decoder;

use super::client_ports::ClientPorts;
use crate::{
    model::PartitionName,
    source::latest::{Item, PAGE_BYTES_MAX, PAGE_OFFSETS, Page, ReadError, Reading},
};

/// The time to connect to the client port of a node, for its response, and for retries.
const CLIENT_PORT_MAX: Duration = Duration::from_secs(3);

/// What to do next after each kind of error.
struct Hints {
    /// A client port cannot be reached.
    advertised: &'static str,
    no_leader: &'static str,
    no_permission: &'static str,
}

const ON_WALRUS: Hints = Hints {
    advertised: "Clients use the address that a node advertises: walrusd --client-advertise \
                 HOST:PORT. This machine must know its name and be able to reach it.",
    no_leader: "The leases screen shows the leader of each partition.",
    no_permission: "An administrator can allow it: walrusctl acl allow USER read topic:TOPIC",
};
const ON_KAFKA: Hints = Hints {
    advertised: "Clients use the address that a broker has in advertised.listeners. This machine \
                 must know its name and be able to reach it.",
    no_leader: "The tab Partitions shows the leader of each partition.",
    no_permission: "Reading records needs the permission Read on the topic.",
};

/// Reads records.
///
/// # Errors
/// The error and a hint for the user.
pub(super) async fn read(
    admin: &Client,
    ports: &ClientPorts,
    reading: &Reading,
) -> Result<Page, ReadError> {
    let kafka = connect(admin, ports).await?.only_looking();
    let registry =
        admin.registry().map_err(|why| ReadError { why: why.to_string(), next: None })?;
    let context = reading.search.as_ref().and_then(|(query, _)| query.schema_context.as_deref());
    let decoders = &mut Decoder::both(&registry, &reading.of.topic, context);
    let page = match (&reading.search, &reading.newest) {
        (Some((query, cursor)), _) => {
            super::search::step(&kafka, decoders, &reading.of, query, cursor.clone()).await
        }
        (None, Some(wanted)) => {
            super::newest::page(admin, &kafka, decoders, &reading.of.topic, wanted).await
        }
        (None, None) => page(&kafka, decoders, &reading.of, reading.before).await,
    };
    let hints = if admin.observer().is_some() { &ON_KAFKA } else { &ON_WALRUS };
    page.inspect_err(|_| ports.forget()).map_err(|why| unread(&reading.of, &why, hints))
}

/// Reads all configs of a topic.
///
/// # Errors
/// The error of the client port.
pub(super) async fn configs(admin: &Client, topic: &str) -> Result<Vec<Config>, ReadError> {
    let kafka = connect(admin, &ClientPorts::default()).await?.only_looking();
    kafka.topic_configs(topic).await.map_err(|why| ReadError { why: why.to_string(), next: None })
}

pub(super) async fn connect(admin: &Client, ports: &ClientPorts) -> Result<Kafka, ReadError> {
    if let Some(observer) = admin.observer() {
        return Ok(observer.kafka());
    }
    let addresses = ports.get(admin).await.map_err(|why| {
        let why = format!("Cannot get the address of a client port: {why}");
        ReadError { why, next: None }
    })?;
    if addresses.is_empty() {
        let why = "No node advertises a client port that can be reached from here.".to_owned();
        return Err(ReadError { why, next: Some(ON_WALRUS.advertised) });
    }
    let limits =
        Limits { connect: CLIENT_PORT_MAX, answer: CLIENT_PORT_MAX, retry: CLIENT_PORT_MAX };
    Ok(Kafka::new(addresses, limits).secured(admin.credentials().for_kafka()))
}

/// Adds a hint to an error.
fn unread(of: &PartitionName, error: &Error, hints: &Hints) -> ReadError {
    let next = match error.code() {
        Some(ResponseError::UnknownTopicOrPartition) => return ReadError::no_partition(of),
        Some(ResponseError::LeaderNotAvailable | ResponseError::NotLeaderOrFollower) => {
            Some(hints.no_leader)
        }
        Some(ResponseError::TopicAuthorizationFailed) => Some(hints.no_permission),
        _ => error.is_unreachable().then_some(hints.advertised),
    };
    ReadError { why: error.to_string(), next }
}

async fn page(
    kafka: &Kafka,
    decoders: &mut [Decoder; 2],
    of: &PartitionName,
    before: Option<i64>,
) -> Result<Page, Error> {
    let begin = offset(kafka, of, At::Beginning).await?;
    let end = offset(kafka, of, At::End).await?;
    let until = before.map_or(end, |before| before.min(end));
    let mut last = Last::new(begin.max(until.saturating_sub(PAGE_OFFSETS)));
    let at = |offset| BTreeMap::from([(of.partition.0, offset)]);
    let isolation = Some(Isolation::Uncommitted);
    let mut reader = Reader::new(kafka, &of.topic, &at(last.from), Some(&at(until)), isolation);
    while let Some(page) = reader.next().await? {
        page.visit(|record, uncommitted| {
            let decoded = decoders.each_mut().map(|decoder| decoder.decode(record));
            let item = Item::decoded(record, decoded);
            let producer_id = page.producer_at(item.offset);
            last.push(Item { partition: page.partition, uncommitted, producer_id, ..item });
            true
        })?;
    }
    Ok(Page { items: last.items.into(), from: last.from, begin, end, ..Page::default() })
}

async fn offset(kafka: &Kafka, of: &PartitionName, at: At) -> Result<i64, Error> {
    let index = of.partition.0;
    Ok(kafka.offsets(&of.topic, &[index], at).await?.get(&index).copied().unwrap_or(0))
}

/// Keeps the last records up to [`PAGE_BYTES_MAX`].
#[derive(Debug)]
struct Last {
    items: VecDeque<Item>,
    bytes: usize,
    /// All records from this offset on are in `items`.
    from: i64,
}

impl Last {
    const fn new(from: i64) -> Self {
        Self { items: VecDeque::new(), bytes: 0, from }
    }

    fn push(&mut self, item: Item) {
        self.bytes += item.bytes();
        self.items.push_back(item);
        while self.bytes > PAGE_BYTES_MAX
            && self.items.len() > 1
            && let Some(dropped) = self.items.pop_front()
        {
            self.bytes -= dropped.bytes();
            self.from = dropped.offset + 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{PartitionIndex, TimestampMs};

    use super::*;
    use crate::source::latest::Payload;

    #[test]
    fn large_records_leave_room_for_the_last_of_them() {
        // Records, bytes of each, and the first offset that stays.
        for (records, bytes, from) in [(100, 10, 0), (5, 1 << 20, 2), (1, 9 << 20, 0), (0, 0, 0)] {
            let mut last = Last::new(0);
            for offset in 0..records {
                last.push(Item {
                    offset,
                    timestamp: TimestampMs(0),
                    key: None,
                    value: Some(Payload::of(&vec![b'a'; bytes])),
                    headers: Vec::new(),
                    more_headers: 0,
                    producer_id: None,
                    uncommitted: None,
                    partition: 0,
                });
            }
            let offsets: Vec<i64> = last.items.iter().map(|item| item.offset).collect();
            assert_eq!(offsets, (from..records).collect::<Vec<_>>(), "{records} of {bytes} bytes");
            assert_eq!(last.from, from);
        }
    }

    #[test]
    fn an_error_says_what_to_do_next() {
        let of = PartitionName { topic: "orders".to_owned(), partition: PartitionIndex(1) };
        let refused = |code| Error::Refused { about: "orders/1".to_owned(), code, message: None };
        let unknown = "cannot be reached at kafka-2:9092, which it advertises: failed to lookup \
                       address information: Name or service not known";
        for (error, why, next) in [
            (
                refused(ResponseError::UnknownTopicOrPartition),
                "Partition orders/1 does not exist. Its topic may have been deleted.",
                "topics screen",
            ),
            (
                Error::Connect {
                    address: "127.0.0.1:9091".parse().unwrap(),
                    why: "Connection refused (os error 111)".to_owned(),
                },
                "cannot connect to 127.0.0.1:9091: Connection refused",
                "--client-advertise",
            ),
            (
                Error::Node { node: 2, why: unknown.to_owned() },
                "node 2 cannot be reached at kafka-2:9092, which it advertises",
                "must know its name",
            ),
            (refused(ResponseError::LeaderNotAvailable), "LEADER_NOT_AVAILABLE", "leases"),
        ] {
            let told = unread(&of, &error, &ON_WALRUS);
            assert!(told.why.contains(why), "{told:?}");
            assert!(told.next.is_some_and(|given| given.contains(next)), "{told:?}");
        }
    }
}
