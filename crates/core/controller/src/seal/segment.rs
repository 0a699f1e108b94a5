//! The seal of one segment: votes, the resulting end, copies, and the decision.
//!
//! ```text
//!            n - w + 1 votes            w replicas hold the end
//!   voting ------------------> copying -----------------------> proposed ----> over
//!                                  |                               |   ^
//!                                  +--- fewer can be reached, -----+   | unknown, refused:
//!                                       for NARROW_AFTER_MS (short)    +-- the same again
//! ```

use walrus_replication::{Held, ReplicaId, UptimeMs};
use walrus_types::{NodeId, Offset, TimestampMs, planted};

use super::{
    COPY_AGAIN_MS, COPY_PATIENCE_MS, COPY_TRIES, HOLDER_PATIENCE_MS, NARROW_AFTER_MS,
    PROPOSE_AGAIN_MS,
    effects::{Blocked, Effect, Outcome, Problem, Report, SealDecision, UnsealedSegment},
};

/// Invariants: after the first proposal, every proposal has the same end. Nothing is proposed
/// without `n - w + 1` votes, unless an operator confirmed it (I4).
#[derive(Debug, Clone)]
pub(super) struct SegmentSeal {
    unsealed: UnsealedSegment,
    voters: Vec<Voter>,
    since: UptimeMs,
    /// Since when there have been enough votes.
    enough_since: Option<UptimeMs>,
    /// The end whose holders must confirm it, and since when: see [`Again`].
    asked_again: Option<(Offset, UptimeMs)>,
    by_hand: bool,
    phase: Phase,
    /// The missing votes that were last reported to the operator. A seal can be blocked although
    /// none is missing.
    shown: Option<Vec<(ReplicaId, Problem)>>,
}

#[derive(Debug, Clone)]
enum Phase {
    Open,
    Proposed(SealDecision),
    Again { decision: SealDecision, at: UptimeMs },
    Over,
}

/// If fewer than `w` replicas have the end, they must confirm it before the seal. One of them may
/// have lost its disk since it voted. Sealed anyway, the segment would have a gap that no consumer
/// can pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Again {
    No,
    Asked,
    Answered,
}

#[derive(Debug, Clone)]
struct Voter {
    replica: ReplicaId,
    report: Result<Held, Problem>,
    /// It may have lost records that it had acknowledged, so its report is no vote.
    is_unclean: bool,
    /// Its node was fenced after its last report.
    is_unreachable: bool,
    again: Again,
    /// Since when it has been copying.
    copying: Option<UptimeMs>,
    /// Failed copies since the last successful one, and the time of the last failure.
    failures: u32,
    failed_at: UptimeMs,
}

impl Voter {
    const fn end(&self) -> Option<Offset> {
        match self.report {
            Ok(held) => Some(held.end),
            Err(_) => None,
        }
    }

    fn failed(&mut self, now: UptimeMs) {
        self.copying = None;
        self.failures = self.failures.saturating_add(1);
        self.failed_at = now;
    }

    /// Whether a copy to it may start: not immediately after a failed one.
    const fn may_copy(&self, now: UptimeMs) -> bool {
        let has_paused = self.failures == 0 || now.since(self.failed_at) >= COPY_AGAIN_MS;
        self.copying.is_none() && has_paused && !self.is_unreachable
    }
}

impl SegmentSeal {
    pub(super) fn new(unsealed: UnsealedSegment, now: UptimeMs) -> Self {
        let n = unsealed.replicas.len();
        let w = unsealed.write_quorum;
        assert!((1..=n).contains(&w), "{} has w={w} of {n} replicas", unsealed.id);
        let voter = |replica: &ReplicaId| Voter {
            replica: *replica,
            report: Err(Problem::Silent),
            is_unclean: false,
            is_unreachable: false,
            again: Again::No,
            copying: None,
            failures: 0,
            failed_at: now,
        };
        Self {
            voters: unsealed.replicas.iter().map(voter).collect(),
            unsealed,
            since: now,
            enough_since: None,
            asked_again: None,
            by_hand: false,
            phase: Phase::Open,
            shown: None,
        }
    }

    pub(super) const fn unsealed(&self) -> &UnsealedSegment {
        &self.unsealed
    }

    pub(super) const fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Over)
    }

    /// Whether a report of `node` can still change the result.
    pub(super) fn waits_for(&self, node: NodeId) -> bool {
        let lacks = |voter: &Voter| {
            voter.replica.node == node && (voter.report.is_err() || voter.again == Again::Asked)
        };
        matches!(self.phase, Phase::Open) && self.voters.iter().any(lacks)
    }

    /// Handles a node's report. It comes from the network: an impossible one is no vote.
    pub(super) fn reported(&mut self, node: NodeId, report: Report) {
        let base = self.unsealed.id.base;
        let Some(voter) = self.voters.iter_mut().find(|voter| voter.replica.node == node) else {
            return;
        };
        let had = match voter.report {
            Ok(held) => held.end,
            Err(Problem::Shrunk { had } | Problem::Gone { had }) => had,
            Err(_) => base,
        };
        let held = match report {
            Report::Held(held) | Report::Unclean(held) => Ok(held),
            Report::LostDisk { found } => Err(Problem::LostDisk { found }),
            Report::Error => Err(Problem::Error),
            Report::NoReplica => Err(Problem::NoReplica),
            Report::Sealed => return,
        };
        if voter.again == Again::Asked {
            voter.again = Again::Answered;
        }
        voter.is_unreachable = false;
        voter.is_unclean |= matches!(report, Report::Unclean(_));
        voter.report = held.and_then(|held| match held {
            Held { storage: found, .. } if found != voter.replica.storage => {
                Err(Problem::LostDisk { found })
            }
            Held { end, .. } if end < base => Err(Problem::Error),
            Held { end, .. } if end < had => Err(Problem::Shrunk { had }),
            held => Ok(held),
        });
    }

    pub(super) fn set_unreachable(&mut self, node: NodeId, is_unreachable: bool) {
        if let Some(voter) = self.voters.iter_mut().find(|voter| voter.replica.node == node) {
            voter.is_unreachable = is_unreachable;
        }
    }

    /// A copy ended, with what `node` has now if it succeeded.
    pub(super) fn copied(&mut self, node: NodeId, result: Option<Held>, now: UptimeMs) {
        if let Some(held) = result {
            self.reported(node, Report::Held(held));
        }
        let Some(voter) = self.voters.iter_mut().find(|voter| voter.replica.node == node) else {
            return;
        };
        match result {
            Some(_) => (voter.copying, voter.failures) = (None, 0),
            None => voter.failed(now),
        }
    }

    pub(super) fn outcome(&mut self, outcome: Outcome, now: UptimeMs) {
        match (outcome, &self.phase) {
            (Outcome::Sealed | Outcome::OtherEpoch, _) => self.phase = Phase::Over,
            (Outcome::Refused | Outcome::Unknown, Phase::Proposed(decision)) => {
                let at = UptimeMs(now.0.saturating_add(PROPOSE_AGAIN_MS));
                self.phase = Phase::Again { decision: decision.clone(), at };
            }
            (Outcome::Refused | Outcome::Unknown, _) => {}
        }
    }

    /// The number of votes that meets every write quorum (I4).
    fn need(&self) -> usize {
        let fenced_too_few = planted::is("fence-one-too-few");
        self.unsealed.replicas.len() - self.unsealed.write_quorum + usize::from(!fenced_too_few)
    }

    fn votes(&self) -> usize {
        self.voters.iter().filter(|voter| voter.report.is_ok() && !voter.is_unclean).count()
    }

    /// Whether the votes decide: there are enough, and one replica has everything that is known to
    /// be committed. The second follows from the first, unless a disk loses data.
    fn is_decided(&self) -> bool {
        self.votes() >= self.need() && self.committed().is_none()
    }

    /// The high watermark, if it is past all reported log ends.
    fn committed(&self) -> Option<Offset> {
        let reported = self
            .voters
            .iter()
            .filter_map(|voter| voter.report.ok())
            .map(|held| held.high_watermark);
        let unseen = planted::is("shortest-end") || planted::is("first-end");
        reported.max().filter(|high_watermark| *high_watermark > self.end() && !unseen)
    }

    /// The greatest reported log end. Replicas without a vote count too: they may lack the last
    /// records, but those they have were written.
    fn end(&self) -> Offset {
        let mut ends = self.voters.iter().filter_map(Voter::end);
        let end = if planted::is("shortest-end") {
            ends.min()
        } else if planted::is("first-end") {
            ends.next()
        } else {
            ends.max()
        };
        end.unwrap_or(self.unsealed.id.base)
    }

    /// Advances as far as possible: adds copies to `effects`, and returns a proposal.
    pub(super) fn step(
        &mut self,
        now: UptimeMs,
        effects: &mut Vec<Effect>,
    ) -> Option<SealDecision> {
        match &self.phase {
            Phase::Proposed(_) | Phase::Over => return None,
            Phase::Again { at, .. } if now < *at => return None,
            Phase::Again { decision, .. } => {
                let decision = decision.clone();
                self.phase = Phase::Proposed(decision.clone());
                return Some(decision);
            }
            Phase::Open => {}
        }
        for voter in &mut self.voters {
            if voter.copying.is_some_and(|since| now.since(since) >= COPY_PATIENCE_MS) {
                voter.failed(now);
            }
        }
        if !self.is_decided() && !self.by_hand {
            self.enough_since = None;
            self.ask_nobody_again();
            return None;
        }
        let enough_since = *self.enough_since.get_or_insert(now);
        let end = self.end();
        let holding = self.voters.iter().filter(|voter| voter.end() == Some(end)).count();
        // An empty segment needs no copies.
        let wanted =
            if planted::is("seal-without-copies") { 1 } else { self.unsealed.write_quorum };
        if end > self.unsealed.id.base && holding < wanted {
            let late = now.since(enough_since) >= NARROW_AFTER_MS;
            if !late || self.more_can_hold(end) {
                let missing = if late { usize::MAX } else { self.unsealed.write_quorum - holding };
                // Copies may take long, so earlier confirmations are outdated afterwards.
                self.ask_nobody_again();
                self.copy(end, missing, now, effects);
                return None;
            }
            if !self.by_hand && !self.confirmed(end, now) {
                self.miss_holders(end, now);
                return None;
            }
        }
        let decision = self.decide(end);
        self.phase = Phase::Proposed(decision.clone());
        Some(decision)
    }

    /// Whether another replica can still be brought to `end`.
    fn more_can_hold(&self, end: Offset) -> bool {
        let behind = |voter: &&Voter| voter.end().is_some_and(|has| has < end);
        let mut behind = self.voters.iter().filter(behind);
        let has_source = !self.sources(end).is_empty();
        let may_try = |voter: &Voter| !voter.is_unreachable && voter.failures < COPY_TRIES;
        behind.any(|voter| voter.copying.is_some() || (has_source && may_try(voter)))
    }

    /// Whether all replicas that have `end` have confirmed it, or some of them after a timeout. The
    /// first call requests the confirmations.
    fn confirmed(&mut self, end: Offset, now: UptimeMs) -> bool {
        let asked = self.asked_again.filter(|(asked, _)| *asked == end);
        let since = asked.map_or(now, |(_, since)| since);
        if asked.is_none() {
            self.ask_nobody_again();
            self.asked_again = Some((end, now));
        }
        let mut holders = 0;
        for voter in self.voters.iter_mut().filter(|voter| voter.end() == Some(end)) {
            holders += 1;
            if voter.again == Again::No {
                voter.again = Again::Asked;
            }
        }
        let sure = self.sure_holders(end).len();
        sure == holders || (sure > 0 && now.since(since) >= NARROW_AFTER_MS)
    }

    /// Takes the votes from replicas that have `end` but are all unreachable, or have not confirmed
    /// it for a long time, because records that nobody has cannot be the end. If the other votes
    /// suffice, they contain everything committed (I4); else the operator sees which replicas are
    /// missing.
    fn miss_holders(&mut self, end: Offset, now: UptimeMs) {
        let waited = self.asked_again.map(|(_, since)| now.since(since));
        let is_early = waited.is_none_or(|waited_ms| waited_ms < HOLDER_PATIENCE_MS);
        if is_early && !self.sources(end).is_empty() {
            return;
        }
        for voter in &mut self.voters {
            if voter.end() == Some(end) {
                voter.report = Err(Problem::Gone { had: end });
            }
            // The failed copies were from those replicas.
            voter.failures = 0;
        }
        self.ask_nobody_again();
    }

    fn ask_nobody_again(&mut self) {
        self.asked_again = None;
        for voter in &mut self.voters {
            voter.again = Again::No;
        }
    }

    /// Replicas that have `end` and confirmed it.
    fn sure_holders(&self, end: Offset) -> Vec<ReplicaId> {
        let sure = |voter: &&Voter| voter.end() == Some(end) && voter.again == Again::Answered;
        self.voters.iter().filter(sure).map(|voter| voter.replica).collect()
    }

    /// Starts copies until `missing` are in progress; replicas that lack the least come first.
    fn copy(&mut self, end: Offset, missing: usize, now: UptimeMs, effects: &mut Vec<Effect>) {
        let under_way = self.voters.iter().filter(|voter| voter.copying.is_some()).count();
        let sources = self.sources(end);
        if sources.is_empty() {
            return;
        }
        let mut behind: Vec<&mut Voter> = self.voters.iter_mut().collect();
        behind.retain(|voter| voter.end().is_some_and(|has| has < end) && voter.may_copy(now));
        behind.sort_by_key(|voter| std::cmp::Reverse(voter.end()));
        for voter in behind.into_iter().take(missing.saturating_sub(under_way)) {
            voter.copying = Some(now);
            let turn = usize::try_from(voter.failures).expect("u32 fits in usize");
            effects.push(Effect::CopySuffix {
                segment: self.unsealed.id,
                from_member: sources[turn % sources.len()],
                to_member: voter.replica,
                from: voter.end().expect("a replica that is behind has an end"),
                to: end,
            });
        }
    }

    /// Replicas that have `end` and are not known to be unreachable.
    fn sources(&self, end: Offset) -> Vec<ReplicaId> {
        let can_give = |voter: &&Voter| voter.end() == Some(end) && !voter.is_unreachable;
        self.voters.iter().filter(can_give).map(|voter| voter.replica).collect()
    }

    fn holders(&self, end: Offset) -> Vec<ReplicaId> {
        let holders = self.voters.iter().filter(|voter| voter.end() == Some(end));
        holders.map(|voter| voter.replica).collect()
    }

    fn decide(&self, end: Offset) -> SealDecision {
        let base = self.unsealed.id.base;
        let id = self.unsealed.id;
        let votes = self.votes();
        let need = self.need();
        let safe = self.is_decided();
        assert!(safe || self.by_hand, "{id}: {votes} votes where {need} are due");
        assert!(end >= base, "{id} would end at {end}, before its base");
        let held = self.voters.iter().filter_map(|voter| voter.report.ok());
        let held = held.into_iter().find(|held| held.end == end && end > base);
        let all = self.holders(end);
        let is_planted = planted::is("seal-without-copies");
        let short = end > base && all.len() < self.unsealed.write_quorum && !is_planted;
        let narrow = short && !self.by_hand;
        SealDecision {
            segment: id,
            end,
            bytes: held.map_or(0, |held| held.bytes),
            max_timestamp: held.map_or(TimestampMs::NONE, |held| held.max_timestamp),
            short,
            holders: if narrow { self.sure_holders(end) } else { all },
            may_lack_from: if safe { None } else { Some(end) },
        }
    }

    /// Why the seal does not continue, if votes are missing.
    pub(super) fn blocked(&self) -> Option<Blocked> {
        if !matches!(self.phase, Phase::Open) || self.is_decided() || self.by_hand {
            return None;
        }
        let have = self.votes();
        let need = self.need();
        let committed = self.committed();
        let problem = |voter: &Voter| match voter.report {
            Err(problem) => Some((voter.replica, problem)),
            Ok(_) if voter.is_unclean => Some((voter.replica, Problem::Unclean)),
            Ok(_) => None,
        };
        let missing = self.voters.iter().filter_map(problem).collect();
        Some(Blocked { segment: self.unsealed.id, have, need, missing, committed })
    }

    /// As [`SegmentSeal::blocked`], if it has lasted for this time and was not reported to the
    /// operator yet.
    pub(super) fn blocked_news(&mut self, after_ms: u64, now: UptimeMs) -> Option<Blocked> {
        if now.since(self.since) < after_ms {
            return None;
        }
        let blocked = self.blocked()?;
        if self.shown.as_ref() == Some(&blocked.missing) {
            return None;
        }
        self.shown = Some(blocked.missing.clone());
        Some(blocked)
    }

    /// The end that an operator could accept.
    pub(super) fn end_known(&self) -> Offset {
        self.end()
    }

    /// The operator confirmed the seal.
    pub(super) fn go_on_by_hand(&mut self) {
        self.by_hand = true;
    }
}
