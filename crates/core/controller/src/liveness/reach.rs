//! Finds nodes that run, but to which others cannot open a new connection (L26).
//!
//! Old connections outlive a firewall rule or a name that leads elsewhere, so heartbeats do not show
//! this fault. Each node therefore dials the others, and its heartbeats carry the results.
//!
//! | type | runs on | decides |
//! |---|---|---|
//! | [`Dialer`] | every node | which results are evidence |
//! | [`Reach`] | the controller | which nodes should lead nothing |
//! | [`Resignation`] | the controller | when it hands its own role over, and to whom |

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{Deserialize, Serialize};
use walrus_replication::UptimeMs;
use walrus_types::{BrokerEpoch, NodeId};

/// Failed attempts in a row before they count. The controller fences a stopped node sooner.
pub const DIAL_FAILURES_MIN: u32 = 4;
/// Failures count for this time after the last one, so that roles do not return between two.
const KEPT_MS: u64 = 30_000;
/// A node that starts sends its first heartbeat sooner after its first response to Raft.
const UNHEARD_MS: u64 = 10_000;
/// A transfer that fails costs an election, so the next one waits for this time.
const RESIGN_AGAIN_MS: u64 = 30_000;

/// Whether a new connection to the advertised address of a node leads to that node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dial {
    pub node: NodeId,
    pub broker_epoch: BrokerEpoch,
    pub works: bool,
}

/// The attempts of one node. It has an entry for each node of the last round.
#[derive(Debug, Default)]
pub struct Dialer(BTreeMap<(NodeId, BrokerEpoch), Attempts>);

#[derive(Debug, Clone, Copy, Default)]
struct Attempts {
    failures: u32,
    has_worked: bool,
    /// The last failure that has counted.
    failed_at: Option<UptimeMs>,
}

impl Dialer {
    /// Takes one attempt for each other node in service, and returns the evidence.
    ///
    /// A node that reaches nobody may have the fault itself, such as a dead DNS server, so it has no
    /// evidence. If there is only one other node, it tries its own address: `reaches_itself`.
    pub fn round(&mut self, tried: &[Dial], reaches_itself: bool, now: UptimeMs) -> Vec<Dial> {
        let can_dial = tried.iter().any(|dial| dial.works) || (tried.len() == 1 && reaches_itself);
        let earlier = std::mem::take(&mut self.0);
        let mut evidence = Vec::new();
        for dial in tried {
            let target = (dial.node, dial.broker_epoch);
            let mut attempts = earlier.get(&target).copied().unwrap_or_default();
            if can_dial {
                let works = attempts.add(dial.works, now);
                evidence.extend(works.map(|works| Dial { works, ..*dial }));
            } else {
                attempts = Attempts { has_worked: attempts.has_worked, ..Attempts::default() };
            }
            self.0.insert(target, attempts);
        }
        evidence
    }
}

impl Attempts {
    /// Returns whether the address counts as working. `None` while there are only a few failures.
    fn add(&mut self, works: bool, now: UptimeMs) -> Option<bool> {
        self.failures = if works { 0 } else { self.failures.saturating_add(1) };
        if self.failures >= DIAL_FAILURES_MIN {
            self.failed_at = Some(now);
        }
        if works && !self.has_worked {
            // The name of a node that has just started may take a while. That is no flapping.
            self.has_worked = true;
            self.failed_at = None;
        }
        if self.failed_at.is_some_and(|at| now.since(at) < KEPT_MS) {
            return Some(false);
        }
        works.then_some(true)
    }
}

/// A node in service whose heartbeats arrive.
#[derive(Debug, Clone, Copy)]
pub struct Witness<'a> {
    pub node: NodeId,
    pub broker_epoch: BrokerEpoch,
    /// `None` if it has not dialled yet, or if its program does not report that.
    pub dials: Option<&'a [Dial]>,
}

/// What the evidence of all nodes says.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Reach {
    /// Most of the other nodes cannot connect to these, so they should lead nothing.
    pub unreachable: BTreeSet<NodeId>,
    /// These are still starting, or nobody has connected to them yet, so the balance gives them no
    /// leaderships. Clients may still get the old address of such a node from a DNS cache.
    pub unproven: BTreeSet<NodeId>,
    /// Somebody connects to these, nobody fails to, and their own attempts are evidence.
    pub sound: BTreeSet<NodeId>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Tally {
    worked: usize,
    failed: usize,
}

impl Reach {
    /// A node that was unreachable `before` stays so until somebody reaches it. Otherwise each node
    /// that starts, and has no evidence yet, would end the majority for a while.
    #[must_use]
    pub fn of(witnesses: &[Witness<'_>], before: &Self) -> Self {
        let mut tallies: BTreeMap<(NodeId, BrokerEpoch), Tally> = BTreeMap::new();
        for dial in witnesses.iter().filter_map(|witness| witness.dials).flatten() {
            let tally = tallies.entry((dial.node, dial.broker_epoch)).or_default();
            tally.worked += usize::from(dial.works);
            tally.failed += usize::from(!dial.works);
        }
        let reporting = witnesses.iter().filter(|witness| witness.dials.is_some()).count();
        let mut reach = Self::default();
        let mut has_alternative = false;
        for Witness { node, broker_epoch, dials } in witnesses {
            let Tally { worked, failed } =
                tallies.get(&(*node, *broker_epoch)).copied().unwrap_or_default();
            let remains = before.unreachable.contains(node) && failed > 0 && worked == 0;
            if 2 * failed >= witnesses.len() || remains {
                reach.unreachable.insert(*node);
            } else if worked > 0 {
                has_alternative = true;
            }
            if worked == 0 && reporting > usize::from(dials.is_some()) {
                reach.unproven.insert(*node);
            }
            if worked > 0 && failed == 0 && dials.is_some_and(|dials| !dials.is_empty()) {
                reach.sound.insert(*node);
            }
        }
        if !has_alternative {
            reach.unreachable.clear();
        }
        reach
    }
}

/// A voter of the metadata quorum other than the controller.
#[derive(Debug, Clone, Copy)]
pub struct Voter {
    pub node: NodeId,
    /// It responds to Raft, and has the newest entries.
    pub follows: bool,
    /// Its heartbeats arrive, or it has a connection for them.
    pub is_heard: bool,
}

/// Why a controller hands its role over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResignReason {
    Unreachable,
    /// Without a connection they cannot even report that they have none.
    Unheard,
}

/// Decides when this node stops being the controller. It outlives a term.
#[derive(Debug, Default)]
pub struct Resignation {
    unheard_since: Option<UptimeMs>,
    resigned_at: Option<UptimeMs>,
}

impl Resignation {
    pub const fn begin_term(&mut self) {
        self.unheard_since = None;
    }

    /// The voter that should become the controller now. Call this regularly.
    pub fn look(
        &mut self,
        me: NodeId,
        reach: &Reach,
        others: &[Voter],
        now: UptimeMs,
    ) -> Option<(NodeId, ResignReason)> {
        let following = || others.iter().filter(|voter| voter.follows);
        let unheard = || following().filter(|voter| !voter.is_heard);
        // They cannot ask this node for its vote, so they must be a majority without it.
        let can_elect = 2 * unheard().count() > others.len() + 1;
        self.unheard_since = can_elect.then(|| self.unheard_since.unwrap_or(now));
        if self.resigned_at.is_some_and(|at| now.since(at) < RESIGN_AGAIN_MS) {
            return None;
        }
        let (successor, why) = if reach.unreachable.contains(&me) {
            let sound = following().find(|voter| reach.sound.contains(&voter.node))?;
            (sound, ResignReason::Unreachable)
        } else if self.unheard_since.is_some_and(|since| now.since(since) >= UNHEARD_MS) {
            (unheard().next()?, ResignReason::Unheard)
        } else {
            return None;
        };
        self.resigned_at = Some(now);
        Some((successor.node, why))
    }
}

impl fmt::Display for ResignReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unreachable => "most other nodes cannot open a connection to it",
            Self::Unheard => "most voters respond to it, but none of these has connected to it",
        })
    }
}

#[cfg(test)]
mod tests;
