//! A follower of one segment: what it accepts, acknowledges and serves, and what it does when the
//! segment ends.
//!
//! ```text
//!  base        high watermark       durable             end
//!    |  consumers  |  on this disk  |  accepted, and   |
//!    |  may read   |                |  not yet flushed |     only what is durable
//! ---+-------------+----------------+------------------+---> is ever acknowledged
//! ```
//!
//! The log is always a prefix of the leader's (I2), because a batch is accepted only at the log
//! end. The segment ends when the roll is applied here. Before that, the leader may be fenced and a
//! controller may ask for the log end. The log is never truncated before the roll is applied,
//! because until then another end may be decided.
//!
//! Contains only decisions. The broker owns bytes and connections, reports events, and carries out
//! the results of `replica/results.rs`. `replica/fences.rs` says which leaders may write.

mod fences;
mod results;
mod seal;

use walrus_types::{Epoch, Offset, StorageId, TimestampMs, batch::BatchHeader};

use crate::{
    cursors::{OpenSegment, ReplicaId},
    planted,
    producers::ProducerTable,
    roll::UptimeMs,
    tally::Sum,
};

pub use fences::{FenceEffect, Fences, Writer};
pub use results::{
    Append, FenceAnswer, Flushed, Held, NoAnswer, Position, Refusal, Sealing, Taken,
};

/// What the disk has of a segment when it is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OnDisk {
    /// The offset after the last batch.
    pub end: Offset,
    pub bytes: u64,
    /// [`TimestampMs::NONE`] if there is no batch.
    pub max_timestamp: TimestampMs,
}

impl OnDisk {
    /// A segment that was just opened.
    #[must_use]
    pub const fn nothing(base: Offset) -> Self {
        Self { end: base, bytes: 0, max_timestamp: TimestampMs::NONE }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Open,
    Sealed {
        end: Offset,
        /// Whether [`Sealing::finish`] was returned already.
        finished: bool,
    },
}

/// A follower's state of one segment.
///
/// Invariants: `base <= durable <= end`; `base <= from_leader <= end`; after the seal, `end` is not
/// past the segment's end; the producer table, if it is known, ends at the log end.
#[derive(Debug, Clone)]
pub struct ReplicaSegment {
    me: ReplicaId,
    /// The disk that the metadata names for this node.
    named: StorageId,
    writer: Writer,
    epoch: Epoch,
    base: Offset,
    end: Offset,
    durable: Offset,
    /// End of the batches that came from the leader. Batches past it were copied for a controller.
    /// They are not acknowledged to the leader, which would count them against a seal in progress.
    from_leader: Offset,
    /// The leader's high watermark; may be past the end here.
    high_watermark: Offset,
    sum: Sum,
    /// The log end before the last batch, in case the store refuses it.
    before_last: Option<(Offset, Sum)>,
    producers: Option<ProducerTable>,
    stream: u32,
    sent_at: UptimeMs,
    state: State,
    failed: bool,
}

impl ReplicaSegment {
    /// Opens a replica of `segment`, which `writer` leads. Everything in `has` is on disk.
    /// `producers` contains all of it, or is `None`: see [`ReplicaSegment::learn_producers`].
    ///
    /// # Panics
    /// When the segment has no replica on this node, or the parts contradict each other.
    #[must_use]
    pub fn open(
        me: ReplicaId,
        writer: Writer,
        segment: &OpenSegment,
        has: OnDisk,
        mut producers: Option<ProducerTable>,
    ) -> Self {
        if let Some(producers) = &mut producers {
            producers.committed(segment.base);
            producers.begin_segment(segment.base);
        }
        let named = segment.replicas.iter().find(|replica| replica.node == me.node);
        let named = named.expect("only a node with a replica opens the segment").storage;
        let OnDisk { end, bytes, max_timestamp } = has;
        let sum = Sum { bytes, max_timestamp };
        let replica = Self {
            me,
            named,
            writer,
            epoch: segment.epoch,
            base: segment.base,
            end,
            durable: end,
            from_leader: end,
            high_watermark: segment.base,
            sum,
            before_last: None,
            producers,
            stream: 0,
            sent_at: UptimeMs::default(),
            state: State::Open,
            failed: false,
        };
        assert!(named == me.storage || end == segment.base, "a new disk has no batches");
        replica.check();
        replica
    }

    /// A former leader: see `PartitionLeader::into_follower`.
    pub(crate) fn of_leader(
        me: ReplicaId,
        writer: Writer,
        epoch: Epoch,
        (base, high_watermark, durable): (Offset, Offset, Offset),
        sum: Sum,
        producers: ProducerTable,
    ) -> Self {
        let end = producers.end();
        let replica = Self {
            me,
            named: me.storage,
            writer,
            epoch,
            base,
            end,
            durable,
            from_leader: end,
            high_watermark,
            sum,
            before_last: None,
            producers: Some(producers),
            stream: 0,
            sent_at: UptimeMs::default(),
            state: State::Open,
            failed: false,
        };
        replica.check();
        replica
    }

    /// Handles a batch from the leader. `applied` is the metadata index that this node has applied.
    ///
    /// # Errors
    /// [`Refusal`]: nothing has changed. The leader gets this response.
    pub fn append(
        &mut self,
        append: &Append,
        batch: &BatchHeader,
        fences: &Fences,
        applied: u64,
    ) -> Result<Taken, Refusal> {
        self.check_leader(append, fences, applied)?;
        let base = batch.base_offset;
        let end = batch.end();
        let announced = base == append.prev_end && batch.epoch == self.epoch;
        if !announced || end <= base || base < self.base {
            return Err(Refusal::Malformed);
        }
        // A batch cannot be here in part, because both logs have the same batches.
        let is_gap = base > self.end && !planted::is("gap-accepted");
        if is_gap || (base < self.end && end > self.end) {
            return Err(Refusal::Gap { end: self.end });
        }
        self.update_from(append);
        if end <= self.end {
            return Ok(Taken::Known(self.position()));
        }
        self.take(batch);
        self.from_leader = end;
        Ok(Taken::Store { end })
    }

    /// Handles a message without a batch: the leader sends its high watermark and asks for this
    /// replica's position.
    ///
    /// # Errors
    /// As [`ReplicaSegment::append`].
    pub fn ask(
        &mut self,
        append: &Append,
        fences: &Fences,
        applied: u64,
    ) -> Result<Position, Refusal> {
        self.check_leader(append, fences, applied)?;
        self.update_from(append);
        Ok(self.position())
    }

    /// Whether this replica may accept messages of that leader.
    fn check_leader(&self, append: &Append, fences: &Fences, applied: u64) -> Result<(), Refusal> {
        if append.storage != self.me.storage || self.named != self.me.storage {
            let known = self.me.storage;
            let given = append.storage;
            return Err(Refusal::OtherStorage { known, given });
        }
        if append.epoch > self.epoch {
            return Err(Refusal::of_unknown(append, fences, applied));
        }
        if append.epoch < self.epoch || append.from != self.writer {
            return Err(Refusal::Fenced);
        }
        if let State::Sealed { end, .. } = self.state {
            return Err(Refusal::Sealed { end });
        }
        if fences.covers(append.from) {
            return Err(Refusal::Fenced);
        }
        if self.failed {
            return Err(Refusal::Failed);
        }
        Ok(())
    }

    fn update_from(&mut self, append: &Append) {
        self.stream = self.stream.max(append.stream);
        self.sent_at = self.sent_at.max(append.sent_at);
        self.high_watermark = self.high_watermark.max(append.high_watermark);
        self.update_producers();
    }

    fn take(&mut self, batch: &BatchHeader) {
        self.before_last = Some((self.end, self.sum));
        self.sum = self.sum.and(Sum::of(batch));
        self.end = batch.end();
        if let Some(producers) = &mut self.producers {
            producers.appended(batch);
        }
        self.check();
    }

    /// Removes the batch that was just accepted, because the store refused it. Nothing else may
    /// have happened in between. The response is [`Refusal::Busy`].
    ///
    /// # Panics
    /// When no batch was just accepted, or a flush came in between.
    pub fn retract(&mut self) {
        let (end, sum) = self.before_last.take().expect("only an accepted batch is retracted");
        assert!(
            self.durable <= end,
            "everything below {} is durable, so the log cannot end at {end}",
            self.durable
        );
        self.end = end;
        self.sum = sum;
        self.from_leader = self.from_leader.min(end);
        if let Some(producers) = &mut self.producers {
            producers.undo_from(end);
        }
        self.check();
    }

    /// Everything below `end` is on this node's disk.
    ///
    /// # Panics
    /// When `end` is past the log end.
    pub fn flushed(&mut self, end: Offset) -> Flushed {
        let end = match self.state {
            State::Open => end,
            // The flushed tail was truncated in the meantime.
            State::Sealed { end: sealed, .. } => end.min(sealed),
        };
        assert!(end <= self.end, "flushed up to {end}, the log ends at {}", self.end);
        if end <= self.durable || self.failed {
            return Flushed::default();
        }
        self.durable = end;
        self.before_last = None;
        self.update_producers();
        self.check();
        let answer = if self.state == State::Open { Some(self.position()) } else { None };
        Flushed { answer, finish: self.finish_if_whole() }
    }

    /// The disk has failed: from now on nothing is accepted or acknowledged, and this replica
    /// reports no log end.
    pub fn failed(&mut self) {
        self.failed = true;
    }

    fn position(&self) -> Position {
        let durable = if planted::is("ack-before-flush") {
            self.end
        } else {
            self.durable.min(self.from_leader)
        };
        let Self { epoch, end, stream, sent_at, .. } = *self;
        Position { epoch, end, durable, stream, sent_at }
    }

    /// What is committed and on disk here is never truncated.
    fn update_producers(&mut self) {
        if let Some(producers) = &mut self.producers {
            producers.committed(self.high_watermark.min(self.durable));
        }
    }

    /// Sets the producer table, which was built from all batches before the log end. It is missing
    /// if a previous segment was incomplete when this one was opened.
    ///
    /// # Errors
    /// The log end, if the table ends elsewhere.
    pub fn learn_producers(&mut self, producers: ProducerTable) -> Result<(), Offset> {
        if producers.end() != self.end {
            return Err(self.end);
        }
        self.producers.insert(producers).begin_segment(self.base);
        Ok(())
    }

    /// The producer table as of the log end, if it is known. The successor starts with it when the
    /// segment is sealed and complete.
    #[must_use]
    pub const fn producers(&self) -> Option<&ProducerTable> {
        self.producers.as_ref()
    }

    /// The end of what a Fetch may read here. It waits for records past it.
    #[must_use]
    pub fn readable_end(&self) -> Offset {
        let committed = match self.state {
            State::Open if planted::is("uncommitted-served") => self.end,
            State::Open => self.high_watermark,
            State::Sealed { end, .. } => end,
        };
        committed.min(self.durable)
    }

    /// The leader that writes the segment.
    #[must_use]
    pub const fn writer(&self) -> Writer {
        self.writer
    }

    #[must_use]
    pub const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The log end, flushed or not.
    #[must_use]
    pub const fn end(&self) -> Offset {
        self.end
    }

    /// Everything below it is on this disk.
    #[must_use]
    pub const fn durable_end(&self) -> Offset {
        self.durable
    }

    /// The segment's end, once its roll is applied here.
    #[must_use]
    pub const fn sealed_end(&self) -> Option<Offset> {
        match self.state {
            State::Open => None,
            State::Sealed { end, .. } => Some(end),
        }
    }

    fn check(&self) {
        let Self { base, end, durable, from_leader, .. } = self;
        assert!(base <= durable && durable <= end, "{base} <= {durable} <= {end} broken");
        assert!(
            base <= from_leader && from_leader <= end,
            "{base} <= {from_leader} <= {end} broken"
        );
        if let Some(producers) = &self.producers {
            assert_eq!(producers.end(), *end, "producer table and log disagree");
        }
    }
}

#[cfg(test)]
mod tests;
