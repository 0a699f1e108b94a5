//! Lines of text as records, and records as lines of text.
//!
//! This is what `walrusctl produce` and `walrusctl consume` do for each record.
//!
//! ```text
//!  input ── read ── Block ── Sender ── Producer        Reader ── Page ── print ── standard output
//! ```

pub(crate) mod encoder;
mod exported;
mod input;
mod printer;
mod search;
mod sender;
mod shape;

pub(crate) use self::search::{Newest, Search};
pub(crate) use input::{BLOCKS_AHEAD, Block, read};
pub(crate) use printer::{PrintError, Printed, print};
pub(crate) use sender::{SendError, Sender};
pub(crate) use shape::{Format, Parts, Shape};
