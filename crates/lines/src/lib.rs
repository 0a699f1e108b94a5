//! Lines of text as records, and records as lines of text.
//!
//! This is what `walrusctl produce` and `walrusctl consume` do for each record. It is a crate of
//! its own because the release profile does not optimise `walrusctl`.
//!
//! ```text
//!  input ── read ── Block ── Sender ── Producer        Reader ── Page ── print ── standard output
//! ```

mod input;
mod printer;
mod sender;
mod shape;

pub use input::{BLOCKS_AHEAD, Block, read};
pub use printer::{PrintError, Printed, print};
pub use sender::{SendError, Sender};
pub use shape::{Format, Shape};
