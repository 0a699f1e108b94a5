//! All metrics: names, labels, help, and where each value comes from. `/metrics` and
//! `docs/metrics.md` are generated from this table.
//!
//! Names follow Prometheus' conventions: base units at the end (`_seconds`, `_bytes`), `_total` for
//! counters. Existing dashboards use the names `raft_*`, `partition_*` and `cluster_*`; `process_*`
//! are those of Prometheus' own libraries. Released names stay: a replaced one becomes
//! [`Family::old`].

mod bucket;
mod clients;
mod cluster;
mod ecosystem;
mod health;
mod links;
mod racks;
mod storage;
mod topics;

use super::{
    family::{Family, Scrape},
    format::Samples,
};

/// All metrics by subject, in the order of the page.
pub(super) const SUBJECTS: [(&str, &[Family]); 18] = [
    ("Health", health::HEALTH),
    ("Node", clients::NODE),
    ("Clients", clients::CLIENTS),
    ("Topics", topics::TOPICS),
    ("Write-ahead log", storage::WAL),
    ("Storage", storage::STORAGE),
    ("Segments", storage::SEGMENTS),
    ("Metadata quorum (Raft)", cluster::RAFT),
    ("Cluster and partitions", cluster::CLUSTER),
    ("Racks", racks::RACKS),
    ("Consumer groups", cluster::GROUPS),
    ("Transactions", ecosystem::TRANSACTIONS),
    ("Compaction", ecosystem::COMPACTION),
    ("Quotas", ecosystem::QUOTAS),
    ("Bucket", bucket::BUCKET),
    ("Links", links::LINKS),
    ("Schemas", ecosystem::SCHEMAS),
    ("Process", cluster::PROCESS),
];

pub(super) fn families() -> impl Iterator<Item = &'static Family> {
    SUBJECTS.into_iter().flat_map(|(_, families)| families)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::metrics::family::{About, Kind};

    #[test]
    fn names_follow_prometheus_conventions_and_do_not_clash() {
        let mut seen = BTreeSet::new();
        for family in families() {
            let name = family.name;
            let help = family.help();
            assert!(seen.insert(family.base_name()), "{name} is there twice");
            assert_eq!(name.ends_with("_total"), family.kind == Kind::Counter, "{name}");
            let letter = |character: char| {
                character.is_ascii_lowercase() || character.is_ascii_digit() || character == '_'
            };
            assert!(name.chars().all(letter), "{name}");
            assert!(family.is_old() || !name.contains("milli"), "{name} is not in a base unit");
            assert!(family.kind != Kind::Histogram || family.unit() == Some("seconds"), "{name}");
            assert!(!help.ends_with('.') && !help.contains(['\n', '\\', '"', '|']), "{name}");
            if let About::OldNameOf(new) = family.about {
                assert!(families().any(|family| family.name == new), "{name} is replaced by {new}");
            }
        }
    }
}
