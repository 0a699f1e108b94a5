//! Converts the decisions of a forced seal into `Roll` commands, and reads their outcome from the
//! metadata.

use std::sync::Arc;

use walrus_controller::{
    placement::{Nodes, Occasion, Previous, Refusal, Request, place},
    seal::{Outcome, SealDecision, UnsealedSegment},
};
use walrus_metadata::{Chain, Coverage, Metadata, Placement, Reason, Roll, SealedAt, Topic};
use walrus_types::{
    NodeId, Offset, SegmentId, TimestampMs, TopicPartition, internal_topics::is_internal,
};

use crate::nodes::{TopicTerms, assigned, placement, salt};

/// Why a decision cannot be proposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoRoll {
    /// The segment is already sealed, or the topic was deleted.
    Over,
    /// No broker can store the next segment.
    NoPlace(Refusal),
}

/// The open segment of `id` with its topic; `None` if it was sealed.
fn still_open(metadata: &Metadata, id: SegmentId) -> Option<(&Arc<Topic>, &Arc<Chain>)> {
    let topic = metadata.topic(id.partition.topic)?;
    let partition = topic.partition(id.partition.partition)?;
    (partition.open().key.epoch == id.epoch).then_some((topic, partition))
}

/// Order of the work: internal topics first, then the partitions whose producers were writing and
/// wait now, and then those with the most data in their last sealed segment.
pub(crate) fn hotness(topic: &Topic, partition: &Chain, bytes_per_s: u64) -> u64 {
    const WITH_PRODUCERS: u64 = u64::MAX / 2;
    if is_internal(&topic.name) {
        return u64::MAX;
    }
    if bytes_per_s > 0 {
        return WITH_PRODUCERS.saturating_add(bytes_per_s);
    }
    partition.sealed().last().map_or(0, |(_, sealed)| sealed.bytes)
}

/// A segment that a fenced broker left open, as input for the seal.
pub(crate) fn unsealed_segment(
    id: TopicPartition,
    partition: &Chain,
    topic: &Topic,
    bytes_per_s: u64,
) -> UnsealedSegment {
    let open = partition.open();
    UnsealedSegment {
        id: open.key.of(id),
        replicas: open.replicas.to_vec(),
        write_quorum: usize::from(open.write_quorum),
        hotness: hotness(topic, partition, bytes_per_s),
    }
}

/// An operator's unsafe seal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ByHand {
    /// The greatest offset that any client or broker is known to have seen.
    pub seen: Option<Offset>,
}

/// Places the next segment of a sealed one, and counts it in `nodes`.
pub(crate) fn forced(
    metadata: &Metadata,
    nodes: &mut Nodes,
    decision: &SealDecision,
    by_hand: Option<ByHand>,
    terms: impl Fn(&Arc<Topic>) -> TopicTerms,
    at: TimestampMs,
) -> Result<Roll, NoRoll> {
    let (topic, partition) = still_open(metadata, decision.segment).ok_or(NoRoll::Over)?;
    let open = partition.open();
    let terms = terms(topic);
    let before = open.replicas.to_vec();
    let short: Vec<NodeId> = before
        .iter()
        .filter(|member| !decision.holders.contains(member))
        .map(|member| member.node)
        .collect();
    let home = metadata.home(partition);
    let previous =
        Previous { replicas: &before, leader: open.leader.node, short: &short, home: &home };
    let assigned = assigned(metadata, partition);
    let request = Request {
        partition: decision.segment.partition.partition,
        target: usize::from(topic.factor_of(partition)),
        min_insync: terms.min_insync,
        previous: Some(previous),
        policy: terms.policy,
        occasion: Occasion::Forced,
        salt: salt(topic.id),
        assigned: &assigned,
        leader_racks: &terms.leader_racks,
    };
    let placed = place(nodes, &request).map_err(NoRoll::NoPlace)?;
    nodes.count(&placed, &before);
    Ok(roll(decision, by_hand, placement(&placed), at))
}

fn roll(
    decision: &SealDecision,
    by_hand: Option<ByHand>,
    next: Placement,
    at: TimestampMs,
) -> Roll {
    let SealDecision { segment, end, bytes, max_timestamp, .. } = *decision;
    let coverage = match decision.may_lack_from {
        Some(_) => {
            let seen = by_hand.and_then(|by_hand| by_hand.seen).unwrap_or(end).max(end);
            Coverage::Lossy { holders: decision.holders.clone(), seen }
        }
        None if decision.short => Coverage::Narrow(decision.holders.clone()),
        None => Coverage::Quorum,
    };
    // If enough replicas came back in time, the seal is a normal one.
    let by_hand = by_hand.is_some() && decision.may_lack_from.is_some();
    let reason = if by_hand { Reason::Unsafe } else { Reason::Failover };
    Roll {
        partition: segment.partition,
        expected: segment.epoch,
        sealed: SealedAt::new(end, bytes, max_timestamp, at),
        coverage,
        next,
        reason,
        at,
    }
}

/// The outcome of a seal by the metadata; `None` while the segment is open.
pub(crate) fn outcome(
    metadata: &Metadata,
    id: SegmentId,
    decided: Option<&Roll>,
) -> Option<Outcome> {
    if still_open(metadata, id).is_some() {
        return None;
    }
    let sealed = metadata.partition(id.partition).is_some_and(|partition| {
        // An empty segment is removed at its seal; the next one begins at the same offset.
        let of_chain = partition.chain().find(|segment| segment.key().epoch > id.epoch);
        of_chain.is_some_and(|next| decided.is_some_and(|roll| next.key().base == roll.sealed.end))
    });
    Some(if sealed { Outcome::Sealed } else { Outcome::OtherEpoch })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use walrus_metadata::{Command, Reply};
    use walrus_types::Epoch;

    use super::*;
    use crate::{controller::fake, nodes};

    fn decision(metadata: &Metadata, partition: i32, end: i64, holders: &[i32]) -> SealDecision {
        let id = fake::segment(metadata, partition);
        SealDecision {
            segment: id,
            end: Offset(end),
            bytes: u64::try_from(end).unwrap() * 10,
            max_timestamp: if end == 0 { TimestampMs::NONE } else { fake::NOW },
            holders: holders.iter().map(|node| fake::member(*node)).collect(),
            short: end > 0 && holders.len() < 2,
            may_lack_from: None,
        }
    }

    fn terms(_: &Arc<Topic>) -> TopicTerms {
        TopicTerms::default()
    }

    fn fenced(nodes: i32, partitions: usize) -> Metadata {
        let mut metadata = fake::cluster(nodes, partitions);
        fake::apply(&mut metadata, &fake::fence(1, 1));
        metadata
    }

    fn propose(metadata: &mut Metadata, rolls: Vec<Roll>) -> Vec<bool> {
        match fake::apply(metadata, &Command::Roll(rolls)) {
            Reply::Rolled(each) => each.iter().map(Result::is_ok).collect(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn what_is_proposed_is_accepted_whatever_the_coverage() {
        for (holders, coverage) in [(&[2, 3][..], "Quorum"), (&[3], "Narrow")] {
            let mut metadata = fenced(3, 1);
            let mut nodes = nodes::nodes(&metadata, &nodes::NodeReports::default(), fake::NOW);
            let decision = decision(&metadata, 0, 7, holders);
            let roll = forced(&metadata, &mut nodes, &decision, None, terms, fake::NOW).unwrap();
            assert!(format!("{:?}", roll.coverage).starts_with(coverage), "{roll:?}");
            assert_eq!(propose(&mut metadata, vec![roll.clone()]), [true]);
            let now = outcome(&metadata, decision.segment, Some(&roll));
            assert_eq!(now, Some(Outcome::Sealed));
            let open = metadata.partition(decision.segment.partition).unwrap().open().clone();
            assert_eq!(open.leader.node, NodeId(holders[0]), "who has all of it leads");
        }
    }

    #[test]
    fn what_may_be_lost_is_recorded() {
        let mut metadata = fenced(3, 1);
        let mut nodes = nodes::nodes(&metadata, &nodes::NodeReports::default(), fake::NOW);
        let decision =
            SealDecision { may_lack_from: Some(Offset(7)), ..decision(&metadata, 0, 7, &[2]) };
        let roll = forced(&metadata, &mut nodes, &decision, None, terms, fake::NOW).unwrap();
        assert_eq!(propose(&mut metadata, vec![roll]), [true]);
        let partition = metadata.partition(decision.segment.partition).unwrap();
        assert_eq!(partition.losses().len(), 1);
    }

    #[test]
    fn the_leases_of_a_fenced_node_go_to_all_that_are_left() {
        let metadata = fenced(3, 40);
        let mut nodes = nodes::nodes(&metadata, &nodes::NodeReports::default(), fake::NOW);
        let mut led: BTreeMap<NodeId, u32> = BTreeMap::new();
        for partition in 0..40 {
            let decision = decision(&metadata, partition, 7, &[2, 3]);
            let roll = forced(&metadata, &mut nodes, &decision, None, terms, fake::NOW).unwrap();
            *led.entry(roll.next.leader.node).or_default() += 1;
        }
        assert_eq!(led, BTreeMap::from([(NodeId(2), 20), (NodeId(3), 20)]));
    }

    #[test]
    fn an_outcome_is_read_off_the_chain() {
        let mut metadata = fenced(3, 1);
        let id = fake::segment(&metadata, 0);
        assert_eq!(outcome(&metadata, id, None), None);
        let mut nodes = nodes::nodes(&metadata, &nodes::NodeReports::default(), fake::NOW);
        let ours = decision(&metadata, 0, 7, &[2, 3]);
        let ours = forced(&metadata, &mut nodes, &ours, None, terms, fake::NOW).unwrap();
        let mut other = ours.clone();
        other.sealed.end = Offset(9);
        assert_eq!(propose(&mut metadata, vec![other]), [true]);
        assert_eq!(outcome(&metadata, id, Some(&ours)), Some(Outcome::OtherEpoch));
        let late = forced(&metadata, &mut nodes, &decision_of(id), None, terms, fake::NOW);
        assert_eq!(late, Err(NoRoll::Over));
        let gone = SegmentId { partition: fake::partition(99), ..id };
        assert_eq!(outcome(&metadata, gone, None), Some(Outcome::OtherEpoch));
    }

    fn decision_of(segment: SegmentId) -> SealDecision {
        SealDecision {
            segment,
            end: Offset(0),
            bytes: 0,
            max_timestamp: TimestampMs::NONE,
            holders: vec![],
            short: false,
            may_lack_from: None,
        }
    }

    #[test]
    fn an_empty_segment_is_sealed_though_it_leaves_the_chain() {
        let mut metadata = fenced(3, 1);
        let mut nodes = nodes::nodes(&metadata, &nodes::NodeReports::default(), fake::NOW);
        let decision = decision(&metadata, 0, 0, &[2, 3]);
        let roll = forced(&metadata, &mut nodes, &decision, None, terms, fake::NOW).unwrap();
        assert_eq!(propose(&mut metadata, vec![roll.clone()]), [true]);
        assert_eq!(outcome(&metadata, decision.segment, Some(&roll)), Some(Outcome::Sealed));
        assert_eq!(fake::segment(&metadata, 0).epoch, Epoch(decision.segment.epoch.0 + 1));
    }
}
