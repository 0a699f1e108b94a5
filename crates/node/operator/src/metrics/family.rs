//! One metric, and what its value is read from.

use std::borrow::Cow;

use walrus_broker::counters::Counts;
use walrus_host::process::ProcessFacts;

use super::{NodeFacts, format::Samples};
use crate::State;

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

pub(super) type Read = fn(&Scrape<'_>, &mut Samples<'_>);

/// One metric.
pub(super) struct Family {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) labels: &'static [&'static str],
    /// The help text: one sentence without a full stop. For an old name the new one.
    pub(super) about: About,
    pub(super) read: Read,
}

pub(super) enum About {
    Help(&'static str),
    OldNameOf(&'static str),
}

impl Family {
    pub(super) const fn new(
        name: &'static str,
        kind: Kind,
        help: &'static str,
        read: Read,
    ) -> Self {
        Self { name, kind, labels: &[], about: About::Help(help), read }
    }

    pub(super) const fn counter(name: &'static str, help: &'static str, read: Read) -> Self {
        Self::new(name, Kind::Counter, help, read)
    }

    pub(super) const fn gauge(name: &'static str, help: &'static str, read: Read) -> Self {
        Self::new(name, Kind::Gauge, help, read)
    }

    pub(super) const fn histogram(name: &'static str, help: &'static str, read: Read) -> Self {
        Self::new(name, Kind::Histogram, help, read)
    }

    /// A released name that was replaced.
    pub(super) const fn old(name: &'static str, new: &'static str, read: Read) -> Self {
        Self { name, kind: Kind::Gauge, labels: &[], about: About::OldNameOf(new), read }
    }

    pub(super) const fn by(self, labels: &'static [&'static str]) -> Self {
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
