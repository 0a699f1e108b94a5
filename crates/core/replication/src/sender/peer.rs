//! The replication state of one follower. It does not depend on other followers, so a slow one
//! delays nobody.
//!
//! ```text
//!                  position                next = log end
//!   Away --> Asked --------> Behind <------------------------> Tail
//!     ^        ^ |  refused    |  batch does not fit the window   |
//!     |        | v             | refused                          | refused
//!     |      Paused <----------+----------------------------------+
//!   disconnected: from anywhere            refused for good: Gone
//! ```

use std::collections::VecDeque;

use walrus_types::Offset;

use super::{Effect, SenderLimits};
use crate::{cursors::ReplicaId, replica::Position, roll::UptimeMs};

/// The first pause after a refusal. It doubles with each refusal until the next acknowledgement.
const PAUSE_MIN_MS: u64 = 1;
const PAUSE_MAX_MS: u64 = 100;
/// The time after which a position request is repeated. It doubles until there is a response, because
/// each partition asks a follower that hangs.
const ASK_AGAIN_MIN_MS: u64 = 500;
const ASK_AGAIN_MAX_MS: u64 = 16_000;

/// How the follower receives batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Feed {
    /// It is not connected.
    Away,
    /// It was asked for its position at this time, and is asked again after the wait.
    Asked { at: UptimeMs, wait_ms: u64 },
    /// It receives each batch when it is appended, from the leader's buffer.
    Tail,
    /// It lacks batches, which are read from the store, one read at a time.
    Behind { reading: bool },
    /// It refused a message, and is asked for its position at this time.
    Paused(UptimeMs),
    /// It accepts nothing of this segment any more.
    Gone,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Unanswered {
    end: Offset,
    bytes: u64,
}

/// One follower.
///
/// Invariants: the ends in the window ascend and are past `durable`, the last one is `next`;
/// `unanswered` is the sum of the window's bytes, and exceeds the limit by at most one batch.
#[derive(Debug, Clone)]
pub(super) struct Peer {
    pub(super) replica: ReplicaId,
    pub(super) feed: Feed,
    /// Everything below it is on its disk. Never decreases.
    pub(super) durable: Offset,
    /// The offset that it is sent next.
    next: Offset,
    window: VecDeque<Unanswered>,
    unanswered: u64,
    /// Number of the attempt to replicate to it, so that responses to earlier attempts can be
    /// recognised.
    pub(super) stream: u32,
    pause_ms: u64,
    high_watermark_sent: Offset,
    /// When it was last sent a message.
    last_sent_at: UptimeMs,
    /// The latest sending time of a message that it accepted.
    pub(super) accepted_at: Option<UptimeMs>,
    /// When it last had the whole log.
    caught_up_at: UptimeMs,
    /// An earlier log end with its time. When the follower reaches it, it was caught up as of that
    /// time.
    milestone: (Offset, UptimeMs),
}

impl Peer {
    pub(super) fn new(replica: ReplicaId, base: Offset, now: UptimeMs) -> Self {
        Self {
            replica,
            feed: Feed::Away,
            durable: base,
            next: base,
            window: VecDeque::new(),
            unanswered: 0,
            stream: 0,
            pause_ms: 0,
            high_watermark_sent: base,
            last_sent_at: now,
            accepted_at: None,
            caught_up_at: now,
            milestone: (base, now),
        }
    }

    /// Whether its log must be empty, because nothing was ever sent.
    fn is_fresh(&self, base: Offset) -> bool {
        self.stream == 0 && self.durable == base
    }

    /// Drops the messages in flight. Late responses to them have an old stream number.
    fn restart(&mut self, feed: Feed) {
        self.stream += 1;
        self.window.clear();
        self.unanswered = 0;
        self.next = self.durable;
        self.feed = feed;
    }

    pub(super) fn disconnected(&mut self) {
        if self.feed != Feed::Gone {
            self.restart(Feed::Away);
        }
    }

    /// Starts replication if the log must be empty, else asks for the position first.
    pub(super) fn connected(&mut self, base: Offset, now: UptimeMs) {
        if self.feed != Feed::Away {
            return;
        }
        let feed =
            if self.is_fresh(base) { Feed::Behind { reading: false } } else { Feed::Paused(now) };
        self.restart(feed);
    }

    /// Pauses after a refusal.
    pub(super) fn pause(&mut self, now: UptimeMs) {
        self.pause_ms = (self.pause_ms * 2).clamp(PAUSE_MIN_MS, PAUSE_MAX_MS);
        self.restart(Feed::Paused(UptimeMs(now.0.saturating_add(self.pause_ms))));
    }

    /// Continues from the log end that it reported with a refusal. Two such reports without an
    /// acknowledgement in between mean another problem, so it pauses.
    pub(super) fn feed_from(&mut self, end: Offset, now: UptimeMs) {
        if self.pause_ms > 0 {
            self.pause(now);
            return;
        }
        self.pause_ms = PAUSE_MIN_MS;
        self.restart(Feed::Behind { reading: false });
        self.next = end;
    }

    pub(super) fn gone(&mut self) {
        self.restart(Feed::Gone);
    }

    /// A batch was appended. Returns whether to send it at once.
    pub(super) fn appended(
        &mut self,
        prev_end: Offset,
        end: Offset,
        bytes: u64,
        limits: &SenderLimits,
        now: UptimeMs,
    ) -> bool {
        if self.durable == prev_end {
            self.caught_up_at = now;
            self.milestone = (end, now);
        }
        if self.feed != Feed::Tail {
            return false;
        }
        if self.unanswered > 0 && self.unanswered + bytes > limits.window_bytes {
            self.feed = Feed::Behind { reading: false };
            return false;
        }
        assert_eq!(self.next, prev_end, "{:?} receives the tail", self.replica);
        self.push(end, bytes);
        true
    }

    fn push(&mut self, end: Offset, bytes: u64) {
        // A late acknowledgement may cover more than what is sent again here.
        if end > self.durable {
            self.window.push_back(Unanswered { end, bytes });
            self.unanswered += bytes;
        }
        self.next = end;
    }

    /// Batches were read for it. Returns false if they are not needed any more.
    pub(super) fn read(&mut self, stream: u32, end: Offset, bytes: u64) -> bool {
        if stream != self.stream || self.feed != (Feed::Behind { reading: true }) {
            return false;
        }
        assert!(end > self.next, "a read from {} brought nothing, it ends at {end}", self.next);
        self.feed = Feed::Behind { reading: false };
        self.push(end, bytes);
        true
    }

    /// Handles its position, which the caller has checked.
    pub(super) fn answered(&mut self, position: &Position, log_end: Offset, now: UptimeMs) {
        self.accepted_at = self.accepted_at.max(Some(position.sent_at.min(now)));
        let current = position.stream == self.stream;
        if position.durable > self.durable {
            self.durable = position.durable;
            self.update_lag(log_end, now);
            while let Some(first) = self.window.pop_front_if(|first| first.end <= self.durable) {
                self.unanswered -= first.bytes;
            }
        }
        match self.feed {
            Feed::Asked { .. } if current => {
                self.feed = Feed::Behind { reading: false };
                self.next = position.end;
            }
            // Progress resets the pause.
            Feed::Tail | Feed::Behind { .. } if current => self.pause_ms = 0,
            Feed::Away
            | Feed::Asked { .. }
            | Feed::Tail
            | Feed::Behind { .. }
            | Feed::Paused(_)
            | Feed::Gone => {}
        }
    }

    fn update_lag(&mut self, log_end: Offset, now: UptimeMs) {
        let (end, at) = self.milestone;
        if self.durable >= log_end {
            self.caught_up_at = now;
        } else if self.durable >= end {
            self.caught_up_at = at;
        } else {
            return;
        }
        self.milestone = (log_end, now);
    }

    /// Whether it had the whole log at some time within the lag limit.
    pub(super) fn is_in_sync(&self, log_end: Offset, lag_max_ms: u64, now: UptimeMs) -> bool {
        self.durable >= log_end || now.since(self.caught_up_at) <= lag_max_ms
    }

    /// Adds what is due now to `out`.
    pub(super) fn due(
        &mut self,
        log_end: Offset,
        high_watermark: Offset,
        limits: &SenderLimits,
        now: UptimeMs,
        out: &mut Vec<Effect>,
    ) {
        let asks = match self.feed {
            Feed::Paused(until) if now >= until => {
                self.restart(Feed::Asked { at: now, wait_ms: ASK_AGAIN_MIN_MS });
                true
            }
            // The stream stays the same, so that a late response to the earlier request counts too.
            Feed::Asked { at, wait_ms } if now.since(at) >= wait_ms => {
                self.feed = Feed::Asked { at: now, wait_ms: (2 * wait_ms).min(ASK_AGAIN_MAX_MS) };
                true
            }
            Feed::Paused(_)
            | Feed::Asked { .. }
            | Feed::Away
            | Feed::Tail
            | Feed::Behind { .. }
            | Feed::Gone => false,
        };
        if asks {
            out.push(Effect::Ask { to: self.replica, stream: self.stream });
            self.sent(high_watermark, now);
        }
        if self.feed == (Feed::Behind { reading: false }) {
            self.feed_behind(log_end, limits, out);
        }
        if self.high_watermark_due(high_watermark, limits).is_some_and(|at| at <= now) {
            out.push(Effect::SendHighWatermark { to: self.replica, stream: self.stream });
            self.sent(high_watermark, now);
        }
    }

    fn feed_behind(&mut self, log_end: Offset, limits: &SenderLimits, out: &mut Vec<Effect>) {
        if self.next >= log_end {
            self.feed = Feed::Tail;
            return;
        }
        // Avoids many small reads: half of the window must be free.
        let room = limits.window_bytes.saturating_sub(self.unanswered);
        if self.unanswered == 0 || room >= limits.window_bytes / 2 {
            self.feed = Feed::Behind { reading: true };
            let bytes_max = room.min(limits.read_bytes_max);
            let to = self.replica;
            let stream = self.stream;
            let from = self.next;
            out.push(Effect::ReadFromDisk { to, stream, from, bytes_max });
        }
    }

    /// A message with the high watermark was sent.
    pub(super) fn sent(&mut self, high_watermark: Offset, now: UptimeMs) {
        self.high_watermark_sent = high_watermark;
        self.last_sent_at = now;
    }

    /// Whether it is connected and accepts batches, as far as the leader knows.
    pub(super) const fn accepts_batches(&self) -> bool {
        matches!(self.feed, Feed::Tail | Feed::Behind { .. })
    }

    fn high_watermark_due(
        &self,
        high_watermark: Offset,
        limits: &SenderLimits,
    ) -> Option<UptimeMs> {
        let due = UptimeMs(self.last_sent_at.0.saturating_add(limits.commit_idle_ms));
        (self.accepts_batches() && self.high_watermark_sent < high_watermark).then_some(due)
    }

    /// When [`Peer::due`] has something to do without another event.
    pub(super) fn next_due(
        &self,
        high_watermark: Offset,
        limits: &SenderLimits,
    ) -> Option<UptimeMs> {
        match self.feed {
            Feed::Paused(until) => Some(until),
            Feed::Asked { at, wait_ms } => Some(UptimeMs(at.0.saturating_add(wait_ms))),
            Feed::Away | Feed::Tail | Feed::Behind { .. } | Feed::Gone => {
                self.high_watermark_due(high_watermark, limits)
            }
        }
    }

    /// Whether what is due next repeats something that has been failing for a while.
    pub(super) const fn is_retrying(&self) -> bool {
        match self.feed {
            Feed::Paused(_) => self.pause_ms == PAUSE_MAX_MS,
            Feed::Asked { .. } => true,
            Feed::Away | Feed::Tail | Feed::Behind { .. } | Feed::Gone => false,
        }
    }

    pub(super) fn check(&self, limits: &SenderLimits) {
        let Self { window, unanswered, next, durable, .. } = self;
        let sum: u64 = window.iter().map(|sent| sent.bytes).sum();
        debug_assert_eq!(sum, *unanswered, "{:?}", self.replica);
        if let Some(first) = window.front()
            && let Some(last) = window.back()
        {
            let before = unanswered - last.bytes;
            assert!(before <= limits.window_bytes, "{before} bytes were unanswered already");
            assert!(first.end > *durable, "{} is answered up to {durable}", first.end);
            assert_eq!(last.end, *next, "what is sent next follows what was sent");
        }
    }
}
