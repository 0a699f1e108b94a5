//! Seeks to another time. A short seek runs at once. A long one runs on another thread, and the
//! screen keeps its content until it is done.

mod control;

use super::player::Player;
use crate::{
    model::Model,
    source::{Detail, tape::Tape},
};

/// Maximum size of the records for a seek that runs at once. Takes a few milliseconds.
pub const AT_ONCE_MAX: usize = 64 << 10;

/// Settings and state of long seeks.
#[derive(Debug)]
pub struct Seeks {
    /// A seek over more bytes of records becomes an effect.
    pub at_once_max: usize,
    count: u64,
    pub(super) leaving: Option<Box<Seek>>,
}

impl Default for Seeks {
    /// All seeks run at once.
    fn default() -> Self {
        Self { at_once_max: usize::MAX, count: 0, leaving: None }
    }
}

/// A long seek, for another thread.
#[derive(Debug, Clone)]
pub struct Seek {
    number: u64,
    player: Player,
    model: Model,
    tape: Tape,
    to: u64,
    details: Vec<Detail>,
    looks_up: bool,
}

/// Seeks are identified by their number.
impl PartialEq for Seek {
    fn eq(&self, other: &Self) -> bool {
        self.number == other.number
    }
}

impl Eq for Seek {}

impl Seek {
    /// Runs the seek.
    #[must_use]
    pub fn arrive(mut self) -> SeekResult {
        let Self { player, model, tape, to, details, looks_up, .. } = &mut self;
        player.seek(model, tape, *to, details);
        if *looks_up {
            player.look_up(model, tape, details);
        }
        let Self { number, player, model, to, details, .. } = self;
        SeekResult { number, player, model, to, details }
    }
}

/// The result of a long seek.
#[derive(Debug, Clone)]
pub struct SeekResult {
    number: u64,
    player: Player,
    model: Model,
    to: u64,
    details: Vec<Detail>,
}

/// A long seek in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PendingSeek {
    number: u64,
    /// The target. If it changes, another seek follows.
    pub to: u64,
}
