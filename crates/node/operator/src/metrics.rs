//! Writes the response to a scrape of `/metrics`, for Prometheus.
//!
//! The values come from the node's counters ([`Counts`]) and from the state of its parts
//! ([`NodeFacts`]). Read next: `metrics/table.rs` for the metrics, `metrics/format.rs` for the text
//! format.

mod facts;
mod family;
mod format;
#[cfg(test)]
mod page;
mod table;
#[cfg(test)]
mod tests;

pub use facts::{
    ClusterFacts, Facts, LagFacts, LinkGroupFacts, NodeFacts, PartitionFacts, PlaceLag, RaftFacts,
};
pub use format::Format;

use walrus_broker::counters::Counts;
use walrus_host::process::ProcessFacts;

use self::family::Scrape;
use crate::State;

pub fn render(counts: &Counts, facts: &NodeFacts, state: State, format: Format) -> String {
    let scrape = Scrape { counts, facts, state, process: ProcessFacts::read() };
    format.page(table::families(), |family, out| (family.read)(&scrape, out))
}
