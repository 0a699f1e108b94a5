//! The controller's monitor of all nodes: which of them it fences, and what placement needs to
//! know.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{Deserialize, Serialize};
use walrus_replication::UptimeMs;
use walrus_types::{BrokerEpoch, NodeId, TimestampMs};

use super::{
    Delays, FENCE_AGAIN_MS, FORGIVEN_AFTER_MS, LEASE_WAIT_MAX_MS, LEASE_WAIT_MS, LeaseTimes,
    disks::{Flushes, Stuck},
    reach::{Dial, Reach, Witness},
};

/// A node sends this every 100 ms.
///
/// Later feature levels added the fields that are skipped here. They are sent in separate parts,
/// which older nodes neither send nor receive.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Heartbeat {
    pub broker_epoch: BrokerEpoch,
    /// The metadata index that the node has applied.
    pub applied: u64,
    /// Age of the oldest unfinished flush; 0 if there is none.
    pub flush_age_ms: u64,
    /// Nodes that it cannot reach (L16).
    pub unreachable: Vec<NodeId>,
    /// It is shutting down and gives up its leaderships.
    pub is_leaving: bool,
    /// Its disk is full, so it accepts no records.
    #[serde(skip)]
    pub disk_full: bool,
    /// The wall-clock time when it was sent, if the node knows it.
    #[serde(skip)]
    pub wall_clock: Option<TimestampMs>,
    /// What its attempts to open new connections have shown (L26).
    #[serde(skip)]
    pub dials: Option<Vec<Dial>>,
}

/// The controller's response to a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The leases are extended from when the heartbeat was sent.
    Extended,
    /// This broker epoch is fenced, or will be in a moment. It may not write again.
    Fenced,
    /// Nothing is extended, because this controller's metadata does not contain the broker epoch.
    Withheld,
}

/// Why a node is fenced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FenceReason {
    /// Its connection was reset and a new one was refused, so nobody listens there any more.
    ProcessGone,
    /// It sent no heartbeat.
    Silent { ms: u64 },
    /// A flush hangs (L15).
    StuckFlush { ms: u64 },
    /// Others cannot connect to it, so it cannot be asked to give up its partitions (L26).
    Unreachable,
}

/// The controller proposes this to the metadata, and then seals all segments that the node leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fence {
    pub node: NodeId,
    pub broker_epoch: BrokerEpoch,
    pub why: FenceReason,
}

/// The state of a broker epoch at this controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Serving,
    /// A fence was requested at this time. Its leases are no longer extended.
    Condemned {
        why: FenceReason,
        at: UptimeMs,
    },
    /// The metadata contains the fence.
    Fenced,
}

#[derive(Debug, Clone)]
struct Seen {
    broker_epoch: BrokerEpoch,
    state: State,
    /// The time of the last heartbeat, or when this controller started.
    last_heartbeat: UptimeMs,
    /// The time of the heartbeat before that.
    previous_heartbeat: UptimeMs,
    /// The times between its heartbeats, also in earlier broker epochs.
    delays: Delays,
    /// When it first said that it is shutting down.
    leaving_since: Option<UptimeMs>,
    beat: Heartbeat,
    flushes: Flushes,
    /// Number of recent fences, and the time of the last one.
    fences: u32,
    fenced_at: Option<UptimeMs>,
}

impl Seen {
    const fn new(broker_epoch: BrokerEpoch, state: State, now: UptimeMs) -> Self {
        let beat = Heartbeat {
            broker_epoch,
            applied: 0,
            flush_age_ms: 0,
            unreachable: Vec::new(),
            is_leaving: false,
            disk_full: false,
            wall_clock: None,
            dials: None,
        };
        Self {
            broker_epoch,
            state,
            last_heartbeat: now,
            previous_heartbeat: now,
            delays: Delays::none(),
            leaving_since: None,
            beat,
            flushes: Flushes::none(),
            fences: 0,
            fenced_at: None,
        }
    }

    /// Counts a fence.
    fn count_fence(&mut self, now: UptimeMs) {
        let forgiven = |last| now.since(last) >= FORGIVEN_AFTER_MS;
        let clean = self.fenced_at.is_none_or(forgiven);
        self.fences = if clean { 1 } else { self.fences.saturating_add(1) };
        self.fenced_at = Some(now);
    }

    /// Wait for leases after the last fence: none after the first fence, then 5 s, doubled each
    /// time.
    fn lease_wait_ms(&self) -> u64 {
        match self.fences.checked_sub(2) {
            None => 0,
            Some(doublings) => LEASE_WAIT_MS
                .saturating_mul(1_u64.checked_shl(doublings).unwrap_or(u64::MAX))
                .min(LEASE_WAIT_MAX_MS),
        }
    }
}

/// The monitor of one controller, from its election to its end.
#[derive(Debug, Clone)]
pub struct Watch {
    terms: LeaseTimes,
    /// Silence counts from this time: the election, or the last time this process was suspended.
    listening_since: UptimeMs,
    /// The previous controller, and how long it was silent before the election. `None` once it has
    /// sent a heartbeat.
    predecessor: Option<(NodeId, u64)>,
    ticked: UptimeMs,
    /// The times between the ticks: this process or a majority of the voters was late.
    own_delays: Delays,
    nodes: BTreeMap<NodeId, Seen>,
}

impl Watch {
    /// Starts when this node becomes the controller. No node counts as silent before a whole TTL
    /// and the margin have passed, because heartbeats had no receiver while there was no
    /// controller.
    #[must_use]
    pub const fn take_over(terms: LeaseTimes, now: UptimeMs) -> Self {
        Self {
            terms,
            listening_since: now,
            predecessor: None,
            ticked: now,
            own_delays: Delays::none(),
            nodes: BTreeMap::new(),
        }
    }

    /// The previous controller was on `node`. A majority of voters received nothing from it for
    /// `silent_ms`, so its own leases end as if they had been extended that long ago. Its silence
    /// therefore counts from then. The other nodes had no controller to contact, so theirs does not
    /// (M6).
    #[must_use]
    pub const fn after(mut self, node: NodeId, silent_ms: u64) -> Self {
        self.predecessor = Some((node, silent_ms));
        self
    }

    /// The metadata contains `node` with this broker epoch. Called for every node after the
    /// election and at each registration. Repeated calls change nothing.
    pub fn registered(&mut self, node: NodeId, broker_epoch: BrokerEpoch, now: UptimeMs) {
        let fresh = Seen::new(broker_epoch, State::Serving, now);
        let seen = self.nodes.entry(node).or_insert_with(|| fresh.clone());
        if broker_epoch > seen.broker_epoch {
            // The registration fenced the previous broker epoch, if nothing else had.
            if seen.state != State::Fenced {
                seen.count_fence(now);
            }
            let delays = seen.delays.clone();
            *seen = Seen { delays, fences: seen.fences, fenced_at: seen.fenced_at, ..fresh };
        }
    }

    /// The metadata contains the fence of a broker epoch.
    pub fn fenced(&mut self, node: NodeId, broker_epoch: BrokerEpoch, now: UptimeMs) {
        if let Some(seen) = self.of_life(node, broker_epoch)
            && seen.state != State::Fenced
        {
            seen.state = State::Fenced;
            seen.count_fence(now);
        }
    }

    /// The node was removed from the cluster.
    pub fn removed(&mut self, node: NodeId) {
        self.nodes.remove(&node);
    }

    fn of_life(&mut self, node: NodeId, broker_epoch: BrokerEpoch) -> Option<&mut Seen> {
        self.nodes.get_mut(&node).filter(|seen| seen.broker_epoch == broker_epoch)
    }

    /// Handles a heartbeat.
    pub fn heartbeat(&mut self, node: NodeId, beat: Heartbeat, now: UptimeMs) -> Answer {
        let Some(seen) = self.nodes.get_mut(&node) else {
            return Answer::Withheld;
        };
        if beat.broker_epoch < seen.broker_epoch {
            return Answer::Fenced;
        }
        if beat.broker_epoch > seen.broker_epoch {
            return Answer::Withheld;
        }
        // The first heartbeat follows a start or an election, which is no delay.
        if seen.beat.applied > 0 {
            seen.delays.note(now.since(seen.last_heartbeat), now);
        }
        seen.previous_heartbeat = seen.last_heartbeat;
        seen.last_heartbeat = now;
        if beat.is_leaving {
            seen.leaving_since.get_or_insert(now);
        }
        seen.flushes.seen(beat.flush_age_ms, now);
        seen.beat = beat;
        self.predecessor.take_if(|(before, _)| *before == node);
        match seen.state {
            State::Condemned { .. } | State::Fenced => Answer::Fenced,
            // Even if its disk hangs: appends are committed without it, and it still serves reads.
            State::Serving => Answer::Extended,
        }
    }

    /// The process of that broker epoch is gone: its connection was reset and a new one was
    /// refused. Returns the fence, unless there is one already.
    pub fn process_gone(
        &mut self,
        node: NodeId,
        broker_epoch: BrokerEpoch,
        now: UptimeMs,
    ) -> Option<Fence> {
        let seen = self.of_life(node, broker_epoch)?;
        if seen.state != State::Serving {
            return None;
        }
        let why = FenceReason::ProcessGone;
        seen.state = State::Condemned { why, at: now };
        Some(Fence { node, broker_epoch, why })
    }

    /// For how long a node may be silent.
    fn ttl_ms(&self, seen: &Seen, now: UptimeMs) -> u64 {
        self.terms.ttl_after(&seen.delays, now).max(self.terms.ttl_after(&self.own_delays, now))
    }

    fn is_well(&self, seen: &Seen, now: UptimeMs) -> bool {
        let silent_ms = now.since(seen.last_heartbeat.max(self.listening_since));
        seen.state == State::Serving && silent_ms <= self.ttl_ms(seen, now)
    }

    /// Whether every other running node has heard that `node` is shutting down. A node has done so
    /// when it has sent a heartbeat after one whose response said that.
    #[must_use]
    pub fn is_known_to_leave(&self, node: NodeId, now: UptimeMs) -> bool {
        let Some(since) = self.nodes.get(&node).and_then(|seen| seen.leaving_since) else {
            return false;
        };
        let mut others =
            self.nodes.iter().filter(|(id, seen)| **id != node && self.is_well(seen, now));
        others.all(|(_, seen)| seen.previous_heartbeat > since)
    }

    /// Nodes that should lead nothing, because their disks are slower than those of others: at
    /// least half of all disks were quick at the time of the slow flush. Otherwise moving would not
    /// help.
    #[must_use]
    pub fn slow_disks(&self, now: UptimeMs) -> BTreeSet<NodeId> {
        let well = || self.nodes.iter().filter(|(_, seen)| self.is_well(seen, now));
        let was_alone = |at| {
            let quick = well().filter(|(_, seen)| seen.flushes.are_quick(at)).count();
            quick * 2 >= well().count()
        };
        let slow = well().filter(|(_, seen)| seen.flushes.slow_at(now).is_some_and(was_alone));
        slow.map(|(id, _)| *id).collect()
    }

    /// The node to fence because its flush hangs, if all its partitions can continue without it.
    /// Call [`Watch::condemn`] then.
    #[must_use]
    pub fn stuck_disk(&self, now: UptimeMs) -> Option<Stuck> {
        let flush_max_ms = self.terms.flush_max_ms;
        let stuck = |(_, seen): &(&NodeId, &Seen)| {
            self.is_well(seen, now) && seen.beat.flush_age_ms > flush_max_ms
        };
        let oldest = self.nodes.iter().filter(stuck).max_by_key(|(_, seen)| seen.beat.flush_age_ms);
        let (node, seen) = oldest?;
        let ms = seen.beat.flush_age_ms;
        let works = |seen: &Seen| {
            let ends = seen.beat.flush_age_ms <= flush_max_ms;
            if Stuck::is_dead(ms) {
                ends && seen.flushes.is_known()
            } else {
                seen.flushes.are_quick(now)
            }
        };
        let others = self
            .nodes
            .iter()
            .filter(|(id, seen)| *id != node && self.is_well(seen, now) && works(seen));
        Some(Stuck { node: *node, ms, others: others.map(|(id, _)| *id).collect() })
    }

    /// Fences a node whose flush hangs.
    pub fn condemn(&mut self, stuck: &Stuck, now: UptimeMs) -> Option<Fence> {
        self.condemn_for(stuck.node, FenceReason::StuckFlush { ms: stuck.ms }, now)
    }

    /// Fences a node for this reason.
    pub fn condemn_for(&mut self, node: NodeId, why: FenceReason, now: UptimeMs) -> Option<Fence> {
        let seen = self.nodes.get_mut(&node)?;
        seen.state = State::Condemned { why, at: now };
        Some(Fence { node, broker_epoch: seen.broker_epoch, why })
    }

    /// To which nodes the others can open connections.
    #[must_use]
    pub fn reach(&self, before: &Reach, now: UptimeMs) -> Reach {
        let mut witnesses = Vec::new();
        for (node, seen) in self.nodes.iter().filter(|(_, seen)| self.is_well(seen, now)) {
            let dials = seen.beat.dials.as_deref();
            witnesses.push(Witness { node: *node, broker_epoch: seen.broker_epoch, dials });
        }
        let mut reach = Reach::of(&witnesses, before);
        // A node registers while it starts, and sends heartbeats once its client port is open.
        let starting = self.nodes.iter().filter(|(_, seen)| seen.beat.applied == 0);
        reach.unproven.extend(starting.map(|(node, _)| *node));
        reach
    }

    /// The nodes to fence now. Call this several times per TTL. A fence is returned again until the
    /// metadata contains it.
    ///
    /// If this process itself was suspended, other nodes only seem silent: their heartbeats wait in
    /// its sockets. Then silence counts from now.
    pub fn tick(&mut self, now: UptimeMs) -> Vec<Fence> {
        let gap_ms = now.since(self.ticked);
        if gap_ms > self.terms.ttl_after(&self.own_delays, now) / 2 {
            self.listening_since = now;
            self.predecessor = None;
        }
        self.own_delays.note(gap_ms, now);
        self.ticked = self.ticked.max(now);
        let mut fences = Vec::new();
        for (node, seen) in &self.nodes {
            let before_ms = self.predecessor.filter(|(before, _)| before == node);
            let silent_ms = now.since(seen.last_heartbeat.max(self.listening_since))
                + before_ms.map_or(0, |(_, silent_ms)| silent_ms);
            let why = match seen.state {
                State::Fenced => continue,
                State::Condemned { at, .. } if now.since(at) < FENCE_AGAIN_MS => continue,
                State::Condemned { why, .. } => why,
                State::Serving if silent_ms > self.ttl_ms(seen, now) + self.terms.margin_ms => {
                    FenceReason::Silent { ms: silent_ms }
                }
                State::Serving => continue,
            };
            fences.push(Fence { node: *node, broker_epoch: seen.broker_epoch, why });
        }
        for fence in &fences {
            self.condemn_for(fence.node, fence.why, now);
        }
        fences
    }

    /// For placement: how long a node has been silent, if it counts as silent. A fenced node does
    /// at once, until it registers with its next broker epoch.
    #[must_use]
    pub fn silent_ms(&self, node: NodeId, now: UptimeMs) -> Option<u64> {
        let seen = self.nodes.get(&node)?;
        (!self.is_well(seen, now)).then_some(now.since(seen.last_heartbeat))
    }

    /// For placement: whether a node has waited long enough since it was last fenced (L1).
    #[must_use]
    pub fn may_take_leases(&self, node: NodeId, now: UptimeMs) -> bool {
        let over = |seen: &Seen| match seen.fenced_at {
            Some(at) => now.since(at) >= seen.lease_wait_ms(),
            None => true,
        };
        self.nodes.get(&node).is_some_and(|seen| seen.state == State::Serving && over(seen))
    }

    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.nodes.keys().copied()
    }

    /// The last heartbeat of a node's present broker epoch.
    #[must_use]
    pub fn last_beat(&self, node: NodeId) -> Option<&Heartbeat> {
        self.nodes.get(&node).map(|seen| &seen.beat)
    }
}

impl fmt::Display for FenceReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ProcessGone => f.write_str("its process is gone"),
            Self::Silent { ms } => write!(f, "no heartbeat for {ms} ms"),
            Self::StuckFlush { ms } => write!(f, "a disk flush has been hanging for {ms} ms"),
            Self::Unreachable => f.write_str("other nodes cannot open a connection to it"),
        }
    }
}

#[cfg(test)]
mod tests;
