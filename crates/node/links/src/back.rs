//! Sends the records after the cut of one partition back to the source, at the same offsets.
//!
//! Kafka cannot take a record back, so one request is on its way at a time, and each result is checked.

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;
use walrus_broker::partition::{Partition, aborted::aborted_in, served::Served};
use walrus_kafka_client::{At, Client, Error, Isolation, Located, ProducerState, Purpose};
use walrus_link::{
    back::{self, PRODUCER_ID, Run},
    compare, whole_batches,
};
use walrus_metadata::{
    link::{Cut, Stage, Stop},
    recovery::EPOCH_JUMP,
};
use walrus_replication::Aborted;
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
/// The most that is read from the log at a time, and the greatest size of a request.
const READ_BYTES_MAX: usize = 512 << 10;

/// One run of the way back, with one leader at the source.
struct Sending<'a> {
    worker: &'a Worker,
    partition: Arc<Partition>,
    client: &'a Client,
    to: &'a Located,
    producer: Producer,
    /// The sequence number of the next record.
    sequence: Sequence,
    /// The end of the source: the offset that the next record or marker must get.
    next: Offset,
}

/// The first batches of a read, whose transactions have all ended.
struct StableBatches<'a> {
    bytes: &'a [u8],
    end: Offset,
    has_transactions: bool,
}

/// Returns when the partition has become a mirror again, or something fails.
pub(crate) async fn run(worker: &Worker) -> Result<(), Halt> {
    match send_back(worker).await {
        // `reverse` checks the versions, but an older Walrus may have accepted that command.
        Err(Halt::Source(why @ Error::Version { .. })) => Err(Halt::Other(format!(
            "the way back needs Kafka {} or later, so upgrade the source: {why}",
            Purpose::WayBack.kafka_min()
        ))),
        result => result,
    }
}

async fn send_back(worker: &Worker) -> Result<(), Halt> {
    sleep(SETTLE).await;
    let partition = worker.partition().await?;
    let (contact, to) = worker.locate().await?;
    let Some(cut) = worker.chain()?.linked().and_then(|linked| linked.cut.clone()) else {
        return Err(Halt::Other("the partition was added after the promotion".into()));
    };
    let mut sending = Sending {
        worker,
        partition: Arc::clone(&partition),
        client: contact.writer(&to),
        to: &to,
        producer: producer_after(&cut),
        sequence: Sequence(0),
        next: cut.offset,
    };
    sending.resume(cut.offset).await?;
    loop {
        let marks = partition.marks();
        partition.set_sent_back(sending.next);
        if sending.next < marks.last_stable {
            sending.send(marks.last_stable).await?;
            // Success is noted after the request, so one that keeps failing stays a problem.
            worker.note_success(&contact, &to, sending.next, marks.last_stable.since(sending.next));
            continue;
        }
        worker.note_success(&contact, &to, sending.next, 0);
        let is_demoting = worker.stage == Stage::Mirror;
        if is_demoting && decided_end(&partition) == Some(sending.next) {
            return worker.switch(&partition, sending.next).await;
        }
        // While nothing is written here, only a look at the source finds another writer there.
        if committed(&partition, marks.high_watermark.plus(1), PATIENCE).await.is_err() {
            sending.check_end().await?;
        }
    }
}

/// Each promotion has a producer epoch of its own, so its sequence numbers begin at 0.
fn producer_after(cut: &Cut) -> Producer {
    let epoch = i16::try_from(cut.epochs.end.0 / EPOCH_JUMP).expect("at most 2147");
    Producer::new(PRODUCER_ID.0, epoch)
}

impl<'a> StableBatches<'a> {
    /// `read` begins with the batch that contains `from`.
    fn of(read: &'a [u8], from: Offset, last_stable: Offset) -> Self {
        let mut length = 0;
        let mut end = from;
        let mut has_transactions = false;
        for (header, _) in batch::batches(read).flatten() {
            if header.end() > last_stable {
                break;
            }
            length += header.batch_bytes;
            end = header.end();
            // A compacted segment has markers, but no list of aborted transactions.
            has_transactions |= header.is_transactional() && !header.is_control();
        }
        Self { bytes: &read[..length], end, has_transactions }
    }
}

fn is_aborted(batch: &BatchHeader, aborted: &[Aborted]) -> bool {
    let contains_batch = |transaction: &Aborted| {
        transaction.producer == batch.producer_id
            && (transaction.first..transaction.marker).contains(&batch.base_offset)
    };
    batch.is_transactional() && aborted.iter().any(contains_batch)
}

impl Sending<'_> {
    async fn source_offset(&self, at: At) -> Result<Offset, Halt> {
        Ok(self.client.offset(&self.to.topic, self.to.index, at).await?)
    }

    /// Fails unless the source ends where this task has left it.
    async fn check_end(&self) -> Result<(), Halt> {
        let end = self.source_offset(At::End).await?;
        // Without the lease, the other writer may be the next leader of this partition.
        self.partition.check_lease()?;
        if end == self.next { Ok(()) } else { Err(Stop::OtherWriter(self.next).into()) }
    }

    /// Continues at the end of the source, if the last batch there is one of the way back.
    async fn resume(&mut self, cut: Offset) -> Result<(), Halt> {
        let end = self.source_offset(At::End).await?;
        let marks = self.partition.marks();
        if !(cut..=marks.high_watermark).contains(&end) {
            return Err(Stop::OtherWriter(cut).into());
        }
        if end == cut {
            return Ok(());
        }
        let producers = self.client.producers(self.to).await?;
        let state = producers.into_iter().find(|producer| producer.id == PRODUCER_ID.0);
        self.next = end;
        // Sequence numbers wrap around to 0.
        let next_sequence = state.and_then(|state| state.last_sequence.0.checked_add(1));
        self.sequence = Sequence(next_sequence.unwrap_or(0));

        let last = end.plus(-1);
        if last < self.source_offset(At::Beginning).await? {
            return Ok(());
        }
        let fetched =
            self.client.fetch(&self.to.topic, self.to.index, last, 1, Isolation::Uncommitted);
        let theirs = fetched.await?.batches;
        let header = match whole_batches(&theirs, last).next().transpose()? {
            Some((header, _)) if header.producer_id == PRODUCER_ID => header,
            _ => return Err(Stop::OtherWriter(cut).into()),
        };
        if state.is_some_and(|state| !self.is_last_request(&header, &state)) {
            return Err(Halt::Other("the source has not committed the last request yet".into()));
        }
        if !header.is_control() && last >= marks.log_start {
            let ours = read(&self.worker.links.broker, &self.partition, last, 1).await?;
            compare::overlap([&theirs, &ours], last, self.worker.topic()?.config.cleanup.compact)?;
        }
        Ok(())
    }

    /// Whether the last committed batch of the source is the last one that it has appended for the
    /// way back. Its producer state includes batches above the high watermark.
    fn is_last_request(&self, committed: &BatchHeader, state: &ProducerState) -> bool {
        if committed.is_control() {
            state.last_timestamp == committed.max_timestamp
        } else {
            committed.base_sequence.plus(committed.last_offset_delta + 1) == self.sequence
        }
    }

    /// Sends some of the records before the last stable offset.
    async fn send(&mut self, last_stable: Offset) -> Result<(), Halt> {
        let worker = self.worker;
        let broker = &worker.links.broker;
        let ours = read(broker, &self.partition, self.next, READ_BYTES_MAX).await?;
        let stable = StableBatches::of(&ours, self.next, last_stable);
        let aborted = if stable.has_transactions {
            let served = Served::Leader(Arc::clone(&self.partition));
            aborted_in(broker, &served, self.next..stable.end).await?
        } else {
            Vec::new()
        };
        // Compression may make records larger, so a batch gets half of what the topic allows.
        let half_of_limit =
            usize::try_from(worker.topic()?.config.batch_bytes_max / 2).unwrap_or(0);
        let bytes_max = half_of_limit.min(READ_BYTES_MAX);
        let runs =
            back::runs(stable.bytes, self.next, |batch| is_aborted(batch, &aborted), bytes_max)?;
        for run in runs {
            self.pad_to(run.header.base_offset).await?;
            self.produce(run).await?;
        }
        self.pad_to(stable.end).await
    }

    /// Produces a run that begins at the end of the source, and checks the offset that it gets.
    async fn produce(&mut self, run: Run) -> Result<(), Halt> {
        self.partition.check_lease()?;
        let header = run.header;
        let batch = run.into_batch(self.producer.epoch, self.sequence);
        let (base, _) = self.client.produce_batch(self.to, batch.into()).await?;
        if base != self.next {
            return Err(Stop::OtherWriter(self.next).into());
        }
        self.next = header.end();
        self.sequence = self.sequence.plus(header.record_count);
        Ok(())
    }

    /// Fills the offsets before `end` with abort markers, which no consumer sees.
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
        // The response to a marker has no offset.
        self.check_end().await
    }
}
