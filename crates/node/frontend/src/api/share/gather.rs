//! Finds the records of one ShareFetch. It responds with the first that it gets, whatever `min_bytes`
//! says, because their locks are running.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, timeout, timeout_at},
};
use walrus_broker::partition::{
    Attempt,
    aborted::{aborted_in, is_aborted},
    read::{FetchFailure, locate},
    registry::Unavailable,
    remote_read::read_until,
    served::Served,
};
use walrus_queues::{Delivery, Demand, Isolation, Read};
use walrus_storage::segment::HeldFor;
use walrus_types::{Offset, TopicPartition, batch};
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::{
    Frontend, Refusal,
    api::{
        Head,
        fetch::{BUCKET_WAIT_MAX, NO_MEMORY, SLOW_BUCKET},
    },
    share::{Live, Place, Session, serve::led, task},
};

/// Of one partition, unless a batch is larger.
const READ_BYTES: Range<usize> = 4 << 10..4 << 20;
/// How long a fetch waits for the coordinator, whatever the client requests.
const CLAIM_WAIT: Duration = Duration::from_secs(1);
/// How long new records wait for an old one from the bucket. Its download goes on.
const OLD_WAIT: Duration = Duration::from_millis(20);

/// What a partition gives.
pub(super) type Taken = Result<(Vec<Delivery>, Vec<Bytes>), Refusal>;

pub(super) struct Gathering<'a> {
    pub frontend: &'a Arc<Frontend>,
    pub head: &'a Head,
    pub session: &'a Session,
    pub demand: Demand,
    pub bytes_left: usize,
    pub charges: Vec<OwnedSemaphorePermit>,
}

impl Gathering<'_> {
    pub(super) async fn run(&mut self, deadline: Instant) -> BTreeMap<TopicPartition, Taken> {
        let mut found = BTreeMap::new();
        let mut places = Vec::<Place>::new();
        let partitions = self.session.partitions();
        for ((id, _), opened) in
            partitions.iter().zip(join_all(partitions.iter().map(|it| self.open(*it))).await)
        {
            match opened {
                Ok(live) => places.push(live.line_up(&self.session.news)),
                Err(why) => drop(found.insert(*id, Err(why))),
            }
        }
        while !places.is_empty() && !self.session.is_closed() {
            for Place { live, .. } in &places {
                let taken =
                    self.take(live).await.unwrap_or_else(|why| Some(Err(Refusal::from(&why))));
                found.extend(taken.map(|it| (live.partition.id(), it)));
            }
            if !found.is_empty()
                || Instant::now() >= deadline
                || timeout_at(deadline, self.session.news.notified()).await.is_err()
            {
                break;
            }
            // It may have woken itself, on a long way over aborted records.
            tokio::task::consume_budget().await;
        }
        found
    }

    /// A reset needs a group without members. So a member that is new to a queue first has its claim
    /// confirmed by a write, and never reads from the state before a reset.
    async fn open(&self, (id, is_confirmed): (TopicPartition, bool)) -> Result<Arc<Live>, Refusal> {
        self.frontend.topic_for_id(&self.head.access, id.topic)?;
        for _ in 0..2 {
            let live =
                task::open(self.frontend, &self.session.group, led(self.frontend, id).await?)?;
            let serial = if is_confirmed { None } else { live.with(|queue, _| queue.touch()) };
            let Ok(holds) = timeout(CLAIM_WAIT, live.saves(serial.unwrap_or(0))).await else {
                let why = live
                    .progress
                    .borrow()
                    .unsaved
                    .clone()
                    .map_or("its coordinator does not respond".into(), |it| it.message);
                // Clients fetch again after this code. Most others end a Java application.
                return Err(Refusal::new(
                    ResponseError::KafkaStorageError,
                    format!("the queue is not loaded: {why}"),
                ));
            };
            if holds {
                self.session.confirm(id);
                return Ok(live);
            }
        }
        Err(Refusal::from(&Unavailable::NotLeader))
    }

    async fn take(&mut self, live: &Live) -> Result<Option<Taken>, FetchFailure> {
        if self.demand.records == 0 || self.demand.has_some && self.bytes_left == 0 {
            return Ok(None);
        }
        live.leads()?;
        let plan = live.with(|queue, now| {
            queue.tick(now);
            (queue.wanted(now), now.rules.isolation)
        });
        let mut failure = None;
        let (wanted, isolation) = plan.ok_or(Unavailable::NotLeader)?;
        for &from in &wanted {
            let wait = if wanted.last() == Some(&from) && !self.demand.has_some {
                BUCKET_WAIT_MAX
            } else {
                OLD_WAIT
            };
            let read = self.read(live, from, isolation, wait).await;
            self.frontend.broker.note_outcome(live.partition.id(), Attempt::Read(from), &read);
            let (read, mut batches, charge) = match read {
                Ok(Some(it)) => it,
                // Retention has passed it, and the queue follows.
                Ok(None) | Err(FetchFailure::OutOfRange { .. }) => continue,
                Err(why) => {
                    failure = Some(why);
                    continue;
                }
            };
            live.leads()?;
            let others = u32::try_from(live.waiting().saturating_sub(1)).unwrap_or(u32::MAX);
            let given = live.with(|queue, now| {
                (!self.session.is_closed())
                    .then(|| queue.acquire(&read, &mut self.demand, others, now))
            });
            let Some(given) = given.flatten().filter(|it| !it.is_empty()) else { continue };
            let is_given = |batch: &Range<Offset>| {
                given
                    .get(given.partition_point(|it| it.offsets.end <= batch.start))
                    .is_some_and(|it| it.offsets.start < batch.end)
            };
            let mut offsets = read.batches.iter();
            batches.retain(|_| offsets.next().is_some_and(is_given));
            self.bytes_left = self.bytes_left.saturating_sub(batches.iter().map(Bytes::len).sum());
            self.charges.push(charge);
            return Ok(Some(Ok((given, batches))));
        }
        failure.map_or(Ok(None), Err)
    }

    /// The batches from `from` on that have records for members.
    async fn read(
        &self,
        live: &Live,
        from: Offset,
        isolation: Isolation,
        wait: Duration,
    ) -> Result<Option<(Read, Vec<Bytes>, OwnedSemaphorePermit)>, FetchFailure> {
        let broker = &self.frontend.broker;
        let id = live.partition.id();
        let has_some = self.demand.has_some;
        let marks = live.partition.marks();
        let metadata = broker.metadata();
        let marks = if isolation == Isolation::Committed { marks.stable_only() } else { marks };
        let chain = metadata.partition(id).ok_or(Unavailable::Unknown)?;
        let whose = Arc::clone(&self.session.connection) as HeldFor;
        let Some(place) = locate(&broker.store, chain, id, marks, from, &whose)? else {
            return Ok(None);
        };
        let bytes =
            usize::try_from(live.record_bytes.load(Relaxed).saturating_mul(self.demand.records))
                .unwrap_or(usize::MAX);
        let bytes = bytes.clamp(READ_BYTES.start, READ_BYTES.end).min(self.bytes_left);
        let held_up = |why: &str| FetchFailure::Storage(why.into());
        let charge =
            self.frontend.charge_fetch(bytes, !has_some).await.ok_or_else(|| held_up(NO_MEMORY))?;
        let chunk = read_until(broker, &place, from, bytes, Some(Instant::now() + wait))
            .await?
            .ok_or_else(|| held_up(SLOW_BUCKET))?;
        if has_some && chunk.total > self.bytes_left {
            return Ok(None);
        }
        let each = chunk.bytes.iter().flat_map(|piece| {
            batch::batches(piece)
                .map(|it| it.map(|(header, bytes)| (header, piece.slice_ref(bytes))))
        });
        let mut all: Vec<_> = each
            .collect::<Result<_, _>>()
            .map_err(|why| FetchFailure::Damaged(why.to_string().into()))?;
        all.retain(|(header, _)| header.record_count > 0 && !header.is_control());
        if isolation == Isolation::Committed
            && all.iter().any(|(header, _)| header.is_transactional())
        {
            let aborted =
                aborted_in(broker, &Served::Leader(Arc::clone(&live.partition)), from..chunk.next)
                    .await?;
            all.retain(|(header, _)| !is_aborted(header, &aborted));
        }
        let records: u64 =
            all.iter().map(|(header, _)| u64::from(header.record_count.unsigned_abs())).sum();
        // Half as much again, because a read ends before the batch that does not fit.
        live.record_bytes.store((chunk.total as u64 * 3 / 2).div_ceil(records.max(1)), Relaxed);
        let (batches, bytes) = all
            .into_iter()
            .map(|(header, bytes)| (header.base_offset..header.end(), bytes))
            .unzip();
        Ok(Some((Read { offsets: from..chunk.next, batches }, bytes, charge)))
    }
}
