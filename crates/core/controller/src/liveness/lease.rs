//! The leases of a node's leaders, as the node itself computes them.

use std::collections::BTreeMap;

use walrus_replication::UptimeMs;
use walrus_types::{NodeId, planted};

use super::{Delays, LeaseTimes, TTL_MIN_MS};

/// The lease of one broker epoch on all partitions that the node leads.
///
/// Invariant: there is none after a fence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeLease {
    terms: LeaseTimes,
    /// When the last answered heartbeat was sent.
    sent: Option<UptimeMs>,
    /// The Raft term of the controller that responded last.
    term: u64,
    /// How old the lease was each time that the same controller extended it.
    delays: Delays,
    /// What follows from the delays, as of the last response.
    ttl_ms: u64,
    /// The sending time of the newest append that each node has accepted, for any partition.
    accepted: BTreeMap<NodeId, UptimeMs>,
    fenced: bool,
}

impl NodeLease {
    /// A broker epoch that has just started and has no lease yet.
    ///
    /// # Panics
    /// When the margin is not below the TTL.
    #[must_use]
    pub fn new(terms: LeaseTimes) -> Self {
        let LeaseTimes { ttl_ms, margin_ms, .. } = terms;
        assert!(margin_ms < ttl_ms, "a margin of {margin_ms} ms leaves nothing of {ttl_ms} ms");
        let delays = Delays::none();
        Self {
            terms,
            sent: None,
            term: 0,
            delays,
            ttl_ms,
            accepted: BTreeMap::new(),
            fenced: false,
        }
    }

    /// The controller of Raft term `term` responded to the heartbeat of time `sent`. Responses of
    /// an earlier controller are ignored.
    pub fn heartbeat_answered(&mut self, term: u64, sent: UptimeMs, now: UptimeMs) {
        if term < self.term {
            return;
        }
        // The time of an election is no delay.
        let is_same_controller = term == self.term;
        let before = if is_same_controller { self.sent.unwrap_or(sent) } else { sent };
        self.delays.note(now.since(before), now);
        self.ttl_ms = self.terms.ttl_after(&self.delays, now);
        self.term = term;
        self.sent = self.sent.max(Some(sent));
    }

    /// `node` accepted an append, perhaps an empty one, that was sent at `sent`: it had not fenced
    /// this broker epoch then.
    pub fn append_answered(&mut self, node: NodeId, sent: UptimeMs) {
        let newest = self.accepted.entry(node).or_insert(sent);
        *newest = sent.max(*newest);
    }

    /// The sending time of the newest append that `node` has accepted.
    #[must_use]
    pub fn accepted_by(&self, node: NodeId) -> Option<UptimeMs> {
        self.accepted.get(&node).copied()
    }

    /// The present duration of the lease.
    #[must_use]
    pub const fn ttl_ms(&self) -> u64 {
        self.ttl_ms
    }

    /// This broker epoch is fenced, as a follower, the metadata or the controller says. It never
    /// writes again.
    pub const fn mark_fenced(&mut self) {
        self.fenced = true;
    }

    #[must_use]
    pub const fn is_fenced(&self) -> bool {
        self.fenced
    }

    /// The sending time of the newest message whose response extends the lease on `partition`.
    fn newest(&self, partition: &PartitionLease, now: UptimeMs) -> Option<UptimeMs> {
        if self.fenced {
            return None;
        }
        let by_replicas = if partition.w == 1 { Some(now) } else { self.quorum_sent(partition) };
        self.sent.max(by_replicas)
    }

    /// The latest time at which `w` replicas, including the leader, had certainly not fenced it. A
    /// seal needs `n - w + 1` fenced replicas, so none had finished then. `w` must be above 1.
    fn quorum_sent(&self, partition: &PartitionLease) -> Option<UptimeMs> {
        let times = || partition.others.iter().filter_map(|node| self.accepted_by(*node));
        let has_quorum = |sent: &UptimeMs| {
            let followers = times().filter(|other| other >= sent).count();
            followers + 1 >= partition.w
        };
        times().filter(has_quorum).max()
    }

    fn lasts_from(&self, sent: UptimeMs) -> UptimeMs {
        UptimeMs(sent.0.saturating_add(self.ttl_ms - self.terms.margin_ms))
    }

    /// Before this time, heartbeats alone let the leaders of all partitions accept appends.
    #[must_use]
    pub fn all_append_until(&self) -> UptimeMs {
        match self.sent {
            Some(sent) if !self.fenced => self.lasts_from(sent),
            Some(_) | None => UptimeMs(0),
        }
    }

    /// Whether the leader of `partition` may accept appends now. After it has proposed a roll they
    /// are only parked, which is safe while the result is unknown.
    #[must_use]
    pub fn may_append(&self, partition: &PartitionLease, now: UptimeMs) -> bool {
        self.newest(partition, now).is_some_and(|sent| now < self.lasts_from(sent))
    }

    /// Until when the leader of `partition` may serve reads by itself; `None` without a lease.
    #[must_use]
    pub fn reads_until(&self, partition: &PartitionLease, now: UptimeMs) -> Option<UptimeMs> {
        let newest = self.newest(partition, now)?;
        let sent = partition.proposed.map_or(newest, |proposed| newest.min(proposed));
        Some(self.lasts_from(sent))
    }

    /// Whether the leader of `partition` may serve reads by itself now.
    #[must_use]
    pub fn may_read(&self, partition: &PartitionLease, now: UptimeMs) -> bool {
        self.reads_until(partition, now).is_some_and(|until| now < until)
    }

    /// Whether this node certainly was the leader of `partition` after `asked`: a quorum of
    /// replicas accepted a message that was sent later. Unlike a lease, this needs only the
    /// leader's own clock (L6). Never true after a proposed roll, because its result is unknown
    /// here.
    #[must_use]
    pub fn led_after(&self, partition: &PartitionLease, asked: UptimeMs) -> bool {
        let sent =
            if partition.w == 1 { Some(UptimeMs(u64::MAX)) } else { self.quorum_sent(partition) };
        !self.fenced && partition.proposed.is_none() && sent > Some(asked)
    }

    /// Whether no other node led `partition` before `asked`, so that what this node knows from then
    /// on is not stale (M6). A lease does not show that: a seal does not wait for the lease that
    /// followers have extended, nor for that of a node whose port is closed.
    ///
    /// Besides a quorum of replicas, the response to a later heartbeat proves it, because the
    /// controller answers no heartbeat of a node that it has begun to fence.
    #[must_use]
    pub fn is_confirmed(&self, partition: &PartitionLease, asked: UptimeMs) -> bool {
        if planted::is("deposed-leader-answers") {
            return true;
        }
        let by_controller = !self.fenced && !partition.hands_over && self.sent > Some(asked);
        by_controller || self.led_after(partition, asked)
    }

    /// Whether heartbeats alone give the lease on `partition`. Neither a fence for silence nor a
    /// hand-over has then given it to another node, whatever the controller has measured or was set
    /// to.
    #[must_use]
    pub fn holds_by_heartbeats(&self, partition: &PartitionLease, now: UptimeMs) -> bool {
        let certain_ms = TTL_MIN_MS - TTL_MIN_MS / 10;
        let is_recent = self.sent.is_some_and(|sent| now.since(sent) < certain_ms);
        is_recent && !self.fenced && !partition.hands_over
    }
}

/// The lease of one open segment: whose acknowledgements extend it, and whether its own roll limits
/// it.
///
/// Invariant: `others` are the followers, and `1 <= w <= others + 1`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionLease {
    w: usize,
    others: Vec<NodeId>,
    /// When the roll of this segment was first proposed.
    proposed: Option<UptimeMs>,
    /// Whether a proposal of that roll has named another leader.
    hands_over: bool,
}

impl PartitionLease {
    /// A segment that was just opened, with its followers.
    ///
    /// # Panics
    /// When the write quorum is larger than the number of replicas.
    #[must_use]
    pub fn open(w: usize, others: impl IntoIterator<Item = NodeId>) -> Self {
        let others: Vec<NodeId> = others.into_iter().collect();
        let n = others.len() + 1;
        assert!((1..=n).contains(&w), "w={w} with {n} replicas");
        Self { w, others, proposed: None, hands_over: false }
    }

    /// The leader proposes the segment's roll. From now on another node may be the leader, and this
    /// node learns that only from its metadata, which may be late. The controller and the followers
    /// do not know either, because this broker epoch is not fenced. So no response to a later
    /// message extends the reads of this segment. Repeated calls change nothing.
    pub fn proposed(&mut self, now: UptimeMs) {
        if !planted::is("lease-after-proposal") {
            self.proposed.get_or_insert(now);
        }
    }

    /// The leader proposes a roll that names another leader. That one may acknowledge records at
    /// once, while the controller still answers the heartbeats of this node.
    pub const fn hand_over(&mut self) {
        self.hands_over = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays `script` with `n` replicas and a TTL of 1000 ms, margin 100; compares until when
    /// the leader may serve at the end of it. `beat 50` is: the heartbeat sent at 50 was answered.
    #[track_caller]
    fn check(n: i32, w: usize, script: &str, expected: Option<u64>) {
        let mut node = NodeLease::new(LeaseTimes::default());
        let mut partition = PartitionLease::open(w, (2..=n).map(NodeId));
        let now = UptimeMs(5000);
        for event in script.split(", ").filter(|event| !event.is_empty()) {
            let words: Vec<&str> = event.split(' ').collect();
            let time = |text: &str| UptimeMs(text.parse().unwrap());
            match words[..] {
                ["beat", sent] => node.heartbeat_answered(3, time(sent), time(sent)),
                ["beat", sent, "of", term] => {
                    node.heartbeat_answered(term.parse().unwrap(), time(sent), time(sent));
                }
                ["fence"] => node.mark_fenced(),
                ["proposed", at] => partition.proposed(time(at)),
                [from, sent] => {
                    node.append_answered(NodeId(from.parse().unwrap()), time(sent));
                }
                _ => panic!("{event}?"),
            }
        }
        let until = node.reads_until(&partition, now);
        assert_eq!(until, expected.map(UptimeMs), "n={n} w={w}: {script}");
        if let Some(UptimeMs(until)) = until {
            assert!(node.may_read(&partition, UptimeMs(until - 1)));
            assert!(!node.may_read(&partition, UptimeMs(until)) || w == 1);
        }
    }

    #[test]
    fn a_heartbeat_extends_all_leases_from_when_it_was_sent() {
        check(3, 2, "", None);
        check(3, 2, "beat 4000", Some(4900)); // a margin before 5000
        check(3, 2, "beat 4000, beat 4100", Some(5000));
        check(3, 2, "beat 4100, beat 4000", Some(5000)); // answers may overtake each other
    }

    #[test]
    fn late_answers_stretch_the_lease_but_not_the_time_in_which_nothing_is_confirmed() {
        let mut node = NodeLease::new(LeaseTimes { ttl_max_ms: 10_000, ..LeaseTimes::default() });
        let partition = PartitionLease::open(2, [NodeId(2), NodeId(3)]);
        node.heartbeat_answered(1, UptimeMs(1_000), UptimeMs(1_000));
        node.heartbeat_answered(1, UptimeMs(1_100), UptimeMs(3_000));
        assert_eq!(node.all_append_until(), UptimeMs(1_100 + 4_000 - 100));
        assert!(!node.holds_by_heartbeats(&partition, UptimeMs(3_000)));
        for sent in (3_000..14_000).step_by(100) {
            node.heartbeat_answered(1, UptimeMs(sent), UptimeMs(sent));
        }
        assert_eq!(node.ttl_ms(), 1_000, "the lease returns with the delays");
        node.heartbeat_answered(2, UptimeMs(16_000), UptimeMs(16_000));
        assert_eq!(node.ttl_ms(), 1_000, "an election is no delay");
    }

    #[test]
    fn a_lease_that_is_set_long_relies_on_no_controller_to_have_the_same_setting() {
        let long = LeaseTimes { ttl_ms: 4_000, ttl_max_ms: 4_000, ..LeaseTimes::default() };
        let mut node = NodeLease::new(long);
        let partition = PartitionLease::open(2, [NodeId(2), NodeId(3)]);
        node.heartbeat_answered(1, UptimeMs(0), UptimeMs(0));
        assert!(node.holds_by_heartbeats(&partition, UptimeMs(899)));
        assert!(!node.holds_by_heartbeats(&partition, UptimeMs(900)));
        assert!(node.may_read(&partition, UptimeMs(900)));
    }

    #[test]
    fn a_deposed_controller_extends_nothing_once_its_successor_was_heard() {
        check(3, 2, "beat 4000 of 5, beat 4500 of 4", Some(4900));
        check(3, 2, "beat 4000 of 5, beat 4500 of 6", Some(5400));
    }

    #[test]
    fn w_append_answers_extend_one_lease_from_when_they_were_sent() {
        // M6. The leader is one of the w.
        check(3, 2, "2 4000", Some(4900));
        check(3, 2, "2 4000, 3 4200", Some(5100));
        check(3, 3, "2 4000", None);
        check(3, 3, "2 4000, 3 4200", Some(4900));
        check(5, 3, "2 4000, 3 4200, 4 4300", Some(5100));
        check(3, 2, "beat 4500, 2 4000", Some(5400));
        check(3, 2, "beat 4000, 2 4500", Some(5400));
        check(3, 2, "7 4000", None); // not a replica
        check(3, 2, "2 4000, 2 3000", Some(4900));
        // Nobody can seal a segment of one without its only replica.
        check(1, 1, "", Some(5900));
        check(2, 2, "beat 4000", Some(4900));
    }

    #[test]
    fn reads_of_a_segment_whose_roll_is_proposed_end_a_lease_later_whatever_is_heard() {
        check(3, 2, "beat 4000, proposed 4300", Some(4900));
        check(3, 2, "proposed 4300, beat 4500, 2 4600", Some(5200));
        check(3, 2, "proposed 4300, proposed 4800, beat 4900", Some(5200));
        check(1, 1, "proposed 4300", Some(5200));
        check(3, 2, "proposed 4300", None);
    }

    #[test]
    fn appends_are_parked_for_as_long_as_a_proposal_has_no_outcome() {
        let mut node = NodeLease::new(LeaseTimes::default());
        let mut partition = PartitionLease::open(2, [NodeId(2), NodeId(3)]);
        partition.proposed(UptimeMs(100));
        node.heartbeat_answered(1, UptimeMs(3000), UptimeMs(3000));
        let now = UptimeMs(3100);
        assert!(node.may_append(&partition, now) && !node.may_read(&partition, now));
        assert!(!node.may_append(&partition, UptimeMs(3900)));
    }

    #[test]
    fn a_quorum_that_answered_what_was_sent_later_confirms_the_lead() {
        // Who answered what was sent when.
        type Answered<'a> = &'a [(i32, u64)];
        // Members, w, answers, whether a roll is proposed, whether it is fenced; confirmed?
        let cases: &[(i32, usize, Answered<'_>, bool, bool, bool)] = &[
            (3, 2, &[], false, false, false),
            (3, 2, &[(2, 100)], false, false, false), // it may have been sent before
            (3, 2, &[(2, 101)], false, false, true),
            (3, 3, &[(2, 101)], false, false, false),
            (3, 3, &[(2, 101), (3, 102)], false, false, true),
            (3, 2, &[(7, 101)], false, false, false), // not a replica
            (3, 2, &[(2, 101)], true, false, false),
            (3, 2, &[(2, 101)], false, true, false),
            (1, 1, &[], false, false, true),
            (1, 1, &[], false, true, false),
            (1, 1, &[], true, false, false),
        ];
        for case @ (n, w, answered, proposed, fenced, confirmed) in cases {
            let mut node = NodeLease::new(LeaseTimes::default());
            // A controller's word does not count: it may be a lease old.
            node.heartbeat_answered(1, UptimeMs(500), UptimeMs(500));
            let mut partition = PartitionLease::open(*w, (2..=*n).map(NodeId));
            for (member, sent) in *answered {
                node.append_answered(NodeId(*member), UptimeMs(*sent));
            }
            if *proposed {
                partition.proposed(UptimeMs(99));
            }
            if *fenced {
                node.mark_fenced();
            }
            assert_eq!(node.led_after(&partition, UptimeMs(100)), *confirmed, "{case:?}");
        }
    }

    #[test]
    fn only_a_response_to_a_later_message_confirms_a_read() {
        // The read arrives at 100. Is it confirmed, and do heartbeats alone give the lease?
        let cases = [
            ("beat 90", false, true),
            ("beat 100", false, true),
            ("beat 101", true, true),
            ("follower 90", false, false),
            ("follower 101", true, false),
            ("beat 101, roll", true, true),
            ("follower 101, roll", false, false),
            ("beat 101, follower 101, roll, hand-over", false, false),
            ("beat 101, follower 101, fence", false, false),
        ];
        for (script, is_confirmed, holds_by_heartbeats) in cases {
            let mut node = NodeLease::new(LeaseTimes::default());
            let mut partition = PartitionLease::open(2, [NodeId(2), NodeId(3)]);
            for event in script.split(", ") {
                let (what, sent) = event.split_once(' ').unwrap_or((event, "95"));
                let sent = UptimeMs(sent.parse().unwrap());
                match what {
                    "beat" => node.heartbeat_answered(1, sent, sent),
                    "follower" => node.append_answered(NodeId(2), sent),
                    "roll" => partition.proposed(sent),
                    "hand-over" => partition.hand_over(),
                    "fence" => node.mark_fenced(),
                    _ => panic!("{event}?"),
                }
            }
            assert_eq!(node.is_confirmed(&partition, UptimeMs(100)), is_confirmed, "{script}");
            let holds = node.holds_by_heartbeats(&partition, UptimeMs(110));
            assert_eq!(holds, holds_by_heartbeats, "{script}");
        }
    }

    #[test]
    fn a_fence_ends_everything_for_good() {
        check(3, 2, "beat 4000, 2 4500, fence", None);
        check(3, 2, "fence, beat 4900, 2 4900", None);
        check(1, 1, "fence", None);
    }

    #[test]
    #[should_panic(expected = "leaves nothing")]
    fn a_lease_that_is_all_margin_is_refused() {
        let _lease = NodeLease::new(LeaseTimes {
            ttl_ms: 100,
            ttl_max_ms: 100,
            margin_ms: 100,
            flush_max_ms: 1,
        });
    }
}
