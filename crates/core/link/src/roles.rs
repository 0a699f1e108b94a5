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
    /// The number of mirrors here whose topic the source has.
    pub mirrors: usize,
    /// The number of topics with a matching name that clients write here.
    pub written_here: usize,
    /// The number of topics that the link has promoted.
    pub promoted: usize,
    /// The number of topics that the source mirrors from here.
    pub mirrors_at_source: usize,
    /// Whether the link has a registry, in which there is a subject.
    pub source_has_schemas: bool,
    pub copies_access: bool,
    /// Whether a copy of the source's access would remove an ACL or a password here.
    pub removes_access: bool,
}

/// Why schemas and access do not have exactly one site that changes them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleTrouble {
    BothActive,
    NoneActive,
    /// See [`Sites::needs_consent`].
    NeedsConsent,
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
    /// The role that the link should have now. `None` if that is not known yet, or needs an operator.
    pub fn settled(self) -> Option<SiteRole> {
        use SiteRole::{Active, HandingOver, Standby};
        let Some(role) = self.role else {
            return self.first_role().filter(|role| *role == Active || !self.needs_consent());
        };
        Some(match (role, self.source_role) {
            (HandingOver, Some(Standby)) => HandingOver,
            (HandingOver, None) if self.mirrors_at_source > 0 => HandingOver,
            (HandingOver, _) => Standby,
            // Two links that are created at the same time may both take the other site for active.
            (Standby, Some(Standby)) if self.source_follows() => Active,
            // The mirrors of topics that the source has deleted cannot be promoted.
            (Standby, Some(HandingOver)) if self.mirrors == 0 && self.promoted > 0 => Active,
            // A migration continues with further topics, whose records need the source's schemas.
            // With `access`, a stray topic at the old cluster would undo all revocations made here.
            (Active, None) if self.mirrors > self.mirrors_at_source && !self.copies_access => {
                Standby
            }
            _ => role,
        })
    }

    /// The role that suits a new link. A link between two empty clusters gets none.
    pub fn first_role(self) -> Option<SiteRole> {
        use SiteRole::{Active, HandingOver, Standby};
        match self.source_role {
            Some(Standby) if self.mirrors > self.mirrors_at_source => Some(Standby),
            Some(Standby | HandingOver) => Some(Active),
            _ if self.source_follows() => Some(Active),
            // The link may have been created again after a failover.
            Some(Active) if self.written_here > self.mirrors => Some(Active),
            _ if self.mirrors > 0 => Some(Standby),
            _ if self.promoted > 0 => Some(Active),
            Some(Active) => Some(Standby),
            None => self.source_has_schemas.then_some(Standby),
        }
    }

    /// Whether only a demotion may make this site the standby. Numbers of topics are too weak a
    /// reason to delete passwords, or to replace the access of a site that has most clients.
    pub const fn needs_consent(self) -> bool {
        self.copies_access && (self.removes_access || self.written_here > self.mirrors)
    }

    const fn source_follows(self) -> bool {
        self.mirrors_at_source > self.mirrors
    }

    /// The role that a demotion gives the link, if it changes the role. `still_written` is the number
    /// of topics that the source mirrors from here, and that clients write here afterwards.
    pub fn after_demotion(self, still_written: usize) -> Option<SiteRole> {
        if matches!(self.role, Some(SiteRole::Standby | SiteRole::HandingOver)) {
            return None;
        }
        let source_is_standby = match self.source_role {
            Some(role) => role != SiteRole::Active,
            None if self.role.is_none() => self.source_follows(),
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

    pub fn may_delete_more_than(self, other: Self) -> bool {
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
                for roles in [[None, None], [Some(Standby), None], [Some(Standby), Some(Standby)]] {
                    assert_eq!(settle(roles, mirrors, first), [Some(Active), Some(Standby)]);
                }
            }
            assert_eq!(settle([None, None], [0, 0], first), [None, None]);
        }
    }

    #[test]
    fn a_link_replaces_the_access_of_a_site_in_use_only_after_a_demotion() {
        let empty = Sites { mirrors: 1, copies_access: true, ..Sites::default() };
        assert_eq!(empty.settled(), Some(Standby));
        for used in [Sites { removes_access: true, ..empty }, Sites { written_here: 2, ..empty }] {
            assert_eq!(used.settled(), None);
            assert_eq!(used.after_demotion(0), Some(Standby));
        }
        let failed_over = Sites { source_role: Some(Active), written_here: 2, ..empty };
        assert_eq!(failed_over.settled(), Some(Active));
    }

    #[test]
    fn a_site_whose_live_mirrors_are_all_promoted_takes_over() {
        let sites = Sites { role: Some(Standby), promoted: 1, ..Sites::default() };
        assert_eq!(Sites { source_role: Some(HandingOver), ..sites }.settled(), Some(Active));
        assert_eq!(Sites { source_role: Some(Active), ..sites }.settled(), Some(Standby));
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
