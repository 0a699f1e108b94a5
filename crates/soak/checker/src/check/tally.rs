//! Counts anomalies and keeps the first few of each kind.

use std::collections::BTreeMap;

use super::clients::{Clients, PartitionKey};
use crate::verdict::{Anomaly, Example, Kind};

/// The number of examples that are kept of each kind.
pub(super) const EXAMPLES_MAX: usize = 10;

#[derive(Debug, Default)]
pub(super) struct Tally(BTreeMap<Kind, Anomaly>);

impl Tally {
    /// Adds `count` anomalies of a kind. `example` returns the time, the offset and the description
    /// of the first one. It is not called if there are enough examples.
    pub(super) fn add(
        &mut self,
        clients: &Clients,
        kind: Kind,
        place: PartitionKey,
        count: u64,
        example: impl FnOnce() -> (Option<u64>, Option<i64>, String),
    ) {
        let known = self.0.entry(kind);
        let known = known.or_insert_with(|| Anomaly { kind, count: 0, examples: Vec::new() });
        known.count = known.count.saturating_add(count);
        if known.examples.len() < EXAMPLES_MAX {
            let (t, offset, what) = example();
            let topic = clients.topics[place.topic() as usize].name.clone();
            let partition = place.partition();
            known.examples.push(Example { topic, partition, offset, t, what });
        }
    }

    /// All anomalies, the worst kind first.
    pub(super) fn finish(self) -> Vec<Anomaly> {
        self.0.into_values().collect()
    }
}
