//! A consumer of given partitions of one topic. It fetches from all their nodes at once.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::{Instant, sleep_until};
use walrus_types::TopicId;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        FetchRequest, FetchResponse,
        fetch_request::{FetchPartition, FetchTopic, ForgottenTopic},
        fetch_response::PartitionData,
    },
};

use super::{
    connection::{text, topic_name},
    error::Error,
    offsets::{NO_EPOCH, Position, validate},
    records::{self, Record},
    session::{ANSWER_MAX, Session},
    witness::Reader,
};
use crate::scenario::workloads::{Fetching, Isolation};

const WAIT_MS: i32 = 500;
const RESPONSE_BYTES_MAX: i32 = 4 << 20;
/// A poll without progress takes at least this long, so that a consumer cannot spin.
const IDLE_POLL_MIN: Duration = Duration::from_millis(50);
const TOPIC_IDS_SINCE: i16 = 13;
/// The session epochs of a Fetch that opens a session, and of one without a session.
const NEW_SESSION: i32 = 0;
const NO_SESSION: i32 = -1;

pub(crate) struct Consumer {
    topic: String,
    topic_id: TopicId,
    habits: Fetching,
    reader: Option<Reader>,
    /// By partition.
    places: BTreeMap<i32, ConsumerPosition>,
    /// By node. A session is taken out during a request, so that an error ends it.
    fetch_sessions: BTreeMap<i32, FetchSession>,
    /// Whether the last poll has made progress in a partition that has more.
    is_catching_up: bool,
}

struct ConsumerPosition {
    position: Position,
    /// The leader epoch in which the position was last found valid.
    validated_in: Option<i32>,
    /// The preferred read replica.
    follower: Option<i32>,
}

struct FetchSession {
    id: i32,
    next_epoch: i32,
    /// What the node remembers.
    wanted: Wanted,
}

/// By partition: the fetch offset, and the current leader epoch.
type Wanted = BTreeMap<i32, Position>;

/// What one poll has brought.
#[derive(Default)]
struct Harvest {
    records: Vec<Record>,
    errors: Vec<Error>,
    has_progress: bool,
}

impl Fetching {
    /// The habits of a consumer that reads from the leaders, and keeps no state there.
    pub(crate) const fn plain(isolation: Isolation) -> Self {
        let partition_bytes = 1 << 20;
        Self { isolation, version: 12, partition_bytes, epochs: false, sessions: false, rack: None }
    }
}

impl Consumer {
    /// With a `reader`, the consumer writes to the history.
    pub(crate) fn new(topic: &str, habits: Fetching, reader: Option<Reader>) -> Self {
        Self {
            topic: topic.to_owned(),
            topic_id: TopicId::default(),
            habits,
            reader,
            places: BTreeMap::new(),
            fetch_sessions: BTreeMap::new(),
            is_catching_up: false,
        }
    }

    /// Starts to read a partition, or continues somewhere else in it.
    pub(crate) fn seek(&mut self, partition: i32, position: Position) {
        if let Some(reader) = &self.reader {
            reader.starts(partition, position.offset);
        }
        self.places
            .insert(partition, ConsumerPosition { position, validated_in: None, follower: None });
    }

    pub(crate) fn stop(&mut self, partition: i32) {
        if self.places.remove(&partition).is_some()
            && let Some(reader) = &self.reader
        {
            reader.stops(partition);
        }
    }

    pub(crate) fn positions(&self) -> BTreeMap<i32, Position> {
        self.places.iter().map(|(partition, place)| (*partition, place.position)).collect()
    }

    /// Whether it reads this partition, and is before the offset `end` there.
    pub(crate) fn is_before(&self, partition: i32, end: i64) -> bool {
        self.places.get(&partition).is_some_and(|place| place.position.offset < end)
    }

    pub(super) const fn is_catching_up(&self) -> bool {
        self.is_catching_up
    }

    /// Fetches once from each node. An error that passes only makes the result shorter.
    pub(crate) async fn poll(&mut self, session: &mut Session) -> Result<Vec<Record>, Error> {
        let began = Instant::now();
        let mut harvest = Harvest::default();
        let mut by_node: BTreeMap<i32, Wanted> = BTreeMap::new();
        for partition in self.positions().into_keys() {
            match self.route(session, partition).await {
                Ok((node, from)) => {
                    by_node.entry(node).or_default().insert(partition, from);
                }
                Err(why) => harvest.errors.push(why),
            }
        }
        let mut requests = BTreeMap::new();
        let mut epochs = BTreeMap::new();
        for (node, wanted) in &by_node {
            let request = self.request(*node, wanted);
            epochs.insert(*node, request.session_epoch);
            requests.insert(*node, vec![request]);
        }
        self.is_catching_up = false;
        for mut exchange in session.exchange(self.habits.version, requests, ANSWER_MAX).await {
            let node = exchange.node;
            let wanted = by_node.remove(&node).unwrap_or_default();
            let Some(response) = exchange.responses.pop() else {
                harvest.errors.extend(exchange.error);
                self.leave_followers(&wanted);
                continue;
            };
            self.take_response(session, node, &response, &mut harvest);
            if response.error_code == 0 && response.session_id != 0 {
                let next_epoch = epochs[&node] + 1;
                let kept = FetchSession { id: response.session_id, next_epoch, wanted };
                self.fetch_sessions.insert(node, kept);
                session.count("fetches in a session");
            }
        }
        match Error::worst(harvest.errors) {
            Ok(()) if harvest.has_progress => {}
            Ok(()) => sleep_until(began + IDLE_POLL_MIN).await,
            Err(why) if harvest.has_progress => session.tolerate(why)?,
            Err(why) => session.back_off(why).await?,
        }
        Ok(harvest.records)
    }

    /// The node from which a partition is fetched, and what is requested there.
    async fn route(
        &mut self,
        session: &mut Session,
        partition: i32,
    ) -> Result<(i32, Position), Error> {
        let leader = session.leader(&self.topic, partition).await?;
        self.topic_id = leader.topic_id;
        let place = self.places.get_mut(&partition).expect("only its own partitions are polled");
        let mut from = Position::at(place.position.offset);
        if self.habits.epochs {
            if place.validated_in != Some(leader.epoch) && place.position.epoch != NO_EPOCH {
                validate(session, &self.topic, partition, leader, place.position).await?;
            }
            place.validated_in = Some(leader.epoch);
            from.epoch = leader.epoch;
        }
        Ok((place.follower.unwrap_or(leader.node), from))
    }

    fn request(&mut self, node: i32, wanted: &Wanted) -> FetchRequest {
        let first_epoch = if self.habits.sessions { NEW_SESSION } else { NO_SESSION };
        let none = FetchSession { id: 0, next_epoch: first_epoch, wanted: Wanted::new() };
        let known = self.fetch_sessions.remove(&node).unwrap_or(none);
        let mut changed = FetchTopic::default();
        let mut forgotten = ForgottenTopic::default();
        if self.habits.version >= TOPIC_IDS_SINCE {
            changed.topic_id = self.topic_id.0;
            forgotten.topic_id = self.topic_id.0;
        } else {
            changed.topic = topic_name(&self.topic);
            forgotten.topic = topic_name(&self.topic);
        }
        for (partition, from) in wanted {
            if known.wanted.get(partition) != Some(from) {
                let asked = FetchPartition::default()
                    .with_partition(*partition)
                    .with_fetch_offset(from.offset)
                    .with_current_leader_epoch(from.epoch)
                    .with_partition_max_bytes(self.habits.partition_bytes);
                changed.partitions.push(asked);
            }
        }
        let gone = known.wanted.into_keys().filter(|partition| !wanted.contains_key(partition));
        forgotten.partitions.extend(gone);
        let mut request = FetchRequest::default()
            // A poll waits for all nodes, so an idle one would slow down the others.
            .with_max_wait_ms(if self.is_catching_up { 0 } else { WAIT_MS })
            .with_min_bytes(1)
            .with_max_bytes(RESPONSE_BYTES_MAX)
            .with_isolation_level(self.habits.isolation as i8)
            .with_session_id(known.id)
            .with_session_epoch(known.next_epoch)
            .with_rack_id(text(self.habits.rack.as_deref().unwrap_or_default()));
        if !changed.partitions.is_empty() {
            request.topics.push(changed);
        }
        if !forgotten.partitions.is_empty() {
            request.forgotten_topics_data.push(forgotten);
        }
        request
    }

    fn leave_followers(&mut self, wanted: &Wanted) {
        for (partition, place) in &mut self.places {
            if wanted.contains_key(partition) {
                place.follower = None;
            }
        }
    }

    fn take_response(
        &mut self,
        session: &Session,
        node: i32,
        response: &FetchResponse,
        harvest: &mut Harvest,
    ) {
        let about = format!("Fetch of {} at node {node}", self.topic);
        harvest.errors.extend(Error::check(response.error_code, about).err());
        for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
            if let Err(why) = self.take_partition(session, node, data, harvest) {
                harvest.errors.push(why);
            }
        }
    }

    fn take_partition(
        &mut self,
        session: &Session,
        node: i32,
        data: &PartitionData,
        harvest: &mut Harvest,
    ) -> Result<(), Error> {
        let partition = data.partition_index;
        let about = format!("Fetch of {}/{partition} at node {node}", self.topic);
        let Some(place) = self.places.get_mut(&partition) else {
            return Err(Error::Invalid(format!("{about}: the partition was not requested")));
        };
        let from = place.position.offset;
        if let Err(why) = Error::check(data.error_code, format!("{about} from offset {from}")) {
            let was_follower = place.follower.take().is_some();
            if session.damage_explains(&why) {
                session.cluster.corrupt_fetches.update(|count| count + 1);
                return Err(Error::Excused(why.to_string()));
            }
            // The Java consumer believes only the leader that an offset is out of range.
            if was_follower && why.code() == Some(ResponseError::OffsetOutOfRange) {
                return Err(Error::Excused(why.to_string()));
            }
            return Err(why);
        }
        if data.preferred_read_replica.0 >= 0 {
            place.follower = Some(data.preferred_read_replica.0);
            return Ok(());
        }
        let isolation = self.habits.isolation;
        let received = records::decode(data, isolation, &mut place.position)
            .map_err(|why| Error::Invalid(format!("{about} from offset {from}: {why}")))?;
        if place.position.offset > from {
            harvest.has_progress = true;
            self.is_catching_up |= place.position.offset < records::readable_end(data, isolation);
            if place.follower.is_some() {
                session.count("follower reads");
            }
        }
        for record in received {
            if let Some(reader) = &self.reader {
                reader.read(&record);
            }
            harvest.records.push(record);
        }
        Ok(())
    }
}
