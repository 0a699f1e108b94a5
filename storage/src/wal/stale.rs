//! Decides which bytes of the ring an erasure overwrites with zeros, and from when on.
//!
//! ```text
//!  file 0                file 1, being written                      file 2
//!  | stale, ahead      | | stale, behind | newer groups | stale    | | stale, ahead      |
//!                                        ^ the request  ^ the log
//! ```
//!
//! An erasure covers all that was written before its request. It begins when two durable groups
//! record that all this is released: with one, damage to that group would make recovery look for
//! the erased ones. What the log overwrites meanwhile needs no zeros. The erasure goes backwards,
//! so it meets the log only at its end.

use std::ops::Range;

use super::{
    Lsn,
    core::Start,
    recover::REACH_TURNS,
    ring::{GROUPS_START, Shape},
};
use crate::planted;

/// A range of a file, in whole pages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Piece {
    pub(crate) file: u32,
    pub(crate) bytes: Range<u64>,
}

impl Piece {
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.file == other.file
            && self.bytes.start < other.bytes.end
            && other.bytes.start < self.bytes.end
    }
}

#[derive(Debug)]
struct Erasure {
    /// The first group after the request.
    below: Lsn,
    /// In the order in which the log reaches them. None is empty.
    left: Vec<Piece>,
}

/// Invariant: no piece of the erasure has a byte of a group from its `below` on.
#[derive(Debug)]
pub(crate) struct Stale {
    shape: Shape,
    /// For each file, a range around all bytes that may not be zero and belong to no erasure.
    written: Vec<Range<u64>>,
    /// The next group, and the file and the end of the last one.
    next: Lsn,
    head: (u32, u64),
    /// What the last durable group but one, and the last one, record as released.
    recorded: [Lsn; 2],
    erasure: Option<Erasure>,
    /// Another erasure follows this one.
    is_wanted_again: bool,
}

impl Stale {
    /// Earlier runs may have written anywhere in the files that they have reached.
    pub(crate) fn new(start: &Start) -> Self {
        let shape = start.shape;
        let written = (0..shape.files).map(|file| {
            let is_reached =
                file < start.files_ready && u64::from(file) <= start.turn + REACH_TURNS;
            if start.next > Lsn(1) && is_reached { GROUPS_START..shape.file_bytes } else { 0..0 }
        });
        Self {
            shape,
            written: written.collect(),
            next: start.next,
            head: (shape.file_of(start.turn), start.at),
            recorded: [Lsn::ZERO; 2],
            erasure: None,
            is_wanted_again: false,
        }
    }

    /// Asks for an erasure of all groups so far.
    pub(crate) fn request(&mut self) {
        self.is_wanted_again = true;
        self.go_on();
    }

    /// Ends the erasure if nothing is left of it, and begins the next one.
    fn go_on(&mut self) {
        if let Some(erasure) = &mut self.erasure {
            erasure.left.retain(|piece| !piece.bytes.is_empty());
        }
        self.erasure.take_if(|erasure| erasure.left.is_empty());
        if self.erasure.is_some() || !std::mem::take(&mut self.is_wanted_again) {
            return;
        }
        let (current, at) = self.head;
        let files = self.shape.files;
        let mut take = |file: u32| std::mem::take(&mut self.written[file as usize]);
        let Range { start, end } = take(current);
        let mut left = vec![Piece { file: current, bytes: start.max(at)..end }];
        let others = (1..files).map(|later| (current + later) % files);
        left.extend(others.map(|file| Piece { file, bytes: take(file) }));
        left.push(Piece { file: current, bytes: start..end.min(at) });
        left.retain(|piece| !piece.bytes.is_empty());
        self.erasure = (!left.is_empty()).then_some(Erasure { below: self.next, left });
    }

    /// The log is about to write group `lsn` there.
    pub(crate) fn writing(&mut self, lsn: Lsn, group: &Piece) {
        let Piece { file, bytes } = group;
        self.next = lsn.next();
        self.head = (*file, bytes.end);
        let written = &mut self.written[*file as usize];
        *written = if written.is_empty() {
            bytes.clone()
        } else {
            written.start.min(bytes.start)..written.end.max(bytes.end)
        };
        let Some(erasure) = &mut self.erasure else { return };
        for piece in erasure.left.iter_mut().filter(|piece| piece.overlaps(group)) {
            assert!(bytes.start <= piece.bytes.start, "the log skipped a part of {piece:?}");
            piece.bytes.start = bytes.end;
        }
        self.go_on();
    }

    /// A group is durable which records that those below `released` are released.
    pub(crate) const fn durable(&mut self, released: Lsn) {
        self.recorded = [self.recorded[1], released];
    }

    /// Whether an erasure needs more groups to be written and released.
    pub(crate) fn waits(&self) -> bool {
        self.erasure.as_ref().is_some_and(|erasure| self.recorded[0] < erasure.below)
            && !planted::is("unreleased-erased")
    }

    /// What may be overwritten with zeros next.
    pub(crate) fn next_piece(&self, bytes_max: u64) -> Option<Piece> {
        if self.waits() {
            return None;
        }
        let Piece { file, bytes } = self.erasure.as_ref()?.left.last()?;
        let start = bytes.start.max(bytes.end.saturating_sub(bytes_max));
        Some(Piece { file: *file, bytes: start..bytes.end })
    }

    /// The last result of [`Stale::next_piece`] is erased, and the log has not written there since.
    pub(crate) fn erased(&mut self, piece: &Piece) {
        let last = self.erasure.as_mut().and_then(|erasure| erasure.left.last_mut());
        let last = last.filter(|last| last.overlaps(piece)).expect("the log has waited for it");
        last.bytes.end = piece.bytes.start;
        self.go_on();
    }

    /// The bytes that the current erasure has left.
    pub(crate) fn left_bytes(&self) -> u64 {
        let left = self.erasure.iter().flat_map(|erasure| &erasure.left);
        left.map(|piece| piece.bytes.end - piece.bytes.start).sum()
    }
}
