//! Sends the records after the cut of one partition back to the source, at the same offsets.
//!
//! Kafka cannot take a record back, so one request is on its way at a time, and each result is checked.

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;
use walrus_broker::partition::{Partition, aborted::aborted_in, served::Served};
use walrus_kafka_client::{At, Client, Isolation, Located};
use walrus_link::{
    back::{self, PRODUCER_ID},
    compare, whole_batches,
};
use walrus_metadata::{
    link::{Stage, Stop},
    recovery::EPOCH_JUMP,
};
use walrus_types::{
    Offset, Sequence,
    batch::{self, BatchHeader},
    marker::Producer,
};

use crate::{
    source::Halt,
    worker::{PATIENCE, Worker, committed, decided_end, read},
};

/// A request of an earlier leader, or one without a response, arrives within this time. Kafka does
/// not recognise a repeated marker.
const SETTLE: Duration = Duration::from_secs(2);
const READ_BYTES_MAX: usize = 512 << 10;

struct Sending<'a> {
    worker: &'a Worker,
    partition: Arc<Partition>,
    client: &'a Client,
    to: &'a Located,
    producer: Producer,
    sequence: Sequence,
    /// The end of the source.
    next: Offset,
}

pub(crate) async fn run(worker: &Worker) -> Result<(), Halt> {
    sleep(SETTLE).await;
    let partition = worker.partition().await?;
    let (contact, to) = worker.locate().await?;
    let cut = worker.chain()?.linked().and_then(|it| it.cut.clone());
    let cut =
        cut.ok_or_else(|| Halt::Other("the partition was added after the promotion".into()))?;
    // Each promotion has a producer epoch of its own, so its sequence numbers begin at 0.
    let producer = Producer::new(
        PRODUCER_ID.0,
        i16::try_from(cut.epochs.end.0 / EPOCH_JUMP).expect("at most 2147"),
    );
    let mut sending = Sending {
        worker,
        partition,
        client: contact.writer(&to),
        to: &to,
        producer,
        sequence: Sequence(0),
        next: cut.offset,
    };
    sending.resume().await?;
    loop {
        let partition = Arc::clone(&sending.partition);
        let next = sending.next;
        let marks = partition.marks();
        partition.set_sent_back(next);
        // A request that keeps failing is a problem until one succeeds.
        if next < marks.last_stable {
            sending.send(marks.last_stable).await?;
            worker.works((&contact, &to), sending.next, marks.last_stable.since(sending.next));
            continue;
        }
        worker.works((&contact, &to), next, 0);
        if worker.stage == Stage::Mirror && decided_end(&partition) == Some(next) {
            return worker.switch(&partition, next).await;
        }
        if committed(&partition, marks.high_watermark.plus(1), PATIENCE).await.is_err() {
            sending.check_end().await?;
        }
    }
}

impl Sending<'_> {
    async fn offset(&self, at: At) -> Result<Offset, Halt> {
        Ok(self.client.offset(&self.to.topic, self.to.index, at).await?)
    }

    async fn check_end(&self) -> Result<(), Halt> {
        let end = self.offset(At::End).await?;
        self.partition.check_lease()?;
        if end == self.next { Ok(()) } else { Err(Stop::OtherWriter(self.next).into()) }
    }

    /// Goes on at the end of the source, if the last batch there is one of the way back.
    async fn resume(&mut self) -> Result<(), Halt> {
        let cut = self.next;
        let end = self.offset(At::End).await?;
        let marks = self.partition.marks();
        if !(cut..=marks.high_watermark).contains(&end) {
            return Err(Stop::OtherWriter(cut).into());
        }
        if end == cut {
            return Ok(());
        }
        let state =
            self.client.producers(self.to).await?.into_iter().find(|it| it.id == PRODUCER_ID.0);
        (self.next, self.sequence) = (
            end,
            state
                .map_or(Sequence(0), |it| Sequence(it.last_sequence.0.checked_add(1).unwrap_or(0))),
        );
        let last = end.plus(-1);
        if last < self.offset(At::Beginning).await? {
            return Ok(());
        }
        let theirs = self
            .client
            .fetch((&self.to.topic, self.to.index), last, 1, Isolation::Uncommitted)
            .await?
            .batches;
        let header = whole_batches(&theirs, last).next().transpose()?.map(|(header, _)| header);
        let header =
            header.filter(|it| it.producer_id == PRODUCER_ID).ok_or(Stop::OtherWriter(cut))?;
        let is_newest = if header.is_control() {
            state.is_none_or(|it| it.last_timestamp == header.max_timestamp)
        } else {
            state.is_none()
                || header.base_sequence.plus(header.last_offset_delta + 1) == self.sequence
        };
        if !is_newest {
            return Err(Halt::Other("the source has not committed the last request yet".into()));
        }
        if !header.is_control() && last >= marks.log_start {
            let ours = read(&self.worker.links.broker, &self.partition, last, 1).await?;
            compare::overlap([&theirs, &ours], last, self.worker.topic()?.config.cleanup.compact)?;
        }
        Ok(())
    }

    /// Sends the next records, which are before `stable`.
    async fn send(&mut self, stable: Offset) -> Result<(), Halt> {
        let ours =
            read(&self.worker.links.broker, &self.partition, self.next, READ_BYTES_MAX).await?;
        let decided = batch::batches(&ours)
            .flatten()
            .map(|(header, _)| header)
            .take_while(|it| it.end() <= stable);
        let (bytes, end, has_transactions) = decided
            .fold((0, self.next, false), |(bytes, _, has), it| {
                (bytes + it.batch_bytes, it.end(), has || it.is_transactional())
            });
        let broker = &self.worker.links.broker;
        let served = Served::Leader(Arc::clone(&self.partition));
        let aborted = if has_transactions {
            aborted_in(broker, &served, self.next..end).await?
        } else {
            Vec::new()
        };
        let is_aborted = |batch: &BatchHeader| {
            batch.is_transactional()
                && aborted.iter().any(|it| {
                    it.producer == batch.producer_id
                        && (it.first..it.marker).contains(&batch.base_offset)
                })
        };
        // Compression may make records larger.
        let bytes_max = usize::try_from(self.worker.topic()?.config.batch_bytes_max / 2)
            .unwrap_or(0)
            .min(READ_BYTES_MAX);
        for run in back::runs(&ours[..bytes], self.next, is_aborted, bytes_max)? {
            let header = run.header;
            self.pad_to(header.base_offset).await?;
            self.partition.check_lease()?;
            let batch = run.into_batch(self.producer.epoch, self.sequence);
            if self.client.produce_batch(self.to, batch.into()).await?.0 != self.next {
                return Err(Stop::OtherWriter(self.next).into());
            }
            (self.next, self.sequence) = (header.end(), self.sequence.plus(header.record_count));
        }
        self.pad_to(end).await
    }

    async fn pad_to(&mut self, end: Offset) -> Result<(), Halt> {
        if self.next >= end {
            return Ok(());
        }
        while self.next < end {
            self.partition.check_lease()?;
            // The epoch fences the markers of an earlier leader.
            self.client.write_abort(self.to, self.producer, self.partition.marks().epoch.0).await?;
            self.next = self.next.plus(1);
        }
        self.check_end().await
    }
}
