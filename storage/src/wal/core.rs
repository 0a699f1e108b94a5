//! The decisions of the WAL: the entries and place of the next group, when entries are durable, and
//! when a file may be overwritten.
//!
//! There are no bytes, files, threads or clocks here: `driver.rs` carries the decisions out and
//! reports the results.
//!
//! ```text
//!  turn 5 (file 1)             turn 6 (file 2)          turn 7 (file 3)
//!  | g 40 | g 41 | .. | page |  | g 57 | g 58 | ..       | .. of turn 3: free once group 40's
//!                                        ^ next            predecessors there are released
//! ```
//!
//! Groups are numbered without gaps and written one after the other. A *turn* is one pass over one
//! file; turn `t` writes file `t % files`. A group that does not fit begins the next turn.
//!
//! A file is overwritten only when a **durable** group records that all its groups are released:
//! otherwise a recovery could need a group that was overwritten. The last page of each file is
//! reserved for a mark, a group without entries, that records this.

use std::collections::VecDeque;

use super::{
    Lsn,
    format::{ENTRIES_MAX, HEADER_BYTES, Header},
    ring::{GROUPS_START, Shape},
};
use crate::disk::ALIGN_BYTES;

const PAGE: u64 = ALIGN_BYTES as u64;

/// The state of the log after recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Start {
    pub(crate) shape: Shape,
    /// The number of this run: greater than the run of any group in the ring.
    pub(crate) run: u32,
    pub(crate) next: Lsn,
    pub(crate) turn: u64,
    /// The position of the next group in the turn's file.
    pub(crate) at: u64,
    /// The last group that a durable group records as durable.
    pub(crate) marked: Lsn,
    /// The last group that has entries.
    pub(crate) last_full: Lsn,
    pub(crate) released: Lsn,
    /// The part of `released` that a durable group records.
    pub(crate) released_durable: Lsn,
    /// The turns in the ring with the first group of each, oldest first; the current turn is the
    /// last.
    pub(crate) turns: VecDeque<(u64, Lsn)>,
    /// Files `0..files_ready` exist.
    pub(crate) files_ready: u32,
    /// The part of the first file that is filled with zeros. The other files are created after it.
    pub(crate) first_ready: u64,
}

/// The limits of groups.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) group_bytes_max: usize,
    pub(crate) groups_in_flight: usize,
}

/// A group in flight.
#[derive(Debug, Clone, Copy)]
struct Flight {
    lsn: Lsn,
    released: Lsn,
    claims: Lsn,
    written: bool,
}

/// The decision of [`Core::plan`] about the next group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NextGroup {
    /// The number of waiting entries in the group, from the front; 0 in a mark.
    pub(crate) entries: usize,
    /// The length of the group.
    pub(crate) bytes: u64,
    /// Whether the group begins a new turn.
    next_turn: bool,
}

/// Why no group can begin now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Blocked {
    /// No entry waits.
    Idle,
    /// A group in flight must complete first.
    Flights,
    /// The next file, or the rest of the first one, is not created yet.
    Filling,
    /// The next file has groups that are not released.
    RingFull,
    /// A write failed.
    Failed,
}

/// The header of a group that has begun, without lengths, and its position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Begun {
    pub(crate) header: Header,
    pub(crate) file: u32,
    pub(crate) at: u64,
}

/// The state of one log.
///
/// Invariants: `marked <= durable < next`; flights are numbered `durable + 1 .. next` without
/// gaps; `released_durable <= released <= durable + 1`; `turns` are consecutive and never more than
/// there are files.
#[derive(Debug)]
pub(crate) struct Core {
    shape: Shape,
    limits: Limits,
    run: u32,
    next: Lsn,
    turn: u64,
    at: u64,
    flights: VecDeque<Flight>,
    durable: Lsn,
    marked: Lsn,
    last_full: Lsn,
    released: Lsn,
    released_durable: Lsn,
    turns: VecDeque<(u64, Lsn)>,
    files_ready: u32,
    first_ready: u64,
    failed: bool,
}

impl Core {
    /// A log that continues at `start`. Everything before is durable.
    pub(crate) fn new(start: Start, limits: Limits) -> Self {
        let core = Self {
            shape: start.shape,
            limits,
            run: start.run,
            next: start.next,
            turn: start.turn,
            at: start.at,
            flights: VecDeque::new(),
            durable: Lsn(start.next.0 - 1),
            marked: start.marked,
            last_full: start.last_full,
            released: start.released,
            released_durable: start.released_durable,
            turns: start.turns,
            files_ready: start.files_ready,
            first_ready: start.first_ready,
            failed: false,
        };
        core.check();
        core
    }

    /// Decides the next group from the sizes of the waiting entries.
    pub(crate) fn plan(&self, waiting: impl Iterator<Item = usize>) -> Result<NextGroup, Blocked> {
        let mut waiting = waiting.peekable();
        let Some(first) = waiting.peek().copied() else { return Err(Blocked::Idle) };
        self.may_begin()?;
        let smallest = pages((HEADER_BYTES + first) as u64);
        assert!(
            smallest <= self.shape.group_bytes_max(),
            "an entry of {first} bytes was taken, and no group can hold it"
        );
        let next_turn = self.at + smallest > self.shape.groups_end();
        let start = if next_turn {
            match self.may_turn() {
                Ok(()) => GROUPS_START,
                Err(Turn::NeedsMark) => return Ok(self.mark_here()),
                Err(Turn::Blocked(held)) => return Err(held),
            }
        } else if self.at + smallest > self.ready_end() {
            return Err(Blocked::Filling);
        } else {
            self.at
        };
        let end = if next_turn { self.shape.groups_end() } else { self.ready_end() };
        let room = end - start;
        let limit = room.min((self.limits.group_bytes_max as u64).max(smallest));
        let mut used = HEADER_BYTES as u64;
        let mut entries = 0;
        while let Some(bytes) = waiting.next_if(|bytes| used + *bytes as u64 <= limit) {
            used += bytes as u64;
            entries += 1;
            if entries == ENTRIES_MAX {
                break;
            }
        }
        Ok(NextGroup { entries, bytes: pages(used), next_turn })
    }

    /// Decides a mark for an idle log, if it would record anything new: that the last entries are
    /// durable, or that more groups are released.
    pub(crate) fn plan_mark(&self) -> Option<NextGroup> {
        if !self.flights.is_empty() || self.failed || self.is_settled() {
            return None;
        }
        if self.at + PAGE <= self.ready_end() {
            return Some(self.mark_here());
        }
        match self.may_turn() {
            Ok(()) => Some(NextGroup { entries: 0, bytes: PAGE, next_turn: true }),
            Err(Turn::NeedsMark) => Some(self.mark_here()),
            Err(Turn::Blocked(_)) => None,
        }
    }

    /// The position at which groups of this turn must end, as far as the file is created.
    fn ready_end(&self) -> u64 {
        let end = self.shape.groups_end();
        if self.turn == 0 { end.min(self.first_ready) } else { end }
    }

    /// Whether half of the created files is used and more have to be created.
    pub(crate) fn runs_short(&self) -> bool {
        let is_last = self.turn + 1 >= u64::from(self.files_ready);
        self.files_ready < self.shape.files && is_last && self.at > self.ready_end() / 2
    }

    /// Whether durable groups record everything that is durable and released.
    pub(crate) fn is_settled(&self) -> bool {
        self.last_full <= self.marked && self.released <= self.released_durable
    }

    const fn mark_here(&self) -> NextGroup {
        NextGroup { entries: 0, bytes: PAGE, next_turn: false }
    }

    fn may_begin(&self) -> Result<(), Blocked> {
        if self.failed {
            return Err(Blocked::Failed);
        }
        if self.flights.len() >= self.limits.groups_in_flight {
            return Err(Blocked::Flights);
        }
        Ok(())
    }

    /// Checks that the next turn's file may be overwritten.
    fn may_turn(&self) -> Result<(), Turn> {
        let next = self.turn + 1;
        if self.shape.file_of(next) >= self.files_ready {
            return Err(Turn::Blocked(Blocked::Filling));
        }
        // Recovery looks for torn groups only in the files next to the log's end.
        let first_of_turn = self.turns.back().map_or(self.next, |(_, first)| *first);
        if self.flights.front().is_some_and(|oldest| oldest.lsn < first_of_turn) {
            return Err(Turn::Blocked(Blocked::Flights));
        }
        let Some(needed) = self.released_before_turn(next) else { return Ok(()) };
        if self.released_durable >= needed {
            return Ok(());
        }
        if self.released < needed {
            return Err(Turn::Blocked(Blocked::RingFull));
        }
        if self.flights.iter().any(|flight| flight.released >= needed) {
            return Err(Turn::Blocked(Blocked::Flights));
        }
        // One mark in a turn is enough: when it is durable the next turn may begin.
        assert!(self.at + PAGE <= self.shape.file_bytes, "a file's last page was used for a mark");
        if self.flights.len() >= self.limits.groups_in_flight {
            return Err(Turn::Blocked(Blocked::Flights));
        }
        Err(Turn::NeedsMark)
    }

    /// The group below which everything must be released before turn `next` may overwrite its file.
    fn released_before_turn(&self, next: u64) -> Option<Lsn> {
        let old = next.checked_sub(u64::from(self.shape.files))?;
        let place = self.turns.iter().position(|(turn, _)| *turn == old)?;
        Some(self.turns[place + 1].1)
    }

    /// Begins a planned group.
    pub(crate) fn begin(&mut self, plan: NextGroup) -> Begun {
        if plan.next_turn {
            self.turn += 1;
            self.at = GROUPS_START;
            let oldest = (self.turn + 1).saturating_sub(u64::from(self.shape.files));
            while self.turns.front().is_some_and(|(turn, _)| *turn < oldest) {
                self.turns.pop_front();
            }
            self.turns.push_back((self.turn, self.next));
        }
        let header = Header {
            ring_id: self.shape.ring_id,
            lsn: self.next,
            turn: self.turn,
            run: self.run,
            durable: self.durable,
            released: self.released,
            entries: 0,
            heads_bytes: 0,
            used: 0,
            bytes: 0,
        };
        let begun = Begun { header, file: self.shape.file_of(self.turn), at: self.at };
        self.flights.push_back(Flight {
            lsn: self.next,
            released: self.released,
            claims: self.durable,
            written: false,
        });
        if plan.entries > 0 {
            self.last_full = self.next;
        }
        self.at += plan.bytes;
        self.next = self.next.next();
        self.check();
        begun
    }

    /// Reports that a group was written and flushed. Returns the last group that is durable with
    /// all before it.
    pub(crate) fn written(&mut self, lsn: Lsn) -> Lsn {
        let flight = self.flights.iter_mut().find(|flight| flight.lsn == lsn);
        flight.expect("a completion belongs to a group that was begun").written = true;
        // Groups complete in any order, but an entry counts as durable only when all entries before
        // it are.
        while self.flights.front().is_some_and(|flight| flight.written) {
            let flight = self.flights.pop_front().expect("it was just seen");
            self.durable = flight.lsn;
            self.marked = self.marked.max(flight.claims);
            self.released_durable = self.released_durable.max(flight.released);
        }
        self.check();
        self.durable
    }

    /// Reports that a group could not be written or flushed. No other group begins.
    pub(crate) const fn failed(&mut self) {
        self.failed = true;
    }

    /// Releases all groups below `lsn`. Groups that are not durable cannot be released: after a
    /// crash that loses them, other groups get the same numbers and would count as released.
    pub(crate) fn release(&mut self, lsn: Lsn) {
        self.released = self.released.max(lsn.min(self.durable.next()));
    }

    /// Reports that files `0..files` exist.
    pub(crate) const fn files_are_ready(&mut self, files: u32) {
        self.files_ready = files;
    }

    /// Reports that the first file is filled up to `bytes`.
    pub(crate) const fn first_is_ready(&mut self, bytes: u64) {
        self.first_ready = bytes;
    }

    pub(crate) const fn files_ready(&self) -> u32 {
        self.files_ready
    }

    pub(crate) const fn durable(&self) -> Lsn {
        self.durable
    }

    pub(crate) const fn next(&self) -> Lsn {
        self.next
    }

    pub(crate) const fn released(&self) -> Lsn {
        self.released
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.flights.len()
    }

    /// The oldest group in the ring.
    pub(crate) fn oldest(&self) -> Lsn {
        self.turns.front().map_or(self.next, |(_, first)| *first)
    }

    /// The bytes of files with groups that are not released.
    pub(crate) fn used_bytes(&self) -> u64 {
        let kept = self.turns.iter().skip(1).filter(|(_, first)| *first > self.released).count();
        kept as u64 * self.shape.file_bytes + self.at
    }

    fn check(&self) {
        assert!(self.marked <= self.durable, "{self:?}");
        assert!(self.durable.0 + self.flights.len() as u64 + 1 == self.next.0, "{self:?}");
        assert!(self.released_durable <= self.released, "{self:?}");
        assert!(self.released <= self.durable.next(), "{self:?}");
        assert!(self.turns.len() <= self.shape.files as usize, "{self:?}");
        assert!(self.turns.back().is_some_and(|(turn, _)| *turn == self.turn), "{self:?}");
        assert!(self.at >= GROUPS_START && self.at <= self.shape.file_bytes, "{self:?}");
    }
}

/// Why the next turn cannot begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Turn {
    /// A durable group has to record first what is released.
    NeedsMark,
    Blocked(Blocked),
}

const fn pages(bytes: u64) -> u64 {
    bytes.next_multiple_of(PAGE)
}

#[cfg(test)]
mod tests;
