//! Three brokers with stores of their own, and the metadata that they apply. The test is the
//! leader.

use std::{path::PathBuf, time::Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use tempfile::TempDir;
use uuid::Uuid;
use walrus_metadata::{
    Address, Addresses, Command, Coverage, Fence, Leader, NewTopic, Placement, Reason, Register,
    Reply, Roll, SealedAt,
};
use walrus_replication::{Append, Position, Refusal, UptimeMs};
use walrus_storage::{
    disk::Backend,
    store::{Store, StoreConfig},
    wal::WalConfig,
};
use walrus_types::{
    ClusterId, NodeId, PartitionIndex, ProducerEpoch, ProducerId, Sequence, StorageId, TimestampMs,
    TopicId,
    batch::{self, BatchHeader},
};

use super::super::{
    messages::{FenceReply, FenceRequest, PeerAddress, Wanted},
    *,
};
use crate::peer::{
    PeerIdentity,
    append::{AppendAnswer, AppendMessage, decode_answers},
    server::ReplySender,
};

pub(super) const SOON: Duration = Duration::from_secs(10);
pub(super) const CLUSTER: ClusterId = ClusterId(Uuid::from_u128(0xC1));
pub(super) const TOPIC: TopicId = TopicId(Uuid::from_u128(0xAB));
/// The partition of most tests.
pub(super) const P: TopicPartition = TopicPartition { topic: TOPIC, partition: PartitionIndex(0) };

pub(super) fn disk(number: i32) -> StorageId {
    StorageId(Uuid::from_u128(0x50 + u128::from(number.unsigned_abs())))
}

pub(super) fn member(number: i32) -> ReplicaId {
    ReplicaId { node: NodeId(number), storage: disk(number) }
}

pub(super) fn writer(number: i32, broker_epoch: u64) -> Writer {
    Writer { node: NodeId(number), broker_epoch: BrokerEpoch(broker_epoch) }
}

pub(super) fn segment(base: i64, epoch: i32) -> SegmentId {
    SegmentId::original(P, Offset(base), Epoch(epoch))
}

/// Offsets `[base, base + count)` of producer 5, with sequence numbers equal to the offsets.
pub(super) fn header(base: i64, count: i32, epoch: i32) -> BatchHeader {
    BatchHeader {
        base_offset: Offset(base),
        epoch: Epoch(epoch),
        producer_id: ProducerId(5),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(i32::try_from(base).unwrap()),
        max_timestamp: TimestampMs(1_000 + base),
        ..batch::plain_header(count)
    }
}

pub(super) fn batch_of(base: i64, count: i32, epoch: i32) -> Bytes {
    let payload = base.to_be_bytes().repeat(20);
    Bytes::from(batch::build(&header(base, count, epoch), &payload))
}

/// A WAL of 4 MiB, no disk reserve, quick checkpoints.
pub(super) fn config() -> StoreConfig {
    let wal = WalConfig { file_bytes: 1 << 20, files: 4, ..WalConfig::small() };
    StoreConfig {
        wal,
        checkpoint_bytes: 256 << 10,
        checkpoint_age_ms: 20,
        flush_age_ms: 5,
        reserve_bytes: 0,
        index_interval_bytes: 1024,
        ..StoreConfig::default()
    }
}

/// Replicas by port.
#[derive(Default)]
pub(super) struct Others(pub(super) Mutex<BTreeMap<u16, Arc<Replicas>>>);

pub(super) fn port(number: i32) -> u16 {
    6000 + u16::try_from(number).unwrap()
}

/// A broker that never responds to a read.
pub(super) const SILENT: i32 = 9;

/// [`Sources`] over [`Others`].
pub(super) struct Reach(pub(super) Arc<Others>);

impl Sources for Reach {
    fn read(
        &self,
        (_, port): PeerAddress,
        wanted: Wanted,
    ) -> BoxFuture<'static, Result<Bytes, PeerError>> {
        if port == self::port(SILENT) {
            return Box::pin(std::future::pending());
        }
        let asked = self.0.0.lock().get(&port).cloned();
        Box::pin(async move {
            let asked = asked.ok_or_else(|| PeerError::not_ready("nobody listens"))?;
            match wanted {
                Wanted::Batches(request) => asked.read(request).await,
                Wanted::Producers(request) => asked.read_producers(request).await,
            }
        })
    }
}

pub(super) struct Node {
    pub(super) number: i32,
    pub(super) store: Store,
    pub(super) replicas: Arc<Replicas>,
    pub(super) back: ReplySender,
}

pub(super) struct World {
    pub(super) dir: TempDir,
    pub(super) metadata: Metadata,
    pub(super) views: watch::Sender<Arc<Metadata>>,
    pub(super) others: Arc<Others>,
    pub(super) nodes: BTreeMap<i32, Node>,
}

pub(super) fn placement(leader: Writer, members: &[i32]) -> Placement {
    let leader = Leader { node: leader.node, broker_epoch: leader.broker_epoch };
    let write_quorum = u8::try_from(members.len() / 2 + 1).unwrap();
    Placement {
        leader,
        replicas: members.iter().map(|number| member(*number)).collect(),
        write_quorum,
    }
}

impl World {
    /// Brokers 1, 2 and 3. Broker 1 leads the partition in epoch 1, but exists only in the
    /// metadata.
    pub(super) fn new() -> Self {
        let metadata = Metadata::default();
        let views = watch::Sender::new(Arc::new(metadata.clone()));
        let dir = tempfile::tempdir().unwrap();
        let mut world =
            Self { dir, metadata, views, others: Arc::default(), nodes: BTreeMap::new() };
        for number in 1..=3 {
            world.register(number, 1);
        }
        let new = NewTopic {
            id: TOPIC,
            name: "t".into(),
            replicas_target: 3,
            partitions: vec![placement(writer(1, 1), &[1, 2, 3])],
            configs: Vec::new(),
            at: TimestampMs(0),
        };
        let made = world.apply(&Command::CreateTopics(vec![new]));
        assert!(matches!(&made, Reply::TopicsCreated(all) if all[0].is_ok()), "{made:?}");
        for number in [2, 3] {
            world.start(number);
        }
        world
    }

    pub(super) fn apply(&mut self, command: &Command) -> Reply {
        let reply = self.metadata.apply(self.metadata.applied() + 1, command);
        self.views.send_replace(Arc::new(self.metadata.clone()));
        reply
    }

    pub(super) fn register(&mut self, number: i32, broker_epoch: u64) {
        let door = |port| Address { host: "here".into(), port };
        let reply = self.apply(&Command::Register(Register {
            node: NodeId(number),
            storage: disk(number),
            broker_epoch: BrokerEpoch(broker_epoch),
            cluster: CLUSTER,
            rack: None,
            addresses: Addresses { client: door(1), peer: door(port(number)), admin: door(2) },
            at: TimestampMs(0),
        }));
        assert!(matches!(reply, Reply::Registered(Ok(_))), "{reply:?}");
    }

    pub(super) fn path(&self, number: i32) -> PathBuf {
        self.dir.path().join(number.to_string())
    }

    pub(super) fn start(&mut self, number: i32) {
        self.start_with(number, member(number));
    }

    pub(super) fn start_with(&mut self, number: i32, me: ReplicaId) {
        let disk = walrus_host::fs::disk(Backend::Auto);
        let (store, _) = Store::open(disk, &self.path(number), config()).unwrap();
        let replicas = Replicas::open(Parts {
            store: Stores::new("data".into(), store.clone()),
            metadata: self.views.subscribe(),
            me,
            broker_epoch: self.metadata.node(me.node).unwrap().broker_epoch,
            sources: Arc::new(Reach(Arc::clone(&self.others))),
            metrics: Metrics::default(),
        });
        self.others.0.lock().insert(port(number), Arc::clone(&replicas));
        let back = ReplySender::default();
        self.nodes.insert(number, Node { number, store, replicas, back });
    }

    /// Stops a broker without a shutdown.
    pub(super) async fn kill(&mut self, number: i32) {
        self.others.0.lock().remove(&port(number));
        let Node { store, replicas, .. } = self.nodes.remove(&number).unwrap();
        replicas.stop().await;
        let began = Instant::now();
        while Arc::strong_count(&replicas) > 1 {
            assert!(began.elapsed() < SOON, "somebody holds the replicas");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        drop((store, replicas));
    }

    pub(super) async fn restart(&mut self, number: i32) {
        self.kill(number).await;
        let broker_epoch = self.metadata.node(NodeId(number)).unwrap().broker_epoch.0 + 1;
        self.register(number, broker_epoch);
        self.start(number);
    }

    pub(super) fn node(&self, number: i32) -> &Node {
        &self.nodes[&number]
    }

    pub(super) fn open_epoch(&self) -> Epoch {
        self.metadata.partition(P).unwrap().open().key.epoch
    }

    /// Only in the metadata; no replica is updated.
    pub(super) fn fence_in_metadata(&mut self, Writer { node, broker_epoch }: Writer) {
        let fence = Fence { node, broker_epoch, at: TimestampMs(0) };
        let reply = self.apply(&Command::Fence(fence));
        assert!(matches!(reply, Reply::Fenced(Ok(_))), "{reply:?}");
    }

    /// Seals the open segment at `end` in the metadata; no replica is updated.
    pub(super) fn roll(&mut self, end: i64, next: Placement, reason: Reason, coverage: Coverage) {
        let open = self.metadata.partition(P).unwrap().open().key;
        let empty = open.base.0 == end;
        let sealed = SealedAt {
            end: Offset(end),
            bytes: u64::from(!empty),
            max_timestamp: if empty { TimestampMs::NONE } else { TimestampMs(7) },
        };
        let at = TimestampMs(0);
        let roll = Roll { partition: P, expected: open.epoch, sealed, coverage, next, reason, at };
        let reply = self.apply(&Command::Roll(vec![roll]));
        assert!(matches!(&reply, Reply::Rolled(all) if all[0].is_ok()), "{reply:?}");
    }

    /// A roll by the leader, which continues.
    pub(super) fn planned(&mut self, end: i64) {
        self.roll(end, placement(writer(1, 1), &[1, 2, 3]), Reason::Bytes, Coverage::Quorum);
    }

    /// Fences broker 1 and seals its segment; broker 2 leads.
    pub(super) fn forced(&mut self, end: i64) {
        if self.metadata.may_lead(Leader { node: NodeId(1), broker_epoch: BrokerEpoch(1) }) {
            self.fence_in_metadata(writer(1, 1));
        }
        let leader = Writer {
            node: NodeId(2),
            broker_epoch: self.metadata.node(NodeId(2)).unwrap().broker_epoch,
        };
        self.roll(end, placement(leader, &[1, 2, 3]), Reason::Failover, Coverage::Quorum);
    }

    /// Updates a broker after a metadata change.
    pub(super) fn tell(&self, number: i32, old: &Metadata) {
        let old = old.partition(P);
        let new = self.metadata.partition(P);
        self.node(number).replicas.follow(P, old.map(|chain| &**chain), new.map(|chain| &**chain));
    }

    pub(super) async fn fence(
        &self,
        number: i32,
        segments: &[SegmentId],
    ) -> Result<FenceReply, PeerError> {
        let request = FenceRequest {
            fenced: writer(1, 1),
            index: self.metadata.applied(),
            segments: segments.to_vec(),
        };
        self.node(number).replicas.fence(request).await
    }
}

/// An append of broker 1 without its batch.
pub(super) fn append(to: i32, epoch: i32, prev_end: i64, commit: i64) -> Append {
    Append {
        from: writer(0, 0),
        storage: disk(to),
        epoch: Epoch(epoch),
        prev_end: Offset(prev_end),
        high_watermark: Offset(commit),
        stream: 1,
        sent_at: UptimeMs(1),
    }
}

pub(super) fn from(writer: Writer) -> PeerIdentity {
    PeerIdentity {
        cluster: Some(CLUSTER),
        node: writer.node,
        storage: disk(writer.node.0),
        broker_epoch: writer.broker_epoch,
        level: walrus_metadata::FeatureLevel::NEWEST,
    }
}

impl Node {
    pub(super) fn push(&self, writer: Writer, base: i64, append: Append, batch: Option<Bytes>) {
        let message =
            AppendMessage { partition: P, base: Offset(base), append, batch, is_quiet: false };
        self.replicas.appended(from(writer), message, &self.back);
    }

    /// Waits for the next answers.
    pub(super) async fn answers(&self) -> Vec<AppendAnswer> {
        answers_on(&self.back).await
    }

    /// Repeats the message while the replica is being opened, and returns the answer.
    pub(super) async fn say(
        &self,
        writer: Writer,
        base: i64,
        append: Append,
        batch: Option<Bytes>,
    ) -> AppendAnswer {
        let began = Instant::now();
        loop {
            self.push(writer, base, append, batch.clone());
            let answer = *self.answers().await.last().unwrap();
            let busy = matches!(answer, AppendAnswer::Refused { refusal: Refusal::Busy, .. });
            if !busy {
                return answer;
            }
            assert!(began.elapsed() < SOON, "it stays busy");
        }
    }

    /// Appends batches of `count` records in epoch 1, and waits until all are durable.
    pub(super) async fn feed(&self, from: i64, to: i64, commit: i64) {
        self.feed_in(0, 1, from, to, commit).await;
    }

    pub(super) async fn feed_in(&self, base: i64, epoch: i32, from: i64, to: i64, commit: i64) {
        let mut at = from;
        while at < to {
            let said = append(self.number, epoch, at, commit);
            let answer = self.say(writer(1, 1), base, said, Some(batch_of(at, 2, epoch))).await;
            let AppendAnswer::Position(position) = answer else { panic!("{answer:?}") };
            at = position.end.0;
        }
        self.until_durable(base, epoch, to, commit).await;
    }

    /// Waits until the log is durable up to `end`.
    pub(super) async fn until_durable(&self, base: i64, epoch: i32, end: i64, commit: i64) {
        let began = Instant::now();
        loop {
            let position = self.ask(base, epoch, end, commit).await;
            if position.durable == Offset(end) && position.end == Offset(end) {
                return;
            }
            assert!(began.elapsed() < SOON, "{position:?}");
        }
    }

    pub(super) async fn ask(&self, base: i64, epoch: i32, end: i64, commit: i64) -> Position {
        let said = append(self.number, epoch, end, commit);
        let answer = self.say(writer(1, 1), base, said, None).await;
        let AppendAnswer::Position(position) = answer else { panic!("{answer:?}") };
        position
    }

    pub(super) async fn refusal(
        &self,
        writer: Writer,
        base: i64,
        append: Append,
        batch: Option<Bytes>,
    ) -> Refusal {
        match self.say(writer, base, append, batch).await {
            AppendAnswer::Refused { refusal, .. } => refusal,
            AppendAnswer::Position(position) => panic!("{position:?}"),
        }
    }

    /// Waits until a segment is sealed and complete.
    pub(super) async fn until_sealed(&self, id: SegmentId) {
        eventually("the seal", || {
            self.store.segment(id).is_sealed().unwrap() && self.replicas.opened(id).is_none()
        })
        .await;
    }

    /// The saved producer state of a sealed segment.
    pub(super) fn table(&self, id: SegmentId) -> ProducerTable {
        let state = self.store.segment(id).read_state().unwrap().expect("a state file");
        ProducerTable::decode(&state).unwrap()
    }

    /// The base offsets of all batches.
    pub(super) fn bases(&self, id: SegmentId) -> Vec<i64> {
        let mut bases = Vec::new();
        let segment = self.store.segment(id);
        let end = segment.end().unwrap();
        segment.headers(id.base, end, &mut |header| bases.push(header.base_offset.0)).unwrap();
        bases
    }
}

pub(super) async fn answers_on(back: &ReplySender) -> Vec<AppendAnswer> {
    let began = Instant::now();
    loop {
        let answers = decode_answers(&back.take().expect("the way back is open")).unwrap();
        if !answers.is_empty() {
            return answers.into_iter().map(|message| message.answer).collect();
        }
        assert!(began.elapsed() < SOON, "no answer came");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

pub(super) async fn eventually(what: &str, mut is_there: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is_there() {
        assert!(began.elapsed() < SOON, "{what} did not come");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}
