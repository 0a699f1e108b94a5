//! The offsets of a partition's open segment, as its leader knows them.
//!
//! ```text
//!  log_start            base         high watermark          log_end
//!      |  sealed segments |  consumers may  |  on fewer than w   |
//!      |                  |  read           |  replicas' disks   |
//! -----+------------------+-----------------+--------------------+--> offset
//! ```
//!
//! Contains the durable end of each replica and the rule that advances the high watermark. Stores
//! no records: the broker reports what became durable where. `leader.rs` decides what may be
//! appended.

pub use walrus_types::ReplicaId;
use walrus_types::{Epoch, NodeId, Offset};

/// The number of replicas that must have a batch on disk before it is committed.
///
/// The larger of a majority of `replicas` and `min.insync.replicas`, but at most all of them. It is
/// computed when a segment is opened and stored with it: a config change while the segment is open
/// must not change what its seal has to reach (M11).
#[must_use]
pub fn write_quorum(replicas: usize, min_insync: usize) -> usize {
    let majority = replicas / 2 + 1;
    majority.max(min_insync.min(replicas))
}

/// The record of an open segment in the metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenSegment {
    /// Its leader epoch, greater than that of every earlier segment.
    pub epoch: Epoch,
    /// Its first offset: the end of the previous segment.
    pub base: Offset,
    pub replicas: Vec<ReplicaId>,
    /// See [`write_quorum`].
    pub write_quorum: usize,
}

/// The state of one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Progress {
    replica: ReplicaId,
    /// Everything of the open segment below this offset is on its disk. Never decreases.
    durable: Offset,
    /// Whether the replica's node is alive. Initially true, because a segment is opened on active
    /// nodes only.
    live: bool,
}

/// The offsets of a partition's open segment, and the durable end of each replica.
///
/// Invariants: `log_start <= high_watermark`; `base <= high_watermark <= log_end`; the durable end
/// of each replica is in `base ..= log_end`; `1 <= write_quorum <= n`; no replica appears twice. No
/// offset decreases within an epoch, except `log_end` when the store refused the last batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cursors {
    log_start: Offset,
    base: Offset,
    high_watermark: Offset,
    log_end: Offset,
    write_quorum: usize,
    replicas: Vec<Progress>,
}

impl Cursors {
    /// The state of a segment that was just opened. `log_end` is greater than its base only when
    /// the leader is its own successor and carries uncommitted batches over.
    ///
    /// # Panics
    /// When the record breaks an invariant, which the metadata rules out.
    #[must_use]
    pub fn open(segment: &OpenSegment, log_start: Offset, log_end: Offset) -> Self {
        let start =
            |replica: &ReplicaId| Progress { replica: *replica, durable: segment.base, live: true };
        let cursors = Self {
            log_start,
            base: segment.base,
            high_watermark: segment.base,
            log_end,
            write_quorum: segment.write_quorum,
            replicas: segment.replicas.iter().map(start).collect(),
        };
        cursors.check();
        cursors
    }

    /// The leader assigned the offsets below `end`.
    ///
    /// # Panics
    /// When `end` is not past the log end.
    pub fn appended(&mut self, end: Offset) {
        assert!(end > self.log_end, "appended up to {end}, the log ends at {}", self.log_end);
        self.log_end = end;
    }

    /// The last append failed: the log ends at `end` again.
    ///
    /// # Panics
    /// When a replica is past `end`, for then the append did happen.
    pub fn retracted(&mut self, end: Offset) {
        assert!(end <= self.log_end, "retracted to {end}, past the log end {}", self.log_end);
        self.log_end = end;
        self.check();
    }

    /// `replica` has everything below `end` on disk. Returns the new high watermark if it advanced.
    ///
    /// `end` may come from the network. An unknown replica or an impossible end is therefore
    /// ignored, not asserted.
    pub fn durable(&mut self, replica: ReplicaId, end: Offset) -> Option<Offset> {
        let log_end = self.log_end;
        let known = self.replicas.iter_mut().find(|known| known.replica == replica)?;
        if end <= known.durable || end > log_end {
            return None;
        }
        known.durable = end;
        self.advance_high_watermark()
    }

    /// The number of offsets that `node` has on disk and that are not committed.
    #[must_use]
    pub fn uncommitted_at(&self, node: NodeId) -> u64 {
        let known = self.replicas.iter().find(|known| known.replica.node == node);
        known
            .and_then(|known| u64::try_from(known.durable.0 - self.high_watermark.0).ok())
            .unwrap_or(0)
    }

    /// The high watermark is the `w`-th greatest durable end.
    fn advance_high_watermark(&mut self) -> Option<Offset> {
        // A segment has few replicas, so counting is faster than sorting a copy.
        let held_by = |end| self.replicas.iter().filter(|replica| replica.durable >= end).count();
        let committed = self
            .replicas
            .iter()
            .map(|replica| replica.durable)
            .filter(|end| held_by(*end) >= self.write_quorum)
            .max()
            .expect("all n >= w replicas hold the least of the durable ends");
        if committed <= self.high_watermark {
            return None;
        }
        self.high_watermark = committed;
        self.check();
        Some(committed)
    }

    /// The metadata fixed the segment's end, so everything below it is committed (I5, I7).
    pub(crate) fn sealed(&mut self, end: Offset) {
        assert!(
            end >= self.high_watermark,
            "sealed at {end}, but {} is committed",
            self.high_watermark
        );
        assert!(end <= self.log_end, "sealed at {end}, but the log ends at {}", self.log_end);
        self.high_watermark = end;
        self.log_end = end;
        for replica in &mut self.replicas {
            replica.durable = replica.durable.min(end);
        }
        self.check();
    }

    /// Updates whether a replica's node is alive. This does not change what is committed, only
    /// whether `acks=all` is accepted.
    pub fn set_live(&mut self, replica: ReplicaId, live: bool) {
        if let Some(known) = self.replicas.iter_mut().find(|known| known.replica == replica) {
            known.live = live;
        }
    }

    /// Advances the log start offset to `to`. An offset below the current one is ignored.
    ///
    /// # Panics
    /// When `to` is past the high watermark: uncommitted records are never deleted.
    pub fn move_log_start(&mut self, to: Offset) {
        assert!(
            to <= self.high_watermark,
            "log start {to} is past the high watermark {}",
            self.high_watermark
        );
        self.log_start = self.log_start.max(to);
    }

    /// The log start offset.
    #[must_use]
    pub const fn log_start(&self) -> Offset {
        self.log_start
    }

    /// The first offset of the open segment.
    #[must_use]
    pub const fn base(&self) -> Offset {
        self.base
    }

    /// Everything below this offset is on the disks of a write quorum.
    #[must_use]
    pub const fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The offset of the next record.
    #[must_use]
    pub const fn log_end(&self) -> Offset {
        self.log_end
    }

    #[must_use]
    pub const fn write_quorum(&self) -> usize {
        self.write_quorum
    }

    /// Number of replicas whose nodes are alive.
    #[must_use]
    pub fn live_replicas(&self) -> usize {
        self.replicas.iter().filter(|replica| replica.live).count()
    }

    /// Each replica with its durable end, and whether its node is alive.
    pub fn replicas(&self) -> impl Iterator<Item = (ReplicaId, Offset, bool)> + '_ {
        self.replicas.iter().map(|known| (known.replica, known.durable, known.live))
    }

    #[must_use]
    pub fn durable_end(&self, replica: ReplicaId) -> Option<Offset> {
        self.replicas.iter().find(|known| known.replica == replica).map(|known| known.durable)
    }

    fn check(&self) {
        let Self { log_start, base, high_watermark, log_end, write_quorum, replicas } = self;
        assert!(
            log_start <= high_watermark,
            "log start {log_start} is past the high watermark {high_watermark}"
        );
        assert!(
            base <= high_watermark && high_watermark <= log_end,
            "{base} <= {high_watermark} <= {log_end} broken"
        );
        let n = replicas.len();
        assert!((1..=n).contains(write_quorum), "w={write_quorum} with {n} replicas");
        for (at, known) in replicas.iter().enumerate() {
            let durable = known.durable;
            assert!((*base..=*log_end).contains(&durable), "{:?} holds {durable}", known.replica);
            let twice = replicas[..at].iter().any(|other| other.replica == known.replica);
            assert!(!twice, "{:?} is listed twice", known.replica);
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::StorageId;

    use super::*;

    fn member(node: i32) -> ReplicaId {
        ReplicaId { node: NodeId(node), storage: StorageId::default() }
    }

    /// Plays `script` against an empty segment of `n` replicas, of which 1 leads, and compares
    /// where the cursors end. `2 4` is: replica 2 has all below 4 durable.
    #[track_caller]
    fn check(n: i32, w: usize, script: &str, expected: &str) {
        let replicas = (1..=n).map(member).collect();
        let segment =
            OpenSegment { epoch: Epoch::FIRST, base: Offset::ZERO, replicas, write_quorum: w };
        let mut cursors = Cursors::open(&segment, Offset::ZERO, Offset::ZERO);
        for step in script.split(", ") {
            let (word, end) = step.split_once(' ').unwrap();
            let end = Offset(end.parse().unwrap());
            match word {
                "append" => cursors.appended(end),
                "start" => cursors.move_log_start(end),
                node => {
                    let before = cursors.high_watermark();
                    let rose = cursors.durable(member(node.parse().unwrap()), end);
                    let now = (cursors.high_watermark() > before).then(|| cursors.high_watermark());
                    assert_eq!(rose, now, "{step}: what is said is what happened");
                }
            }
        }
        let Cursors { log_start, high_watermark, log_end, .. } = cursors;
        assert_eq!(
            format!("start={log_start} commit={high_watermark} end={log_end}"),
            expected,
            "{script}"
        );
    }

    #[test]
    fn a_batch_is_committed_once_w_replicas_have_it_durable() {
        check(1, 1, "append 4, 1 4", "start=0 commit=4 end=4");
        check(3, 2, "append 4, 1 4", "start=0 commit=0 end=4");
        check(3, 2, "append 4, 1 4, 3 4", "start=0 commit=4 end=4");
        check(3, 2, "append 4, 1 4, 3 1, 2 3", "start=0 commit=3 end=4");
        check(3, 3, "append 4, 1 4, 3 4", "start=0 commit=0 end=4");
        check(3, 3, "append 4, 1 4, 3 1, 2 2", "start=0 commit=1 end=4");
        check(5, 3, "append 9, 1 9, 2 7, 3 5, 4 3", "start=0 commit=5 end=9");
    }

    #[test]
    fn the_leader_counts_only_after_its_own_flush_and_is_not_needed() {
        check(3, 2, "append 4, 2 4", "start=0 commit=0 end=4");
        check(3, 2, "append 4, 2 4, 3 4", "start=0 commit=4 end=4");
    }

    #[test]
    fn an_impossible_or_late_answer_changes_nothing() {
        check(3, 2, "append 4, 1 4, 2 5", "start=0 commit=0 end=4");
        check(3, 2, "append 4, 1 4, 7 4", "start=0 commit=0 end=4");
        check(3, 2, "append 4, 1 4, 2 3, 2 1", "start=0 commit=3 end=4");
    }

    #[test]
    fn the_log_start_moves_up_only() {
        check(1, 1, "append 4, 1 4, start 3, start 1", "start=3 commit=4 end=4");
    }

    #[test]
    #[should_panic(expected = "log start 4 is past the high watermark 0")]
    fn the_log_start_never_passes_the_commit_offset() {
        check(3, 2, "append 4, 1 4, start 4", "");
    }

    #[test]
    #[should_panic(expected = "w=2 with 1 replicas")]
    fn a_quorum_that_can_never_be_met_is_refused() {
        check(1, 2, "append 1", "");
    }

    #[test]
    fn the_write_quorum_is_a_majority_or_min_insync_but_never_more_than_there_are() {
        // replicas, min.insync.replicas, expected
        let table = [
            (1, 1, 1),
            (1, 2, 1), // M12: narrowed to one replica, w=2 would stand still for ever
            (2, 1, 2), // one of two is no majority
            (2, 2, 2),
            (2, 3, 2),
            (3, 1, 2), // M11: min.insync 1 does not commit on one disk of three
            (3, 2, 2),
            (3, 3, 3),
            (4, 2, 3),
            (5, 2, 3),
            (5, 4, 4),
            (5, 9, 5),
        ];
        for (replicas, min_insync, expected) in table {
            let w = write_quorum(replicas, min_insync);
            assert_eq!(w, expected, "n={replicas}, min.insync={min_insync}");
            assert!(2 * w > replicas, "two write quorums of {replicas} must meet");
        }
    }
}
