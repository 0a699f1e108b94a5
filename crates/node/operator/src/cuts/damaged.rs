//! Finds the damaged ranges of a partition's sealed segments that no running node has intact.

use std::{collections::BTreeSet, ops::Range, sync::Arc, time::Duration};

use futures::future::join_all;
use walrus_admin_api::{ApiError, Code};
use walrus_broker::replica::{Damage, Remains, Replacement};
use walrus_metadata::{Chain, LostSegment, Metadata, ReplicaId, SegmentKey, limits::GIVEN_UP_MAX};
use walrus_types::{Offset, TopicPartition, planted};

use super::{
    Sketch,
    lost::{self, Answer, Lost},
    questions::{self, GetDamage, GetReplacements},
};
use crate::Operator;

/// How long a node may take to list the damage that it knows.
const DAMAGE_WAIT_MAX: Duration = Duration::from_secs(2);

/// The copy of a segment on one running member.
#[derive(Debug, Clone)]
struct Member {
    replica: ReplicaId,
    /// It lacks the records from here on.
    end: Offset,
    damaged: Vec<Range<Offset>>,
}

/// Looks at the damage that the scrubbers have found. `patience` is for a node that has to read a
/// segment. Needs `Feature::DamagedRanges`.
///
/// # Errors
/// A running node does not say what it has, or the transactions at the damage cannot be decided.
pub(crate) async fn find(
    operator: &Arc<Operator>,
    metadata: &Metadata,
    id: TopicPartition,
    patience: Duration,
) -> Result<Lost, ApiError> {
    let (topic, chain) = lost::look_up(metadata, id)?;
    let reported = ask_for_damage(operator, metadata, id).await?;
    let keys: BTreeSet<SegmentKey> = reported.iter().map(|(_, damage)| damage.key).collect();
    let is_only_on_nodes =
        |key: &SegmentKey| chain.sealed().get(key).is_some_and(|sealed| sealed.folder == 0);
    let keys: Vec<SegmentKey> = keys.into_iter().filter(is_only_on_nodes).collect();
    let answers = lost::ask_all(operator, metadata, id, &keys).await?;
    let mut found = Lost::nothing(id, &answers);
    for (index, key) in keys.into_iter().enumerate() {
        let members = members(chain, key, index, &answers, &reported);
        let Some(keeper) = keeper(&members) else { continue };
        let is_given_up = |range: &Range<Offset>| {
            chain.gaps_of(key).iter().any(|gap| (gap.from..gap.to) == *range)
        };
        let has_room = found.give_up.segments.len() + keeper.damaged.len() <= GIVEN_UP_MAX;
        if keeper.damaged.iter().all(is_given_up) || !has_room {
            continue;
        }
        let request = GetReplacements(key.of(id));
        let replacements = questions::ask(operator, keeper.replica.node, request, patience).await;
        let replacements = replacements.unwrap_or_else(|why| Err(why.to_string()));
        let replacements = replacements.map_err(lost::undecided)?;
        let ranges = replacements.iter().map(|planned| planned.gap.from..planned.gap.to);
        if !ranges.eq(keeper.damaged.iter().cloned()) {
            let what = format!("the damage on {} has just changed", keeper.replica.node);
            return Err(ApiError::new(Code::Unavailable, what).hint("try again in a few seconds"));
        }
        for Replacement { gap, kept_bytes, asked } in replacements {
            let topic = topic.name.to_string();
            found.sketches.push(Sketch {
                id,
                topic,
                from: gap.from,
                to: Some(gap.to),
                open: Ok(asked),
            });
            found.give_up.segments.push(LostSegment {
                key,
                keeper: keeper.replica,
                kept_bytes,
                gap,
            });
        }
    }
    Ok(found)
}

async fn ask_for_damage(
    operator: &Arc<Operator>,
    metadata: &Metadata,
    id: TopicPartition,
) -> Result<Vec<(ReplicaId, Damage)>, ApiError> {
    let running: Vec<_> = metadata.nodes().iter().filter(|(_, node)| node.state.serves()).collect();
    let asked: Vec<_> = running
        .iter()
        .map(|(node, _)| questions::ask(operator, **node, GetDamage(id), DAMAGE_WAIT_MAX))
        .collect();
    let mut reported = Vec::new();
    for ((node, known), answer) in running.iter().zip(join_all(asked).await) {
        let replica = ReplicaId { node: **node, storage: known.storage };
        let all = answer.map_err(|why| lost::unanswered(**node, &why))?;
        reported.extend(all.into_iter().map(|damage| (replica, damage)));
    }
    Ok(reported)
}

/// The running members of a segment. `index` is its position in each answer.
fn members(
    chain: &Chain,
    key: SegmentKey,
    index: usize,
    answers: &[Answer],
    reported: &[(ReplicaId, Damage)],
) -> Vec<Member> {
    let mut members = Vec::new();
    for Answer { replica, remains, .. } in answers {
        if !chain.is_member(key, *replica) {
            continue;
        }
        let end = match remains.get(index) {
            Some(Remains::Start { end, .. }) => *end,
            // A disk that cannot be read now may have everything.
            Some(Remains::OnFailedDisk | Remains::Unreadable(_)) | None => Offset(i64::MAX),
        };
        let own = reported.iter().find(|(of, damage)| of == replica && damage.key == key);
        let damaged = own.map(|(_, damage)| damage.ranges.clone()).unwrap_or_default();
        members.push(Member { replica: *replica, end, damaged });
    }
    members
}

/// The member of whose damaged records no other one has an intact copy. If there is none, the
/// scrubbers can still heal something.
fn keeper(members: &[Member]) -> Option<&Member> {
    members.iter().find(|candidate| {
        let is_lost = |range| members.iter().all(|member| member.lacks(range));
        !candidate.damaged.is_empty()
            && (candidate.damaged.iter().all(is_lost) || planted::is("intact-range-given-up"))
    })
}

impl Member {
    fn lacks(&self, range: &Range<Offset>) -> bool {
        let end = range.end.min(self.end);
        let covers = |damaged: &Range<Offset>| damaged.start <= range.start && end <= damaged.end;
        end <= range.start || self.damaged.iter().any(covers)
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{NodeId, StorageId};

    use super::*;

    #[test]
    fn a_range_is_given_up_only_if_no_running_member_has_any_of_it() {
        type Copies = &'static [(i64, &'static [(i64, i64)])];
        let cases: [(Copies, Option<i32>); 8] = [
            (&[(20, &[(5, 7)])], Some(1)),
            (&[(20, &[])], None),
            (&[(20, &[(5, 7)]), (20, &[])], None),
            (&[(20, &[(5, 7)]), (20, &[(5, 7)])], Some(1)),
            (&[(20, &[(4, 8)]), (20, &[(5, 7)])], Some(2)),
            (&[(20, &[(5, 7)]), (20, &[(6, 8)])], None),
            (&[(20, &[(5, 7)]), (5, &[])], Some(1)),
            (&[(20, &[(5, 7)]), (6, &[])], None),
        ];
        for (copies, expected) in cases {
            let mut members = Vec::new();
            for (node, (end, damaged)) in (1..).zip(copies) {
                let storage = StorageId(uuid::Uuid::nil());
                members.push(Member {
                    replica: ReplicaId { node: NodeId(node), storage },
                    end: Offset(*end),
                    damaged: damaged.iter().map(|(from, to)| Offset(*from)..Offset(*to)).collect(),
                });
            }
            assert_eq!(
                keeper(&members).map(|keeper| keeper.replica.node.0),
                expected,
                "{copies:?}"
            );
        }
    }
}
