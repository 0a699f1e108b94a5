//! The second step of a Produce: passes the checked batches to their partitions.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use tokio::{task::JoinHandle, time::Instant};
use walrus_broker::partition::{AppendFailure, Appended, Prepared, Receipt, Receipts};
use walrus_replication::UptimeMs;
use walrus_types::TimestampMs;

use super::{
    admit::{self, Admitted, NotAdmitted},
    buffer::Buffer,
    part::Part,
};
use crate::{
    codes::Refusal,
    frontend::Frontend,
    linked::{Forwarded, MirrorWrite},
    net::client::Client,
};

/// A batch that its partition has got.
pub(super) struct Sent {
    pub(super) records: i32,
    pub(super) bytes: usize,
    pub(super) acknowledgement: Acknowledgement,
}

/// Where the outcome of a batch comes from.
pub(super) enum Acknowledgement {
    Appended(Receipt),
    Forwarded(JoinHandle<Result<Appended, Refusal>>),
}

impl Acknowledgement {
    pub(super) async fn wait(self, deadline: Instant) -> Result<Appended, Refusal> {
        match self {
            Self::Appended(receipt) => {
                receipt.wait(deadline).await.map_err(|why| Refusal::from(&why))
            }
            Self::Forwarded(sent) => match tokio::time::timeout_at(deadline, sent).await {
                Ok(Ok(outcome)) => outcome,
                _ => Err(Refusal::from(&AppendFailure::Unknown)),
            },
        }
    }
}

/// What the batches of a request share.
struct Appender<'a> {
    frontend: &'a Frontend,
    client: &'a Client,
    buffer: Buffer,
    receipts: Receipts,
    /// The end of the waits for room in a partition, and for a mirror's link.
    patient_until: Instant,
    now: TimestampMs,
    /// Leases are judged by this time, so it is read again after each wait.
    uptime: UptimeMs,
}

/// Appends the batches in their order.
pub(super) async fn all(
    frontend: &Frontend,
    client: &Client,
    parts: Vec<Part<Admitted, NotAdmitted>>,
    frame: Bytes,
    patient_until: Instant,
) -> Vec<Part<Sent>> {
    let admitted = parts.iter().filter_map(|part| part.batch.as_ref().ok());
    let admitted_bytes = admitted.clone().map(|admitted| admitted.place.len()).sum();
    let clock = frontend.broker.clock;
    let mut appender = Appender {
        frontend,
        client,
        buffer: Buffer::of(frame, admitted_bytes),
        receipts: Receipts::for_batches(admitted.count()),
        patient_until,
        now: clock.now(),
        uptime: clock.uptime(),
    };
    let mut sent = Vec::with_capacity(parts.len());
    for Part { topic, partition, batch } in parts {
        let batch = match batch {
            Ok(admitted) => appender.append(admitted).await,
            Err(NotAdmitted { refusal, gap }) => {
                if let Some((header, why)) = gap.map(|boxed| *boxed) {
                    let refused = &frontend.broker.leader_context().refused;
                    refused.note(partition, &header, &why, appender.uptime);
                }
                Err(refusal)
            }
        };
        sent.push(Part { topic, partition, batch });
    }
    sent
}

impl Appender<'_> {
    async fn append(&mut self, admitted: Admitted) -> Result<Sent, Refusal> {
        let Admitted { topic, partition, place, valid, origin, acks } = admitted;
        // While replicas or the disk are too slow, producers wait here, before the batch gets an offset.
        if partition.room(self.patient_until).now_or_never().is_none() {
            partition.room(self.patient_until).await;
            self.read_clocks();
        }
        let broker = &self.frontend.broker;
        let mut bytes = self.buffer.take(place);
        let (header, stamped) = valid.stamp(&mut bytes, &topic.config, self.now)?;
        if !stamped {
            let warnings = &self.frontend.warnings.timestamps_in_seconds;
            warnings.check(broker, &topic, self.client, header.max_timestamp);
        }
        let records = header.record_count;
        let length = bytes.len();
        broker.metrics.produced(records, length);
        let sent = |acknowledgement| Sent { records, bytes: length, acknowledgement };

        let mut batch = Prepared { header, bytes, stamped };
        let is_linked = topic.topic.linked().is_some();
        if is_linked && (topic.topic.mirrored_by().is_some() || partition.is_mirror()) {
            let write = MirrorWrite {
                partition: Arc::clone(&partition),
                batch: batch.detached(),
                origin: origin.clone(),
                until: self.patient_until,
            };
            match self.forward(write).await? {
                Forwarded::Sent(task) => return Ok(sent(Acknowledgement::Forwarded(task))),
                Forwarded::Promoted(returned) => batch = returned,
            }
        }
        let (answer, receipt) = self.receipts.issue();
        partition.append_from(origin, batch, acks, answer, self.uptime);
        Ok(sent(Acknowledgement::Appended(receipt)))
    }

    async fn forward(&mut self, write: MirrorWrite) -> Result<Forwarded, Refusal> {
        let Some(links) = self.frontend.links() else {
            let refusal = Refusal::from(&AppendFailure::NotLeader);
            return Err(admit::not_here(self.frontend, write.origin.as_ref(), refusal));
        };
        let forwarded = links.forward(write).await;
        self.read_clocks();
        forwarded
    }

    fn read_clocks(&mut self) {
        self.now = self.frontend.broker.clock.now();
        self.uptime = self.frontend.broker.clock.uptime();
    }
}
