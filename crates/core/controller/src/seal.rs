//! The forced seal: how the open segments of a fenced leader get their ends.
//!
//! [`ForcedSeal`] is one state machine per node and broker epoch. The controller passes in
//! responses of replicas and the time, and carries out the [`Effect`]s. Another controller can
//! start it again at any time: it has no state that cannot be found out again, and every effect can
//! be repeated.
//!
//! The rules (`docs/internals/rules.md`):
//!
//! - One fence request per node covers all segments of the broker epoch, even those that the node
//!   does not know yet (M8, M18). It is repeated until the node has reported everything that is
//!   needed.
//! - A replica votes with the disk that the metadata names. A lost disk, another disk, an I/O error
//!   or silence is no vote, and never means that there are no records (M2).
//! - `n - w + 1` votes meet every write quorum (I4). The greatest log end wins: everything
//!   committed is below it (I5, M7: a replica flushes before it votes).
//! - A replica that may have lost its last records has no vote, but its records count (M21).
//! - The end must be durable on `w` replicas before it is proposed (I7), so fenced replicas copy
//!   from each other. If fewer can be reached for [`NARROW_AFTER_MS`], the seal continues with
//!   those that confirm their records once more, and the metadata records it (M4). A replica that
//!   alone has the last records and disappears loses its vote: if the other votes suffice, those
//!   records were not committed.
//! - A replica whose node is fenced after its vote counts as unreachable at once. Its vote stays
//!   valid, unless only such replicas have the last records.
//! - Up to `CHANGES_PER_COMMAND_MAX` rolls share a command, busiest partitions first (M18). A
//!   proposal is repeated unchanged until its result is known; another epoch ends the seal of that
//!   segment (I5).
//! - If the votes are impossible, only an operator can continue (L19): [`ForcedSeal::plan_unsafe`]
//!   shows which records may be lost, and [`ForcedSeal::seal_unsafe`] seals.
//!
//! `placement.rs` chooses the next leader. Where to read next: `seal/segment.rs` decides,
//! `seal/effects.rs` has the types.

mod effects;
mod segment;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
};

pub use effects::{
    Blocked, Effect, Outcome, Problem, Report, SealDecision, UnsafePlan, UnsafeRefusal,
    UnsealedSegment,
};
use segment::SegmentSeal;
use walrus_replication::{Held, UptimeMs, Writer};
use walrus_types::{NodeId, Offset, SegmentId, limits::CHANGES_PER_COMMAND_MAX};

/// If fewer than `w` replicas are reachable for this time, the seal continues with those.
pub const NARROW_AFTER_MS: u64 = 500;

/// Timeout of the first fence request to a node. It doubles with each repetition.
pub const ASK_AGAIN_MS: u64 = 200;

pub const ASK_AGAIN_MAX_MS: u64 = 3_200;

/// Timeout of a copy.
pub const COPY_PATIENCE_MS: u64 = 10_000;

/// Pause after a failed copy.
pub const COPY_AGAIN_MS: u64 = 100;

/// After this number of failed copies a replica counts as unreachable.
pub const COPY_TRIES: u32 = 3;

/// A replica that alone has the greatest log end loses its vote if it does not confirm it within
/// this time.
pub const HOLDER_PATIENCE_MS: u64 = 5_000;

/// A proposal with an unknown result, or with a rejected placement, is repeated after this time.
pub const PROPOSE_AGAIN_MS: u64 = 100;

/// A seal that is blocked for this time is reported to the operator.
pub const BLOCKED_AFTER_MS: u64 = 2_000;

/// The seal of all segments that one broker epoch of a node led.
#[derive(Debug, Clone)]
pub struct ForcedSeal {
    fenced: Writer,
    segments: BTreeMap<SegmentId, SegmentSeal>,
    /// Busiest first. May still contain finished ones.
    order: Vec<SegmentId>,
    /// Only these nodes are asked again. None is ever removed, because a node that has voted may
    /// have to confirm its log end later.
    asked: BTreeMap<NodeId, Asked>,
    is_done: bool,
}

/// The last fence request to a node, and its timeout.
#[derive(Debug, Clone, Copy)]
struct Asked {
    at: UptimeMs,
    wait_ms: u64,
}

impl ForcedSeal {
    /// Starts to seal what `fenced` leads. The metadata must contain the fence.
    ///
    /// # Panics
    /// When a segment has a write quorum that its replicas cannot meet.
    #[must_use]
    pub fn begin(
        fenced: Writer,
        unsealed_segments: Vec<UnsealedSegment>,
        now: UptimeMs,
    ) -> (Self, Vec<Effect>) {
        let mut seal = Self {
            fenced,
            segments: BTreeMap::new(),
            order: Vec::new(),
            asked: BTreeMap::new(),
            is_done: false,
        };
        let effects = seal.add(unsealed_segments, now);
        (seal, effects)
    }

    /// Adds further segments that the fenced broker epoch leads, from a roll that was in progress
    /// (M20). Known ones are ignored.
    ///
    /// # Panics
    /// As [`ForcedSeal::begin`].
    pub fn add(&mut self, unsealed_segments: Vec<UnsealedSegment>, now: UptimeMs) -> Vec<Effect> {
        let mut nodes = BTreeSet::new();
        for unsealed in unsealed_segments {
            if let Entry::Vacant(place) = self.segments.entry(unsealed.id) {
                nodes.extend(unsealed.replicas.iter().map(|replica| replica.node));
                place.insert(SegmentSeal::new(unsealed, now));
            }
        }
        let segments = &self.segments;
        self.order = segments.keys().copied().collect();
        self.order.sort_by_key(|id| (Reverse(segments[id].unsealed().hotness), *id));
        self.is_done = false;
        let mut effects = self.ask(&nodes, now);
        self.finish(&mut effects);
        effects
    }

    /// The node and broker epoch whose segments these are.
    #[must_use]
    pub const fn fenced(&self) -> Writer {
        self.fenced
    }

    /// Number of segments that are not sealed yet.
    #[must_use]
    pub fn remaining(&self) -> usize {
        self.segments.len()
    }

    /// Segments that lack votes, with the missing replicas.
    pub fn blocked(&self) -> impl Iterator<Item = Blocked> + '_ {
        self.segments.values().filter_map(SegmentSeal::blocked)
    }

    /// `node` has fenced the broker epoch durably and reports its segments. Missing reports are
    /// requested again.
    pub fn answered(
        &mut self,
        node: NodeId,
        reports: &[(SegmentId, Report)],
        now: UptimeMs,
    ) -> Vec<Effect> {
        for (id, report) in reports {
            if let Some(segment) = self.segments.get_mut(id) {
                segment.reported(node, *report);
            }
        }
        self.step(Some(&reports.iter().map(|(id, _)| *id).collect()), now)
    }

    /// A copy to `to` ended, with what the replica has now, or `None` if it failed.
    pub fn copied(
        &mut self,
        id: SegmentId,
        to: NodeId,
        result: Option<Held>,
        now: UptimeMs,
    ) -> Vec<Effect> {
        if let Some(segment) = self.segments.get_mut(&id) {
            segment.copied(to, result, now);
        }
        self.step(Some(&BTreeSet::from([id])), now)
    }

    /// The result of a proposal. Every segment of it must be reported eventually. Segments that the
    /// metadata shows as sealed may be reported at any time.
    pub fn proposed(&mut self, outcomes: &[(SegmentId, Outcome)], now: UptimeMs) -> Vec<Effect> {
        for (id, outcome) in outcomes {
            if let Some(segment) = self.segments.get_mut(id) {
                segment.outcome(*outcome, now);
                if segment.is_over() {
                    self.segments.remove(id);
                }
            }
        }
        let mut effects = Vec::new();
        self.finish(&mut effects);
        effects
    }

    /// `node` is reachable again and gets its request at once, or as soon as a report is needed.
    pub fn reached(&mut self, node: NodeId, now: UptimeMs) -> Vec<Effect> {
        if let Some(asked) = self.asked.get_mut(&node) {
            asked.wait_ms = 0;
        }
        for segment in self.segments.values_mut() {
            segment.set_unreachable(node, false);
        }
        self.ask(&BTreeSet::from([node]), now)
    }

    /// `node` was fenced, so it may hang. No further copy from it or to it starts, until it
    /// reports again or is [reached](ForcedSeal::reached).
    pub fn unreachable(&mut self, node: NodeId) {
        for segment in self.segments.values_mut() {
            segment.set_unreachable(node, true);
        }
    }

    /// Repeats what is due.
    pub fn tick(&mut self, now: UptimeMs) -> Vec<Effect> {
        let mut effects = self.step(None, now);
        let due = |asked: &Asked| now.since(asked.at) >= asked.wait_ms;
        let nodes = self.asked.iter().filter(|(_, asked)| due(asked)).map(|(node, _)| *node);
        effects.extend(self.ask(&nodes.collect(), now));
        let segments = self.segments.values_mut();
        let news = segments.filter_map(|segment| segment.blocked_news(BLOCKED_AFTER_MS, now));
        effects.extend(news.map(Effect::Blocked));
        effects
    }

    /// What `unsafe-seal` would do to a segment. `seen` is the greatest offset that is known to
    /// have existed, for example from the leader's last report or a consumer's position.
    ///
    /// # Errors
    /// [`UnsafeRefusal`] when the segment does not need it.
    pub fn plan_unsafe(
        &self,
        id: SegmentId,
        seen: Option<Offset>,
    ) -> Result<UnsafePlan, UnsafeRefusal> {
        let segment = self.segments.get(&id).ok_or(UnsafeRefusal::NotWaiting(id))?;
        let blocked = segment.blocked().ok_or(UnsafeRefusal::NotNeeded(id))?;
        let end = segment.end_known();
        let seen = seen.max(blocked.committed).filter(|seen| *seen > end);
        Ok(UnsafePlan { blocked, end, seen })
    }

    /// Seals a segment at the greatest log end of the replicas that responded, as the operator
    /// confirmed. They first copy what they lack from each other, and late responses still count.
    ///
    /// # Errors
    /// [`UnsafeRefusal`] when the segment does not need it, or the plan is outdated.
    pub fn seal_unsafe(
        &mut self,
        plan: &UnsafePlan,
        now: UptimeMs,
    ) -> Result<Vec<Effect>, UnsafeRefusal> {
        let id = plan.blocked.segment;
        let end = self.plan_unsafe(id, None)?.end;
        if end != plan.end {
            return Err(UnsafeRefusal::Changed { segment: id, end });
        }
        if let Some(segment) = self.segments.get_mut(&id) {
            segment.go_on_by_hand();
        }
        Ok(self.step(Some(&BTreeSet::from([id])), now))
    }

    /// Advances all segments, or those in `only`, as far as possible.
    fn step(&mut self, only: Option<&BTreeSet<SegmentId>>, now: UptimeMs) -> Vec<Effect> {
        let mut effects = Vec::new();
        let mut ready = Vec::new();
        for id in self.order.iter().filter(|id| only.is_none_or(|only| only.contains(id))) {
            if let Some(segment) = self.segments.get_mut(id) {
                ready.extend(segment.step(now, &mut effects));
            }
        }
        while !ready.is_empty() {
            let rest = ready.split_off(ready.len().min(CHANGES_PER_COMMAND_MAX));
            effects.push(Effect::ProposeRolls(std::mem::replace(&mut ready, rest)));
        }
        effects
    }

    /// Sends fence requests to `nodes` for the segments that need their reports.
    fn ask(&mut self, nodes: &BTreeSet<NodeId>, now: UptimeMs) -> Vec<Effect> {
        let mut effects = Vec::new();
        for &node in nodes {
            let waiting = |id: &&SegmentId| {
                self.segments.get(id).is_some_and(|segment| segment.waits_for(node))
            };
            let segments: Vec<SegmentId> = self.order.iter().filter(waiting).copied().collect();
            if segments.is_empty() {
                continue;
            }
            let wait_ms = self.asked.get(&node).map_or(ASK_AGAIN_MS, |asked| asked.wait_ms * 2);
            let asked = Asked { at: now, wait_ms: wait_ms.clamp(ASK_AGAIN_MS, ASK_AGAIN_MAX_MS) };
            self.asked.insert(node, asked);
            effects.push(Effect::AskFence { node, segments });
        }
        effects
    }

    fn finish(&mut self, effects: &mut Vec<Effect>) {
        if self.segments.is_empty() && !self.is_done {
            self.is_done = true;
            effects.push(Effect::Done);
        }
    }
}

#[cfg(test)]
mod tests;
