//! Appends and position requests from the leader.

use std::sync::Arc;

use bytes::Bytes;
use tracing::debug;
use walrus_replication::{Append, Position, Refusal, Writer};
use walrus_types::{
    SegmentId,
    batch::{self, BatchHeader},
};

use super::{
    OpenError, Replicas,
    open::{SegmentState, segment_state},
    segment::NotTaken,
};
use crate::peer::{
    PeerIdentity,
    append::{AnswerMessage, AppendAnswer, AppendMessage},
    server::ReplySender,
};

impl Replicas {
    /// Handles a leader's message without blocking. The answer goes to `back`, at once or after the
    /// flush.
    pub fn appended(
        self: &Arc<Self>,
        from: PeerIdentity,
        message: AppendMessage,
        back: &ReplySender,
    ) {
        let AppendMessage { partition, base, append, batch, is_quiet } = message;
        // The sender is known from the connection, not from the message.
        let from = Writer { node: from.node, broker_epoch: from.broker_epoch };
        let append = Append { from, ..append };
        let id = SegmentId::original(partition, base, append.epoch);
        let answer = match self.take(id, &append, batch, back) {
            Ok(Some(_)) if is_quiet => return,
            Ok(Some(position)) => AppendAnswer::Position(position),
            Ok(None) => return,
            Err(mut refusal) => {
                // `Fenced` restarts the leader's node, so the metadata has the last word. A replica
                // that was opened after its seal does not know the broker epoch of its leader.
                if refusal == Refusal::Fenced
                    && let Err(sealed @ Refusal::Sealed { .. }) =
                        self.refuse_unless_open(id, &append)
                {
                    refusal = sealed;
                }
                AppendAnswer::Refused { epoch: append.epoch, stream: append.stream, refusal }
            }
        };
        back.answer(AnswerMessage { partition, answer });
    }

    fn take(
        self: &Arc<Self>,
        id: SegmentId,
        append: &Append,
        batch: Option<Bytes>,
        back: &ReplySender,
    ) -> Result<Option<Position>, Refusal> {
        let batch = batch.map(judge).transpose()?;
        if let Some(replica) = self.opened(id) {
            match replica.append(append, batch.clone(), &self.fences, back) {
                Ok(position) => return Ok(position),
                Err(NotTaken::Refused(refusal)) => return Err(refusal),
                Err(NotTaken::Closed) => self.forget(&replica),
            }
        }
        self.refuse_unless_open(id, append)?;
        // The previous segment may not know yet that it is sealed. If it was in use, settling it
        // opens this one.
        self.settle_partition(id.partition);
        if let Some(replica) = self.opened(id) {
            return match replica.append(append, batch, &self.fences, back) {
                Ok(position) => Ok(position),
                Err(NotTaken::Refused(refusal)) => Err(refusal),
                Err(NotTaken::Closed) => Err(Refusal::Busy),
            };
        }
        // Opening may read the disk: the leader retries.
        let replicas = Arc::clone(self);
        self.jobs.spawn(async move {
            match replicas.replica(id).await {
                Ok(_) | Err(OpenError::NotReplica | OpenError::Led) => {}
                Err(why) => debug!(segment = %id, %why, "cannot open a replica"),
            }
        });
        Err(Refusal::Busy)
    }

    /// Checks a message by the metadata alone, without opening its segment.
    fn refuse_unless_open(&self, id: SegmentId, append: &Append) -> Result<(), Refusal> {
        let metadata = self.state();
        let chain = metadata.partition(id.partition);
        let open = match segment_state(chain.map(|chain| &**chain), id) {
            SegmentState::Open(open) => open,
            SegmentState::Unknown => {
                return Err(Refusal::of_unknown(append, &self.fences.read(), metadata.applied()));
            }
            SegmentState::Sealed(sealed) => return Err(Refusal::Sealed { end: sealed.end }),
            SegmentState::Dropped => return Err(Refusal::Sealed { end: id.base }),
        };
        let leader = Writer { node: open.leader.node, broker_epoch: open.leader.broker_epoch };
        if leader != append.from || self.fences.read().covers(append.from) {
            return Err(Refusal::Fenced);
        }
        if !open.replicas.iter().any(|member| member.node == self.me.node) {
            return Err(Refusal::NotReplica);
        }
        Ok(())
    }
}

/// Checks the checksum of a batch and returns its header.
///
/// The rules for a client's batch do not apply, because a mirror has batches from which compaction
/// has removed some or all records.
fn judge(batch: Bytes) -> Result<(BatchHeader, Bytes), Refusal> {
    match batch::check_crc(&batch) {
        Ok(header) if header.batch_bytes == batch.len() => Ok((header, batch)),
        Ok(_) | Err(_) => Err(Refusal::Malformed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_accepts_a_compacted_batch_unless_it_is_damaged() {
        for record_count in [0, 1, 3] {
            let header = BatchHeader { record_count, ..batch::plain_header(3) };
            let mut bytes = batch::build(&header, b"records");
            assert!(judge(Bytes::from(bytes.clone())).is_ok(), "{record_count} of 3 records");
            bytes[batch::HEADER_BYTES] ^= 1;
            assert!(matches!(judge(Bytes::from(bytes)), Err(Refusal::Malformed)));
        }
    }
}
