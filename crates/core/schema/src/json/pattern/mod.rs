//! Regular expressions as ECMA 262 defines them, for `pattern` and `patternProperties`.
//!
//! Brokers run these on the records of clients, so each instruction is paid from the budget of the
//! record. No crate allows that: `regress` has no limit, and `fancy-regex` counts only backtracking,
//! so that a look-ahead can read the whole text again at each position without being counted.
//!
//! `syntax.rs` reads a pattern, and `program.rs` translates it into instructions. `sweep.rs` runs
//! them in one pass over the text. `backtrack.rs` runs the few patterns that cannot be run so.

mod backtrack;
mod escapes;
mod program;
mod scanner;
mod sets;
mod sweep;
mod syntax;
mod text;

use self::{
    program::{Method, Program},
    sets::Set,
    text::Text,
};
use crate::{
    budget::Budget,
    fault::{Fault, require},
};

/// The length of one pattern.
const PATTERN_BYTES_MAX: usize = 32 << 10;
/// The instructions of all patterns of a schema.
pub(super) const INSTRUCTIONS_MAX: usize = 1 << 18;
/// The instructions that copies of repeated terms can add to a pattern.
const COPIED_MAX: usize = 4_096;
/// A pattern without such copies has at most this many instructions for each of its bytes.
const INSTRUCTIONS_PER_BYTE: usize = 3;

/// A compiled pattern.
#[derive(Debug)]
pub(super) struct Pattern {
    program: Program,
}

impl Pattern {
    /// `room` is the number of instructions that the patterns of the schema can still have.
    pub(super) fn new(source: &str, room: usize) -> Result<Self, Fault> {
        require!(source.len() <= PATTERN_BYTES_MAX, "it is longer than {PATTERN_BYTES_MAX} bytes");
        require!(source.len() <= room, "the patterns of the schema are too large together");
        // Copies only make a pattern faster, so they must leave room for the other patterns.
        let size_max = source.len() * INSTRUCTIONS_PER_BYTE + COPIED_MAX.min(room / 32);
        Ok(Self { program: Program::new(syntax::parse(source)?, size_max) })
    }

    /// The room that the pattern takes, as a number of instructions.
    pub(super) fn size(&self) -> usize {
        let searches: usize = self.program.sets.iter().map(Set::cost).sum();
        self.program.instructions.len().max(searches).max(self.program.sets.len())
    }

    /// Whether the pattern matches somewhere in `text`. A fault means that the walk is aborted.
    pub(super) fn matches(&self, text: &str, budget: &Budget) -> Result<bool, Fault> {
        let text = Text::new(text, budget);
        match self.program.method {
            Method::Sweep => sweep::matches(&self.program, text),
            Method::Backtrack => backtrack::matches(&self.program, text),
        }
    }
}
