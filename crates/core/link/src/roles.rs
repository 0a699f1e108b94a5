//! The decisions of a change of role: which site changes schemas and access, and what a demoted
//! topic keeps.
//!
//! ```text
//!             demotion, while the source is Standby             the source is promoted
//!   Active ──────────────────────────────────────► HandingOver ───────────────────────► Standby
//!     ▲  └────────────────── demotion, while the source is Active ────────────────────────▲ │
//!     └───────────────────────── promotion or failover of the last mirror ──────────────────┘
//! ```

use walrus_metadata::link::SiteRole;
use walrus_types::planted;

/// What a link knows about both clusters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sites {
    pub role: Option<SiteRole>,
    /// The role of the link back. Kafka and older versions report none.
    pub source_role: Option<SiteRole>,
    /// The number of mirrors here.
    pub mirrors: usize,
    /// The number of topics that the link has promoted.
    pub promoted: usize,
    /// The number of topics that the source mirrors from here.
    pub mirrors_at_source: usize,
    /// Whether the link has a registry, in which there is a subject.
    pub source_has_schemas: bool,
    pub copies_access: bool,
}

/// The configs by which a topic deletes records. A negative limit means that there is none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    pub compacts: bool,
    pub deletes: bool,
    pub ms: i64,
    pub bytes: i64,
}

/// Where the retention of a topic at the source comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceRetention {
    /// The source takes ours when it is promoted.
    TakesOurs,
    /// The source has a link with `keep`, so its retention is meant for that site alone.
    ForItsSite,
    /// It is, or may be, meant for the topic.
    ForTheTopic,
}

impl Sites {
    /// The role that the link should have now. `None` if that is not known yet: a link between two
    /// empty clusters must not make one of them read-only, or delete its users.
    pub fn settled(self) -> Option<SiteRole> {
        use SiteRole::{Active, HandingOver, Standby};
        let source_follows = self.mirrors_at_source > self.mirrors;
        match (self.role, self.source_role) {
            (Some(HandingOver), Some(Standby)) => Some(HandingOver),
            (Some(HandingOver), None) if self.mirrors_at_source > 0 => Some(HandingOver),
            (Some(HandingOver), _) => Some(Standby),
            // Two links that are created at the same time may both take the other site for active.
            (Some(Standby), Some(Standby)) if source_follows => Some(Active),
            // A migration goes on with further topics, whose records need the source's schemas. With
            // `access`, a stray topic at the old cluster would undo all revocations made here.
            (Some(Active), None)
                if self.mirrors > self.mirrors_at_source && !self.copies_access =>
            {
                Some(Standby)
            }
            (Some(role), _) => Some(role),
            (None, Some(Standby | HandingOver)) => Some(Active),
            (None, _) if source_follows => Some(Active),
            (None, _) if self.mirrors > 0 => Some(Standby),
            (None, _) if self.promoted > 0 => Some(Active),
            (None, Some(Active)) => Some(Standby),
            (None, None) => self.source_has_schemas.then_some(Standby),
        }
    }

    /// The role that a demotion gives the link, if it changes the role. `still_written` is the number
    /// of topics that the source mirrors from here, and that clients write here afterwards.
    pub fn after_demotion(self, still_written: usize) -> Option<SiteRole> {
        if matches!(self.role, Some(SiteRole::Standby | SiteRole::HandingOver)) {
            return None;
        }
        let source_is_standby = match self.source_role {
            Some(role) => role != SiteRole::Active,
            None => self.mirrors_at_source > 0,
        };
        if !source_is_standby {
            return Some(SiteRole::Standby);
        }
        (still_written == 0).then_some(SiteRole::HandingOver)
    }
}

impl Retention {
    /// Whether a demoted topic with this retention keeps it, and does not take that of its source.
    pub fn stays(self, theirs: Self, origin: SourceRetention) -> bool {
        if planted::is("demotion-takes-retention") {
            return false;
        }
        match origin {
            SourceRetention::TakesOurs => false,
            SourceRetention::ForItsSite => self != theirs,
            SourceRetention::ForTheTopic => theirs.may_delete_more_than(self),
        }
    }

    fn may_delete_more_than(self, other: Self) -> bool {
        let is_lower = |limit: i64, other: i64| limit >= 0 && (other < 0 || limit < other);
        let deletes_sooner =
            !other.deletes || is_lower(self.ms, other.ms) || is_lower(self.bytes, other.bytes);
        (self.compacts && !other.compacts) || (self.deletes && deletes_sooner)
    }
}

/// Whether a topic config is one that [`Retention`] stands for.
pub fn is_about_retention(config: &str) -> bool {
    config.starts_with("retention.") || config == "cleanup.policy"
}

#[cfg(test)]
mod tests {
    use SiteRole::{Active, HandingOver, Standby};

    use super::*;

    /// Lets each of two sites look at the other, beginning with the site `first`.
    fn settle(
        mut roles: [Option<SiteRole>; 2],
        mirrors: [usize; 2],
        first: usize,
    ) -> [Option<SiteRole>; 2] {
        for turn in first..first + 4 {
            let here = turn % 2;
            let sites = Sites {
                role: roles[here],
                source_role: roles[1 - here],
                mirrors: mirrors[here],
                mirrors_at_source: mirrors[1 - here],
                ..Sites::default()
            };
            roles[here] = sites.settled();
        }
        roles
    }

    #[test]
    fn the_site_that_writes_most_topics_becomes_active_whichever_looks_first() {
        for first in [0, 1] {
            for mirrors in [[0, 1], [1, 5]] {
                for roles in [[None, None], [Some(Standby), Some(Standby)]] {
                    assert_eq!(settle(roles, mirrors, first), [Some(Active), Some(Standby)]);
                }
            }
            assert_eq!(settle([None, None], [0, 0], first), [None, None]);
        }
    }

    #[test]
    fn a_demoted_site_copies_nothing_until_the_other_one_is_promoted() {
        let during = [Some(HandingOver), Some(Standby)];
        assert_eq!(settle(during, [3, 3], 0), during);
        let promoted = [Some(HandingOver), Some(Active)];
        assert_eq!(settle(promoted, [3, 0], 0), [Some(Standby), Some(Active)]);
    }

    #[test]
    fn the_role_moves_with_the_last_topic() {
        let planned = Sites { role: Some(Active), source_role: Some(Standby), ..Sites::default() };
        assert_eq!(planned.after_demotion(1), None);
        assert_eq!(planned.after_demotion(0), Some(HandingOver));
        let failback = Sites { source_role: Some(Active), ..planned };
        assert_eq!(failback.after_demotion(0), Some(Standby));
    }

    #[test]
    fn a_new_topic_at_a_retired_cluster_does_not_bring_its_access_back() {
        let sites = Sites { role: Some(Active), mirrors: 1, promoted: 9, ..Sites::default() };
        assert_eq!(sites.settled(), Some(Standby));
        assert_eq!(Sites { copies_access: true, ..sites }.settled(), Some(Active));
    }

    #[test]
    fn a_demoted_topic_keeps_a_retention_that_deletes_less_or_that_a_standby_must_not_replace() {
        use SourceRetention::{ForItsSite, ForTheTopic, TakesOurs};
        let day = Retention { compacts: false, deletes: true, ms: 86_400_000, bytes: -1 };
        let endless = Retention { ms: -1, ..day };
        let compacted = Retention { compacts: true, deletes: false, ..day };
        for (ours, theirs, origin, stays) in [
            (endless, day, ForTheTopic, true),
            (day, Retention { bytes: 5, ..day }, ForTheTopic, true),
            (endless, compacted, ForTheTopic, true),
            (compacted, day, ForTheTopic, true),
            (day, endless, ForTheTopic, false),
            (compacted, Retention { ms: 1, ..compacted }, ForTheTopic, false),
            (day, endless, ForItsSite, true),
            (day, day, ForItsSite, false),
            (endless, day, TakesOurs, false),
        ] {
            assert_eq!(ours.stays(theirs, origin), stays, "{ours:?} and {theirs:?} {origin:?}");
        }
    }
}
