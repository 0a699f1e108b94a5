//! The screens whose figures differ for a cluster that is asked with Kafka's protocol. An unknown
//! figure is a question mark, and its reason is on the same screen.

pub(super) mod brokers;
pub(super) mod overview;
pub(super) mod partitions;
pub(super) mod topics;

use crate::{
    model::change::Level,
    view::{Cell, Tone},
};

/// A figure that is not known.
fn unknown() -> Cell {
    Cell::dim("?")
}

/// Stands in for a figure where there is room for the reason, such as the permission that it needs.
pub(super) fn unknown_because(why: &str) -> Cell {
    Cell::new(format!("unknown: {why}"), Tone::Level(Level::Warn))
}
