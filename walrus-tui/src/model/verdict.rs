//! The verdict on the cluster's health, with its reasons.

use walrus_admin_api::node::NodeState;
use walrus_types::UptimeMs;

use super::{Link, Model, change::Level, figures::Figures};

/// A reason for the verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fact {
    pub level: Level,
    pub text: String,
}

/// Health of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// The highest severity of the facts.
    pub level: Level,
    /// Most severe first. Never empty.
    pub facts: Vec<Fact>,
}

impl Verdict {
    /// The verdict as one word.
    #[must_use]
    pub const fn word(&self) -> &'static str {
        match self.level {
            Level::Info => "OK",
            Level::Warn => "DEGRADED",
            Level::Error => "FAILED",
        }
    }
}

/// Judges the current data. Missing data counts as a warning.
#[must_use]
pub fn verdict(model: &Model, now: UptimeMs) -> Verdict {
    let mut facts = Vec::new();
    let mut tell = |level, text: String| facts.push(Fact { level, text });
    if let Link::Lost { why, .. } = &model.link {
        tell(Level::Error, format!("no node responds: {why}"));
    }
    let Some(snapshot) = model.seen() else {
        if matches!(model.link, Link::Connecting) {
            tell(Level::Warn, "no response yet".to_owned());
        }
        return judged(facts);
    };
    if model.is_stale(now) {
        tell(Level::Warn, "the data is stale".to_owned());
    }
    if snapshot.group.leader.is_none() {
        tell(
            Level::Error,
            "the metadata quorum has no leader: no changes and no failover".to_owned(),
        );
    }
    for entry in &snapshot.nodes {
        let node = entry.node.node;
        match (entry.node.state, &entry.silent) {
            (NodeState::Removed, _) => {}
            (NodeState::Fenced, _) => {
                tell(Level::Error, format!("{node} is fenced and leads no partitions"));
            }
            (_, Some(_)) => tell(Level::Warn, format!("{node} does not respond")),
            (NodeState::Draining, None) => tell(Level::Warn, format!("{node} is draining")),
            (NodeState::Active, None) => {}
        }
        let gc = entry.vitals.as_ref().and_then(|vitals| vitals.gc.as_ref());
        if gc.is_some_and(|gc| gc.pause.is_some()) && entry.node.state != NodeState::Removed {
            let why = "its clock jumped ahead";
            tell(Level::Warn, format!("{node} has paused deletion by age: {why}"));
        }
        let without = entry.vitals.as_ref().map_or(0, |vitals| vitals.leases.without_lease);
        if without > 0 && entry.silent.is_none() && entry.node.state != NodeState::Removed {
            tell(Level::Error, format!("{node} leads {without} partitions without a lease"));
        }
    }
    let Figures { leaderless, narrow, .. } = model.figures;
    if leaderless > 0 {
        tell(Level::Error, format!("{leaderless} partitions have no running leader"));
    }
    if narrow > 0 {
        tell(Level::Warn, format!("{narrow} partitions are under-replicated"));
    }
    judged(facts)
}

fn judged(mut facts: Vec<Fact>) -> Verdict {
    if facts.is_empty() {
        facts.push(Fact {
            level: Level::Info,
            text: "all nodes run, all partitions have leaders and replicas".to_owned(),
        });
    }
    facts.sort_by_key(|fact| std::cmp::Reverse(fact.level));
    Verdict { level: facts[0].level, facts }
}
