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
mod storage;

use std::borrow::Cow;

use walrus_broker::{counters::Counts, process::ProcessFacts};

use super::{NodeFacts, format::Samples};
use crate::health::State;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Increases until the node restarts.
    Counter,
    /// Increases and decreases.
    Gauge,
    /// Durations, counted in buckets.
    Histogram,
}

/// The state of the node at the time of the scrape.
pub(super) struct Scrape<'s> {
    pub(super) counts: &'s Counts,
    pub(super) facts: &'s NodeFacts,
    pub(super) state: State,
    pub(super) process: ProcessFacts,
}

type Read = fn(&Scrape<'_>, &mut Samples<'_>);

/// One metric.
pub(super) struct Family {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) labels: &'static [&'static str],
    /// The help text: one sentence without a full stop. For an old name the new one.
    about: About,
    pub(super) read: Read,
}

enum About {
    Help(&'static str),
    OldNameOf(&'static str),
}

impl Family {
    const fn new(name: &'static str, kind: Kind, help: &'static str, read: Read) -> Self {
        Self { name, kind, labels: &[], about: About::Help(help), read }
    }

    const fn counter(name: &'static str, help: &'static str, read: Read) -> Self {
        Self::new(name, Kind::Counter, help, read)
    }

    const fn gauge(name: &'static str, help: &'static str, read: Read) -> Self {
        Self::new(name, Kind::Gauge, help, read)
    }

    const fn histogram(name: &'static str, help: &'static str, read: Read) -> Self {
        Self::new(name, Kind::Histogram, help, read)
    }

    /// A released name that was replaced.
    const fn old(name: &'static str, new: &'static str, read: Read) -> Self {
        Self { name, kind: Kind::Gauge, labels: &[], about: About::OldNameOf(new), read }
    }

    const fn by(self, labels: &'static [&'static str]) -> Self {
        Self { labels, ..self }
    }

    /// The name without a counter's `_total`.
    pub(super) fn base_name(&self) -> &'static str {
        self.name.strip_suffix("_total").unwrap_or(self.name)
    }

    /// The base unit, which ends the name.
    pub(super) fn unit(&self) -> Option<&'static str> {
        let unit = self.base_name().rsplit('_').next()?;
        matches!(unit, "seconds" | "bytes").then_some(unit)
    }

    pub(super) fn help(&self) -> Cow<'static, str> {
        match self.about {
            About::Help(help) => help.into(),
            About::OldNameOf(new) => format!("Old name of {new}").into(),
        }
    }

    #[cfg(test)]
    pub(super) const fn is_old(&self) -> bool {
        matches!(self.about, About::OldNameOf(_))
    }
}

/// All metrics by subject, in the order of the page.
pub(super) const SUBJECTS: [(&str, &[Family]); 13] = [
    ("Node", clients::NODE),
    ("Clients", clients::CLIENTS),
    ("Write-ahead log", storage::WAL),
    ("Storage", storage::STORAGE),
    ("Segments", storage::SEGMENTS),
    ("Metadata quorum (Raft)", cluster::RAFT),
    ("Cluster and partitions", cluster::CLUSTER),
    ("Consumer groups", cluster::GROUPS),
    ("Transactions", ecosystem::TRANSACTIONS),
    ("Compaction", ecosystem::COMPACTION),
    ("Quotas", ecosystem::QUOTAS),
    ("Bucket", bucket::BUCKET),
    ("Process", cluster::PROCESS),
];

pub(super) fn families() -> impl Iterator<Item = &'static Family> {
    SUBJECTS.into_iter().flat_map(|(_, families)| families)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_follow_prometheus_conventions_and_do_not_clash() {
        let mut seen = BTreeSet::new();
        for family in families() {
            let (name, help) = (family.name, family.help());
            assert!(seen.insert(family.base_name()), "{name} is there twice");
            assert_eq!(name.ends_with("_total"), family.kind == Kind::Counter, "{name}");
            let letter = |one: char| one.is_ascii_lowercase() || one.is_ascii_digit() || one == '_';
            assert!(name.chars().all(letter), "{name}");
            assert!(family.is_old() || !name.contains("milli"), "{name} is not in a base unit");
            assert!(family.kind != Kind::Histogram || family.unit() == Some("seconds"), "{name}");
            assert!(!help.ends_with('.') && !help.contains(['\n', '\\', '"', '|']), "{name}");
            if let About::OldNameOf(new) = family.about {
                assert!(families().any(|one| one.name == new), "{name} is replaced by {new}");
            }
        }
    }
}
