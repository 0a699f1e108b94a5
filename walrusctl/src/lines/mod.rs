//! Lines of text as records, and records as lines of text.
//!
//! This is what `walrusctl produce` and `walrusctl consume` do for each record.
//!
//! ```text
//!  produce:  input ── read ── Block ── Sender (Encoders) ── Producer
//!  consume:  Reader ── Page ── Printer (Decoders, Search, Shape) ── standard output
//! ```

mod decoder;
mod encoder;
mod exported;
mod input;
mod printer;
mod search;
mod sender;
mod shape;

pub(crate) use decoder::Decoders;
pub(crate) use encoder::{Encoder, Encoders};
pub(crate) use input::{BLOCKS_AHEAD, Block, read};
pub(crate) use printer::{PrintError, Printed, Printer};
pub(crate) use search::{NewestOffsets, Search};
pub(crate) use sender::{LineFormat, SendError, Sender};
pub(crate) use shape::{Format, Shape};
