//! Reads partitions of a topic. Sends one Fetch at a time to each node, ahead of the caller.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};

use bytes::Bytes;
use tokio::{
    sync::mpsc,
    task::{JoinHandle, JoinSet},
};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        BrokerId, FetchRequest, FetchResponse, TopicName,
        fetch_request::{FetchPartition, FetchTopic},
        fetch_response::PartitionData,
    },
    protocol::StrBytes,
};

use crate::{
    client::{Client, Retry},
    error::Error,
    offsets::At,
    outcomes::{self, Isolation, Markers, Outcomes, Uncommitted},
    records::{Page, next_offset},
};

/// The greatest size of a response. A single larger batch is still returned whole.
const FETCH_BYTES_MAX: i32 = 8 << 20;
/// The greatest size of one partition in a response.
const PARTITION_BYTES_MAX: i32 = 2 << 20;
/// Pages that are kept for the caller. Together with one response per node, this limits the memory.
const PAGES_AHEAD: usize = 4;
/// How long a node may wait for new records.
const WAIT: Duration = Duration::from_millis(500);

/// Reads partitions of a topic.
///
/// The records of one partition are in order. Partitions take turns.
#[derive(Debug)]
pub struct Reader {
    pages: mpsc::Receiver<Result<Page, Error>>,
    task: JoinHandle<()>,
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Reader {
    /// Reads each partition from its offset in `from`. `until` has the offsets at which to stop;
    /// [`Reader::next`] returns `None` after them, and a partition that is missing in `until` is
    /// not read. Without `until`, the reader continues with records that are written later.
    /// Without `isolation`, it returns all records and does not look at their transactions.
    #[must_use]
    pub fn new(
        client: &Client,
        topic: &str,
        from: &BTreeMap<i32, i64>,
        until: Option<&BTreeMap<i32, i64>>,
        isolation: Option<Isolation>,
    ) -> Self {
        let end = |index| until.map_or(i64::MAX, |until| until.get(index).copied().unwrap_or(0));
        let places = from.iter().map(|(index, next)| {
            (
                *index,
                ConsumerPosition { next: *next, until: end(index), ..ConsumerPosition::default() },
            )
        });
        let (pages, taken) = mpsc::channel(PAGES_AHEAD);
        let fetcher = Fetcher {
            client: client.apart(),
            topic: topic.to_owned(),
            isolation,
            places: places.filter(|(_, place)| place.next < place.until).collect(),
            leaders: BTreeMap::new(),
            retry: client.retry(),
            pages,
        };
        Self { pages: taken, task: tokio::spawn(fetcher.run()) }
    }

    /// The next records, or `None` at the end.
    ///
    /// # Errors
    /// [`Error`]. The reader ends after it.
    pub async fn next(&mut self) -> Result<Option<Page>, Error> {
        self.pages.recv().await.transpose()
    }
}

/// The position in a partition.
#[derive(Debug, Default)]
struct ConsumerPosition {
    next: i64,
    until: i64,
    /// Offsets that were deleted before they were read. The next page reports them.
    deleted: i64,
    /// Whether a Fetch includes the partition now.
    is_fetched: bool,
    markers: Markers,
}

/// A Fetch that has ended.
struct FinishedFetch {
    node: i32,
    /// The partitions that it has named.
    partitions: Vec<i32>,
    response: Result<FetchResponse, Error>,
}

/// The task of a [`Reader`].
struct Fetcher {
    client: Client,
    topic: String,
    isolation: Option<Isolation>,
    places: BTreeMap<i32, ConsumerPosition>,
    leaders: BTreeMap<i32, i32>,
    retry: Retry,
    pages: mpsc::Sender<Result<Page, Error>>,
}

impl Fetcher {
    async fn run(mut self) {
        if let Err(why) = self.read().await {
            // The caller may have dropped the reader.
            drop(self.pages.send(Err(why)).await);
        }
    }

    async fn read(&mut self) -> Result<(), Error> {
        let mut under_way = JoinSet::new();
        let mut busy = BTreeSet::new();
        while !self.places.is_empty() {
            if self.leaders.is_empty() {
                let partitions: Vec<i32> = self.places.keys().copied().collect();
                self.leaders = self.client.leaders(&self.topic, &partitions).await?;
            }
            for (node, partitions) in self.fetchable(&busy) {
                let next =
                    |index: &i32| (*index, self.places.get(index).map_or(0, |place| place.next));
                let request = self.request(partitions.iter().map(next), self.is_committed_only());
                let client = self.client.clone();
                busy.insert(node);
                under_way.spawn(async move {
                    let within = client.limits().answer + WAIT;
                    let response = client.ask_node(node, &request, within).await;
                    FinishedFetch { node, partitions, response }
                });
            }
            let Some(joined) = under_way.join_next().await else {
                // All leaders are known and none is busy, so the metadata lacks a partition.
                return Err(Error::missing(format!("topic {}", self.topic)));
            };
            let Ok(FinishedFetch { node, partitions, response }) = joined else { return Ok(()) };
            busy.remove(&node);
            for index in partitions {
                if let Some(place) = self.places.get_mut(&index) {
                    place.is_fetched = false;
                }
            }
            let taken = match response {
                Ok(response) => self.take(node, response).await,
                Err(why) => Err(why),
            };
            match taken {
                Ok(true) => self.retry.reset(),
                Ok(false) => {}
                Err(why) => {
                    self.leaders.clear();
                    self.retry.pause(why).await?;
                }
            }
        }
        Ok(())
    }

    /// The partitions to fetch from each node that is not busy.
    fn fetchable(&mut self, busy: &BTreeSet<i32>) -> BTreeMap<i32, Vec<i32>> {
        let mut by_node = BTreeMap::<i32, Vec<i32>>::new();
        for (index, place) in &mut self.places {
            let Some(leader) = self.leaders.get(index) else { continue };
            if !place.is_fetched && !busy.contains(leader) {
                place.is_fetched = true;
                by_node.entry(*leader).or_default().push(*index);
            }
        }
        by_node
    }

    fn is_committed_only(&self) -> bool {
        self.isolation == Some(Isolation::Committed)
    }

    fn request(&self, from: impl Iterator<Item = (i32, i64)>, is_committed: bool) -> FetchRequest {
        let partition = |(index, offset)| {
            FetchPartition::default()
                .with_partition(index)
                .with_fetch_offset(offset)
                .with_partition_max_bytes(PARTITION_BYTES_MAX)
        };
        let topic = FetchTopic::default()
            .with_topic(TopicName(StrBytes::from_string(self.topic.clone())))
            .with_partitions(from.map(partition).collect());
        FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_wait_ms(i32::try_from(WAIT.as_millis()).unwrap_or(i32::MAX))
            .with_min_bytes(1)
            .with_isolation_level(is_committed.into())
            .with_max_bytes(FETCH_BYTES_MAX)
            .with_topics(vec![topic])
    }

    /// Passes the records of a response to the caller. Returns whether there were any.
    async fn take(&mut self, node: i32, response: FetchResponse) -> Result<bool, Error> {
        Error::check(response.error_code, None, || format!("topic {}", self.topic))?;
        let mut any = false;
        let mut failed = Ok(());
        for data in response.responses.into_iter().flat_map(|topic| topic.partitions) {
            let index = data.partition_index;
            let mut taken = self.take_partition(node, data).await;
            if taken.as_ref().is_err_and(|why| why.code() == Some(ResponseError::OffsetOutOfRange))
            {
                taken = self.after_deletion(index, taken).await;
            }
            match taken {
                Ok(some) => any |= some,
                // The other partitions of this response are still valid.
                Err(why) if why.is_passing() => failed = Err(why),
                Err(why) => return Err(why),
            }
        }
        failed.map(|()| any)
    }

    async fn take_partition(&mut self, node: i32, mut data: PartitionData) -> Result<bool, Error> {
        let index = data.partition_index;
        let is_committed_only = self.is_committed_only();
        let Some(from) = self.places.get(&index).map(|place| place.next) else { return Ok(false) };
        Error::check(data.error_code, None, || format!("{}/{index}", self.topic))?;
        let outcomes = self.outcomes(node, from, &mut data).await?;
        let about = || format!("{}/{index}", self.topic);
        let Some(place) = self.places.get_mut(&index) else { return Ok(false) };
        let batches = data.records.unwrap_or_default();
        let Some(next) = next_offset(&batches).filter(|next| *next > place.next) else {
            return if batches.is_empty() { Ok(false) } else { Err(unreadable(about(), &batches)) };
        };
        let page = Page {
            topic: self.topic.clone(),
            partition: index,
            end: data.high_watermark,
            next: next.min(place.until),
            deleted: std::mem::take(&mut place.deleted),
            wanted: (place.next, place.until),
            batches,
            outcomes,
            is_committed_only,
        };
        place.next = next;
        if place.next >= place.until {
            self.places.remove(&index);
        }
        // This fails only if the reader was dropped, and then the task is aborted.
        drop(self.pages.send(Ok(page)).await);
        Ok(true)
    }

    /// The uncommitted batches of `data`, which `node` has sent from the offset `from` on. It may
    /// replace `data` by another response from that offset.
    async fn outcomes(
        &mut self,
        node: i32,
        from: i64,
        data: &mut PartitionData,
    ) -> Result<Outcomes, Error> {
        let index = data.partition_index;
        let batches = data.records.clone().unwrap_or_default();
        if self.isolation.is_none() || !outcomes::has_transactions(&batches) {
            return Ok(Outcomes::new());
        }
        if !self.is_committed_only() {
            if from >= data.last_stable_offset {
                return self.read_ahead(node, index, from..data.high_watermark, &batches).await;
            }
            *data = self.fetch_one(node, (index, from), true).await?;
        }
        let list = data.aborted_transactions.take().unwrap_or_default();
        Ok(outcomes::listed(data.records.as_deref().unwrap_or_default(), list))
    }

    /// Searches `offsets`, at whose start `batches` are, for the markers of their transactions.
    async fn read_ahead(
        &mut self,
        node: i32,
        index: i32,
        offsets: Range<i64>,
        batches: &[u8],
    ) -> Result<Outcomes, Error> {
        // After an error the search begins again.
        let kept = self.places.get_mut(&index).map(|place| std::mem::take(&mut place.markers));
        let mut markers = kept.unwrap_or_default();
        markers.forget_before(offsets.start);
        markers.add(batches);
        let mut outcomes = markers.outcomes(batches);
        while outcomes.values().any(|outcome| *outcome == Uncommitted::Open)
            && let Some(next) = markers.next().filter(|next| offsets.contains(next))
        {
            let later =
                self.fetch_one(node, (index, next), false).await?.records.unwrap_or_default();
            if !later.is_empty() && next_offset(&later).is_none_or(|end| end <= next) {
                return Err(unreadable(format!("{}/{index}", self.topic), &later));
            }
            markers.add(&later);
            outcomes = markers.outcomes(batches);
        }
        self.places.entry(index).and_modify(|place| place.markers = markers);
        Ok(outcomes)
    }

    async fn fetch_one(
        &self,
        node: i32,
        from: (i32, i64),
        is_committed: bool,
    ) -> Result<PartitionData, Error> {
        let about = || format!("{}/{}", self.topic, from.0);
        let request = self.request([from].into_iter(), is_committed);
        let response =
            self.client.ask_node(node, &request, self.client.limits().answer + WAIT).await?;
        Error::check(response.error_code, None, about)?;
        let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let data = data.ok_or_else(|| Error::missing(about()))?;
        Error::check(data.error_code, None, about)?;
        Ok(data)
    }

    /// Continues at the log start offset if retention has deleted the next records.
    async fn after_deletion(
        &mut self,
        index: i32,
        out_of_range: Result<bool, Error>,
    ) -> Result<bool, Error> {
        let begin = self.client.offsets(&self.topic, &[index], At::Beginning).await?;
        let Some(place) = self.places.get_mut(&index) else { return Ok(false) };
        let begin = begin.get(&index).copied().unwrap_or(0);
        if begin <= place.next {
            return out_of_range;
        }
        place.deleted += begin.min(place.until) - place.next;
        place.next = begin;
        if place.next >= place.until {
            self.places.remove(&index);
        }
        Ok(true)
    }
}

/// The error for a response without a whole batch.
fn unreadable(about: String, batches: &Bytes) -> Error {
    let why = walrus_types::batch::BatchHeader::parse(batches).err();
    let why = why.map_or_else(|| "the node repeats old records".to_owned(), |why| why.to_string());
    Error::Records { about, why }
}
