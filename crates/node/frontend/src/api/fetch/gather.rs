//! Reads the partitions of one Fetch until `min_bytes` are available or `max_wait_ms` is over.

mod idle;
mod observe;
mod pass;
mod response;

use std::{pin::pin, sync::Arc, time::Duration};

use tokio::{sync::Notify, time::Instant};
use walrus_admin_api::usage::Stage;
use walrus_broker::{
    TopicView,
    partition::{
        Attempt, EpochDeadline,
        aborted::aborted_in,
        read::{self, FetchFailure, ReadSource},
        registry::Unavailable,
        remote_read,
        served::Served,
    },
    pool::Charge,
};
use walrus_metadata::Chain;
use walrus_replication::UptimeMs;
use walrus_storage::segment::{CHUNK_BYTES_MAX, Chunk, HeldFor};
use walrus_types::{Epoch, NodeId, Offset, TopicPartition, batch};
use walrus_wire::{
    fetch::Aborted,
    kafka_protocol::{messages::FetchRequest, protocol::StrBytes},
};

use super::{
    compacted,
    labels::labelled,
    sessions::{Key, PartitionRequest, Scope, TopicKey},
};
use crate::{
    api::Head,
    codes::Refusal,
    frontend::Frontend,
    net::{clients::Connection, local_endpoint::LocalEndpoint, replies::Frames},
};

/// Largest response, whatever the client requests (Kafka's broker config `fetch.max.bytes`).
pub(crate) const ANSWER_BYTES_MAX: usize = 55 << 20;
/// Longest wait, whatever the client requests.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(300);
/// Longest wait for the bucket, whatever the client requests (Kafka's `remote.fetch.max.wait.ms`).
pub(crate) const BUCKET_WAIT_MAX: Duration = Duration::from_millis(500);
/// The delay of a response for which the node has no memory to wait longer.
const SHORT_WAIT: Duration = Duration::from_millis(200);
/// Why a partition that has records gives none.
pub(crate) const SLOW_BUCKET: &str = "its records do not arrive from the bucket";
pub(crate) const NO_MEMORY: &str =
    "responses that clients do not read take all the memory for responses";
/// The isolation level `read_committed`.
pub(crate) const READ_COMMITTED: i8 = 1;

/// One Fetch request in progress.
pub(super) struct Gathering {
    frontend: Arc<Frontend>,
    local: LocalEndpoint,
    /// The client, to attribute the memory of its records to.
    whose: HeldFor,
    connection: Arc<Connection>,
    head: Head,
    scope: Scope,
    bytes_min: usize,
    bytes_max: usize,
    /// Whether the client reads with `read_committed` and needs the list of aborted transactions.
    committed_only: bool,
    /// `client.rack`; empty if the client has none.
    rack: StrBytes,
    deadline: Instant,
    bucket_deadline: Instant,
    patience: EpochDeadline,
    /// When the request arrived, until the first pass has confirmed its leaders.
    unconfirmed_since: Option<UptimeMs>,
}

/// The result of one partition in a pass.
struct PartitionRead {
    key: Key,
    wanted: PartitionRequest,
    topic: Option<TopicView>,
    outcome: Result<Records, Refusal>,
    partition: Option<Served>,
}

/// The records of a partition for this response.
#[derive(Default)]
struct Records {
    pieces: Vec<bytes::Bytes>,
    /// The size that counts for `min_bytes` and `max_bytes`.
    total: usize,
    offsets: u64,
    /// The offset that the client asks for after these.
    next: Offset,
    commit: Offset,
    last_stable: Offset,
    aborted: Vec<Aborted>,
    /// The follower from which the client should read instead.
    nearer: Option<NodeId>,
    /// Why there are no records, although the partition has some.
    held_up: Option<&'static str>,
    /// The partition has more records than these.
    has_more: bool,
    /// Its next batch was read, and is larger than the room in the response.
    did_not_fit: bool,
    log_start: Offset,
}

/// One read of the partitions that are due.
struct ReadPass {
    found: Vec<PartitionRead>,
    total: usize,
    /// The response is due at once: for an error or a nearer replica, or because a partition has
    /// more than it could give. To wait for new records would not help then.
    is_due: bool,
    /// The memory of the records, held until they are sent.
    charges: Vec<Charge>,
    /// The records have to be read again for the response.
    has_dropped_records: bool,
}

impl ReadPass {
    /// A request that waits holds no memory. Its records are few, or it would not wait.
    fn drop_records(&mut self) {
        for found in &mut self.found {
            if let Ok(records) = &mut found.outcome {
                self.has_dropped_records |= !std::mem::take(&mut records.pieces).is_empty();
            }
        }
        self.charges.clear();
    }
}

impl Gathering {
    pub(super) fn new(
        frontend: Arc<Frontend>,
        local: LocalEndpoint,
        connection: Arc<Connection>,
        head: Head,
        request: &FetchRequest,
        scope: Scope,
    ) -> Self {
        let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
        let bytes_max = usize::try_from(request.max_bytes).unwrap_or(0).min(ANSWER_BYTES_MAX);
        let bytes_max = bytes_max.min(head.throttle.fetch_bytes_max());
        let of_turn = connection.account().map_or(usize::MAX, |account| account.fetch_bytes_max());
        let bytes_max = bytes_max.min(of_turn);
        Self {
            unconfirmed_since: Some(frontend.broker.clock.uptime()),
            frontend,
            local,
            whose: Arc::<Connection>::clone(&connection),
            connection,
            head,
            rack: request.rack_id.clone(),
            scope,
            bytes_min: usize::try_from(request.min_bytes).unwrap_or(0),
            bytes_max,
            committed_only: request.isolation_level == READ_COMMITTED,
            deadline: Instant::now() + wait.min(WAIT_MAX),
            bucket_deadline: Instant::now() + BUCKET_WAIT_MAX,
            patience: EpochDeadline::new(),
        }
    }

    /// Reads until there is enough or `wait_ended` completes, and encodes the response.
    pub(super) async fn answer(
        self,
        received: Instant,
        wait_ended: impl Future<Output = ()>,
    ) -> Frames {
        let (frames, due) = self.gather(received, wait_ended).await;
        if let Some(due) = due {
            tokio::time::sleep_until(due).await;
        }
        frames
    }

    /// Also returns when the response is due, if it was made early to save memory. Sent at once, it
    /// would make the client ask again without a pause.
    async fn gather(
        mut self,
        received: Instant,
        wait_ended: impl Future<Output = ()>,
    ) -> (Frames, Option<Instant>) {
        let mut wait_ended = pin!(wait_ended);
        let began = Instant::now();
        let mut pass = self.read_due().await;
        self.unconfirmed_since = None;
        let mut reading = began.elapsed();
        let mut due = None;
        let written_at = pass.first_timestamp();
        let mut held_since = None;
        while !self.is_enough(&pass) && Instant::now() < self.deadline {
            if pass.total > 0 {
                held_since.get_or_insert_with(Instant::now);
            }
            let waiting = self.frontend.overload.waiting_fetches.admit(pass.found.len());
            let Some(_waiting) = waiting else {
                due = Some(self.deadline.min(Instant::now() + SHORT_WAIT));
                break;
            };
            let news = Arc::new(Notify::new());
            // `watch` also reports commits since the partitions were read.
            let quiet = pass.found.iter().all(|found| match &found.partition {
                Some(partition) => partition.watch(found.watch_from(), &news),
                None => true,
            });
            let mut is_over = false;
            if quiet && self.scope.watch_idle(&news) {
                pass.drop_records();
                is_over = tokio::select! {
                    () = news.notified() => false,
                    () = tokio::time::sleep_until(self.deadline) => true,
                    () = self.frontend.broker.draining() => true,
                    () = &mut wait_ended => true,
                };
            }
            // No partition has records, so reading all of them again would find none.
            if is_over && !pass.has_dropped_records {
                break;
            }
            drop(pass);
            self.patience = EpochDeadline::new();
            let again = Instant::now();
            pass = self.read_due().await;
            reading += again.elapsed();
            if is_over {
                break;
            }
        }
        self.count(&pass);
        self.observe_response(
            &pass,
            written_at,
            held_since.map_or(Duration::ZERO, |since| since.elapsed()),
        );
        self.report_errors(&pass);
        let frames = self.build(pass);
        self.frontend.broker.metrics.request_took(self.head.api, received.elapsed());
        let stages = [
            (Stage::Quota, self.head.throttle.pause()),
            (Stage::Queue, began - received),
            (Stage::Read, reading),
        ];
        self.connection.tally().fetch.record(&stages);
        (frames, due)
    }

    fn count(&self, pass: &ReadPass) {
        let mut tally = self.connection.tally();
        let now = self.frontend.broker.clock.uptime();
        for PartitionRead { key, topic, outcome, wanted, .. } in &pass.found {
            let topic = topic.as_ref().map(TopicView::id).unwrap_or_default();
            let id = TopicPartition { topic, partition: walrus_types::PartitionIndex(key.1) };
            match outcome {
                Ok(Records { total: 0, .. }) => {}
                Ok(records) => {
                    tally.read(id, records.offsets, records.total);
                    let end = Offset(wanted.from.0.saturating_add_unsigned(records.offsets));
                    self.connection.fetch_positions.lock().served(id, wanted.from..end, now);
                }
                Err(refusal) => tally.read_failed(id, refusal.code),
            }
        }
    }

    fn report_errors(&self, pass: &ReadPass) {
        let mut errors = self.head.errors();
        for PartitionRead { key: (topic, _), outcome, .. } in &pass.found {
            let Err(Refusal { code, message, .. }) = outcome else { continue };
            match topic {
                TopicKey::Name(name) => errors.of_topic(name, code.code(), Some(message)),
                TopicKey::Id(id) => errors.of_topic_or_id("", *id, code.code(), Some(message)),
            }
        }
    }

    fn is_enough(&self, pass: &ReadPass) -> bool {
        pass.is_due || pass.total >= self.bytes_min || self.scope.is_empty()
    }

    /// Reads all partitions but the idle ones of a session.
    async fn read_due(&self) -> ReadPass {
        let count = self.scope.update_due(self.session_view(), std::time::Instant::now());
        let account = self.connection.account();
        let _reading = self.frontend.overload.waiting_fetches.admit_read(account, count).await;
        let wanted = self.scope.due();
        self.frontend.broker.metrics.fetch_read(wanted.len());
        let is_first_pass = self.unconfirmed_since.is_some();
        if is_first_pass {
            self.load_partitions(&wanted).await;
        }
        let mut pass = self.pass(&wanted).await;
        if is_first_pass {
            self.observe_first_pass(&pass);
        }
        self.remove_idle(&mut pass);
        pass
    }

    async fn load_partitions(&self, wanted: &[(Key, PartitionRequest)]) {
        for of_one_topic in wanted.chunk_by(|(a, _), (b, _)| a.0 == b.0) {
            if let Ok(view) = self.view(&of_one_topic[0].0.0) {
                let indexes = of_one_topic.iter().map(|(key, _)| key.1);
                self.frontend.broker.load_partitions(&view, indexes).await;
            }
        }
    }

    /// Reads one partition, with at most `left` bytes unless it is the `first` that has records.
    async fn read_partition(
        &self,
        (key, wanted): &(Key, PartitionRequest),
        left: usize,
        first: bool,
    ) -> (PartitionRead, Option<Charge>) {
        let (topic, opened) = self.open(key, wanted.from).await;
        let (partition, read) = match opened {
            Ok(partition) => {
                let mut read = self.read(&partition, *wanted, left, first).await;
                if matches!(read, Err(FetchFailure::Storage(_))) {
                    // Retention or compaction may have removed the segment during the read.
                    read = self.read(&partition, *wanted, left, first).await;
                }
                self.note(partition.id(), wanted.from, &read);
                (Some(partition), read.map_err(|why| Refusal::from(&why)))
            }
            Err(refusal) => (None, Err(refusal)),
        };
        let (outcome, charge) = match read {
            Ok((records, charge)) => (Ok(records), charge),
            Err(refusal) => (Err(refusal), None),
        };
        (PartitionRead { key: key.clone(), wanted: *wanted, topic, outcome, partition }, charge)
    }

    /// Records whether the client can continue, for the health check.
    fn note<T>(&self, id: TopicPartition, from: Offset, read: &Result<(Records, T), FetchFailure>) {
        let attempt =
            if self.committed_only { Attempt::ReadCommitted(from) } else { Attempt::Read(from) };
        match read {
            Ok((Records { held_up: Some(why), .. }, _)) => {
                self.frontend.broker.note_failure(id, attempt, why);
            }
            // The response was full before this partition had its turn.
            Ok((Records { total: 0, has_more: true, .. }, _)) => {}
            read => self.frontend.broker.note_outcome(id, attempt, read),
        }
    }

    fn view(&self, topic: &TopicKey) -> Result<TopicView, Refusal> {
        let access = &self.head.access;
        match topic {
            TopicKey::Name(name) => self.frontend.topic_for(access, name),
            TopicKey::Id(id) => self.frontend.topic_for_id(access, walrus_types::TopicId(*id)),
        }
    }

    async fn open(&self, key: &Key, from: Offset) -> (Option<TopicView>, Result<Served, Refusal>) {
        let (topic, index) = key;
        match self.view(topic) {
            Ok(view) => {
                let broker = &self.frontend.broker;
                let opened =
                    Served::open(broker, &view, *index, &self.rack, from, self.patience).await;
                (Some(view), opened.map_err(|why| Refusal::from(&why)))
            }
            Err(refusal) => (None, Err(refusal)),
        }
    }

    /// Checks that this node may serve the partition at the epoch that the client knows.
    async fn check_role(
        &self,
        partition: &Served,
        wanted: PartitionRequest,
    ) -> Result<(), FetchFailure> {
        if let Served::Leader(partition) = partition {
            match self.unconfirmed_since {
                Some(at) => partition.confirm_fetch(wanted.from, at).await?,
                None => partition.check_lease()?,
            }
        }
        let judge = if self.rack.is_empty() { Chain::judge } else { Chain::judge_with_rack };
        partition
            .check_epoch(&self.frontend.broker, wanted.leader_epoch, judge, self.patience)
            .await?;
        Ok(())
    }

    async fn read(
        &self,
        partition: &Served,
        wanted: PartitionRequest,
        left: usize,
        first: bool,
    ) -> Result<(Records, Option<Charge>), FetchFailure> {
        self.check_role(partition, wanted).await?;
        // Read the high watermark before the chain, so that the chain covers all committed offsets.
        let marks = partition.marks(&self.frontend.broker, wanted.from)?;
        let metadata = self.frontend.broker.metadata();
        let chain = metadata.partition(partition.id()).ok_or(Unavailable::Unknown)?;
        let log_start = marks.log_start.max(chain.log_start());
        let nearer = partition.nearer(&metadata, chain, &self.rack, wanted.from);
        let mut records = Records {
            commit: marks.high_watermark,
            last_stable: marks.last_stable.max(log_start),
            log_start,
            // Clients do not follow a redirection to a node that Metadata does not name.
            nearer: nearer.filter(|node| self.frontend.lists(&metadata, partition.id(), *node)),
            ..Records::default()
        };
        if records.nearer.is_some() {
            return Ok((records, None));
        }
        let readable = if self.committed_only { marks.stable_only() } else { marks };
        let store = &self.frontend.broker.store;
        let id = partition.id();
        let Some(mut place) = read::locate(store, chain, id, readable, wanted.from, &self.whose)?
        else {
            return Ok((records, None));
        };
        records.has_more = true;
        if left == 0 && !first {
            return Ok((records, None));
        }
        let bytes_max = wanted.bytes_max.min(left);
        let reserved = self.connection.reserve_for_records(bytes_max.min(CHUNK_BYTES_MAX), first);
        let Some(mut charge) = reserved.await else {
            // This response is sent with the records that it has.
            return Ok((Records { held_up: first.then_some(NO_MEMORY), ..records }, None));
        };
        let mut from = wanted.from;
        let mut chunk = loop {
            let until = Some(self.bucket_deadline);
            let read =
                remote_read::read_until(&self.frontend.broker, &place, from, bytes_max, until);
            let Some(mut chunk) = read.await? else {
                return Ok((Records { held_up: Some(SLOW_BUCKET), ..records }, None));
            };
            read_on(&place, &mut chunk, bytes_max, &mut charge).await;
            compacted::keep_records(&mut chunk);
            if chunk.total > 0 || chunk.next >= readable.high_watermark {
                break chunk;
            }
            from = chunk.next;
            place = read::locate(store, chain, id, readable, from, &self.whose)?
                .ok_or(Unavailable::NotLeader)?;
        };
        // As in Kafka, a batch over the limit is returned only if it is the first of the response.
        if !first && chunk.total > left {
            return Ok((Records { did_not_fit: true, ..records }, None));
        }
        // A compacted segment may have markers, but it has no aborted records.
        let is_compacted = place.segment.id().revision > 0;
        if self.committed_only && !is_compacted && has_transactions(&chunk.bytes) {
            let found = aborted_in(&self.frontend.broker, partition, from..chunk.next).await?;
            records.aborted = found.iter().map(listed).collect();
            compacted::end_at_abort_of_all(&mut chunk, &found);
        }
        records.has_more = chunk.next < readable.high_watermark;
        let chain =
            remote_read::unfolded_at(&self.frontend.broker, partition.id(), chain, from).await?;
        // An entry for a manifest has the epoch of its first segment only.
        let remote = chain.segment_at(from).filter(|link| !link.is_local());
        let stored = remote.map_or(place.segment.id().epoch, |link| link.key().epoch);
        let shown = chain.epoch_at(from, wanted.leader_epoch, metadata.features());
        records.set_batches(wanted.from, chunk, stored, shown.unwrap_or(stored));
        Ok((records, Some(charge)))
    }
}

impl Records {
    /// Takes the batches that were read at `from`, with the leader epoch that clients see.
    fn set_batches(&mut self, from: Offset, chunk: Chunk, stored: Epoch, shown: Epoch) {
        self.next = chunk.next;
        if chunk.total == 0 {
            let bridge = compacted::bridge(from..chunk.next);
            // At offset 0 some clients stay, so the response waits as if it were empty.
            self.total = if from > Offset::ZERO { bridge.len() } else { 0 };
            self.pieces = labelled(vec![bridge], shown);
        } else {
            self.total = chunk.total;
            self.offsets = chunk.next.since(from);
            self.pieces = if shown == stored { chunk.bytes } else { labelled(chunk.bytes, shown) };
        }
    }
}

impl PartitionRead {
    fn has_records(&self) -> bool {
        self.outcome.as_ref().is_ok_and(|records| !records.pieces.is_empty())
    }

    /// The offset from which new records are of interest.
    fn watch_from(&self) -> Offset {
        match &self.outcome {
            Ok(records) => records.commit.max(self.wanted.from),
            Err(_) => self.wanted.from,
        }
    }
}

/// Adds the following batches of the segment on this disk, as far as `bytes_max` and the pool allow.
/// Afterwards `charge` has the size of `chunk`.
async fn read_on(place: &ReadSource, chunk: &mut Chunk, bytes_max: usize, charge: &mut Charge) {
    charge.set_bytes(chunk.total);
    while bytes_max > CHUNK_BYTES_MAX && chunk.total < bytes_max && chunk.next < place.end {
        let room = bytes_max - chunk.total;
        if !charge.try_grow(room.min(CHUNK_BYTES_MAX)) {
            return;
        }
        // The next Fetch begins where this read has failed, and reports the error.
        let more = place.read_async(chunk.next, room).await.ok();
        let more = more.filter(|more| (1..=room).contains(&more.total));
        charge.set_bytes(chunk.total + more.as_ref().map_or(0, |more| more.total));
        let Some(more) = more else { return };
        chunk.bytes.extend(more.bytes);
        chunk.total += more.total;
        chunk.next = more.next;
    }
}

const fn listed(aborted: &walrus_replication::Aborted) -> Aborted {
    Aborted { producer_id: aborted.producer.0, first_offset: aborted.first.0 }
}

/// Without a transactional batch no consumer needs the aborted transactions.
fn has_transactions(pieces: &[bytes::Bytes]) -> bool {
    let mut batches = pieces.iter().flat_map(|piece| batch::batches(piece));
    batches.any(|batch| batch.is_ok_and(|(header, _)| header.is_transactional()))
}
