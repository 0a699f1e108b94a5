//! Sends a compacted segment to its replicas.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::try_join_all;
use walrus_metadata::{Digest, Replace, ReplicaId, SegmentKey};
use walrus_replication::ProducerTable;
use walrus_types::{Offset, SegmentId, TimestampMs, batch, hash::Hasher};

use crate::{
    Broker,
    peer::PeerError,
    replica::Piece,
    rpc,
    rpc::{Answer, NodeRequest},
};

/// Batches are sent in pieces of about this size. Producers share a flush with one piece at most.
pub(super) const PIECE_BYTES: usize = 256 << 10;
/// How long a replica may take for a piece. For the last one it reads the whole segment again.
const PIECE_MAX: Duration = Duration::from_secs(120);

/// A compacted segment that is being written.
pub(super) struct Output {
    segment: SegmentId,
    end: Offset,
    replicas: Vec<ReplicaId>,
    bytes: u64,
    max_timestamp: TimestampMs,
    hash: Hasher,
}

impl Output {
    pub(super) fn new(segment: SegmentId, end: Offset, replicas: Vec<ReplicaId>) -> Self {
        Self {
            segment,
            end,
            replicas,
            bytes: 0,
            max_timestamp: TimestampMs::NONE,
            hash: Hasher::default(),
        }
    }

    /// Returns when every replica has these batches on disk.
    pub(super) async fn write(
        &mut self,
        broker: &Arc<Broker>,
        batches: Bytes,
    ) -> Result<(), PeerError> {
        self.hash.write(&batches);
        self.bytes += u64::try_from(batches.len()).expect("a length fits");
        let mut from = 0;
        let mut to = 0;
        let headers: Vec<_> =
            batch::batches(&batches).flatten().map(|(header, _)| header).collect();
        for header in headers {
            self.max_timestamp = self.max_timestamp.max(header.max_timestamp);
            to += header.batch_bytes;
            if to - from >= PIECE_BYTES || to == batches.len() {
                self.send(broker, None, batches.slice(from..to)).await?;
                from = to;
            }
        }
        Ok(())
    }

    /// Seals the segment on every replica, each of which compares it with what was sent.
    /// `max_timestamp` stands in if no record has one, so that retention does not take it for old.
    pub(super) async fn seal(
        self,
        broker: &Arc<Broker>,
        table: &ProducerTable,
        inputs: Vec<SegmentKey>,
        max_timestamp: TimestampMs,
    ) -> Result<Replace, PeerError> {
        let digest = Digest::from(self.hash.finish());
        self.send(broker, Some((self.bytes, digest)), table.encode().into()).await?;
        let max_timestamp = walrus_types::time::believed(self.max_timestamp, max_timestamp);
        Ok(Replace { inputs, bytes: self.bytes, max_timestamp, digest, replicas: self.replicas })
    }

    async fn send(
        &self,
        broker: &Arc<Broker>,
        whole: Option<(u64, Digest)>,
        bytes: Bytes,
    ) -> Result<(), PeerError> {
        let mut sent = Vec::with_capacity(self.replicas.len());
        for replica in &self.replicas {
            let piece =
                Piece { segment: self.segment, storage: replica.storage, end: self.end, whole };
            sent.push(send(broker, *replica, piece, bytes.clone()));
        }
        try_join_all(sent).await.map(drop)
    }
}

async fn send(
    broker: &Arc<Broker>,
    to: ReplicaId,
    piece: Piece,
    bytes: Bytes,
) -> Result<(), PeerError> {
    if to.node == broker.identity.node {
        return broker.replicas.store_piece(piece, bytes).await;
    }
    let asked = rpc::ask(broker, to.node, &NodeRequest::Compacted(piece), &bytes, PIECE_MAX).await;
    asked.map(drop).map_err(PeerError::failed)
}

/// Stores a piece that another broker has sent.
pub async fn answer(broker: &Broker, piece: Piece, bytes: Bytes) -> (Answer, Bytes) {
    let stored = broker.replicas.store_piece(piece, bytes).await;
    (stored.map_or_else(|why| Answer::Failed(why.to_string()), |()| Answer::Done), Bytes::new())
}
