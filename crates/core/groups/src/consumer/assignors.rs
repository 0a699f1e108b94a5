//! Computes which member should have which partition.

use std::collections::{BTreeMap, BTreeSet};

use walrus_types::{PartitionIndex, TopicId, TopicPartition};

use crate::{assignor::Assignor, topics::TopicShape, topics::partitions};

/// Passes over all topics in which `uniform` looks for partitions to move. One is enough if all
/// members have the same subscription.
const PASSES_MAX: usize = 10;

/// A member as an assignor sees it.
pub(super) struct Subscriber<'a> {
    /// Its instance id, or else its member id.
    pub(super) name: &'a str,
    pub(super) topics: BTreeSet<TopicShape>,
    /// Its last target.
    pub(super) before: &'a BTreeSet<TopicPartition>,
}

type Targets = Vec<BTreeSet<TopicPartition>>;

impl Assignor {
    /// The target of each member, in their order.
    pub(super) fn assign(self, members: &[Subscriber<'_>]) -> Targets {
        let mut readers: BTreeMap<TopicShape, Vec<usize>> = BTreeMap::new();
        for (at, member) in members.iter().enumerate() {
            member.topics.iter().for_each(|topic| readers.entry(*topic).or_default().push(at));
        }
        match self {
            Self::Uniform => uniform(members, readers.into_iter().collect()),
            Self::Range => range(members, readers),
        }
    }
}

fn range(members: &[Subscriber<'_>], readers: BTreeMap<TopicShape, Vec<usize>>) -> Targets {
    let mut targets: Targets = vec![BTreeSet::new(); members.len()];
    for (topic, mut readers) in readers {
        readers.sort_by_key(|at| members[*at].name);
        let count = partitions(topic).count();
        let mut left = partitions(topic);
        for (place, at) in readers.iter().enumerate() {
            let share = count / readers.len() + usize::from(place < count % readers.len());
            targets[*at].extend(left.by_ref().take(share));
        }
    }
    targets
}

fn uniform(members: &[Subscriber<'_>], mut readers: Vec<(TopicShape, Vec<usize>)>) -> Targets {
    let mut taken = BTreeSet::new();
    let mut keep = |member: &Subscriber<'_>| {
        let own = member.topics.iter().flat_map(|topic| of_topic(member.before, *topic));
        own.filter(|partition| taken.insert(*partition)).collect()
    };
    let mut targets: Targets = members.iter().map(&mut keep).collect();
    // Topics with few readers leave the least choice.
    readers.sort_by_key(|(_, readers)| readers.len());
    for (topic, readers) in &readers {
        let mut loads = loads(&targets, readers.iter().copied());
        for partition in partitions(*topic).filter(|partition| !taken.contains(partition)) {
            let (load, at) = loads.pop_first().expect("a topic has a reader");
            targets[at].insert(partition);
            loads.insert((load + 1, at));
        }
    }
    // Topics with the same readers are balanced together, so that no member gives up too much.
    let mut shared: BTreeMap<Vec<usize>, BTreeSet<TopicId>> = BTreeMap::new();
    for (topic, readers) in readers {
        shared.entry(readers).or_default().insert(topic.id);
    }
    for _ in 0..PASSES_MAX {
        let moved = shared.iter().map(|(readers, topics)| balance(&mut targets, topics, readers));
        if moved.sum::<usize>() == 0 {
            break;
        }
    }
    targets
}

/// The partitions of `topic` in a set, as far as they exist.
fn of_topic(
    all: &BTreeSet<TopicPartition>,
    topic: TopicShape,
) -> impl Iterator<Item = TopicPartition> {
    let at = |index| TopicPartition { topic: topic.id, partition: PartitionIndex(index) };
    all.range(at(0)..at(topic.partitions.max(0))).copied()
}

fn loads(targets: &Targets, members: impl Iterator<Item = usize>) -> BTreeSet<(usize, usize)> {
    members.map(|at| (targets[at].len(), at)).collect()
}

/// Moves partitions of some topics from their busiest readers to their idlest, and returns their number.
fn balance(targets: &mut Targets, topics: &BTreeSet<TopicId>, readers: &[usize]) -> usize {
    let mut takers = loads(targets, readers.iter().copied());
    let mut givers = takers.clone();
    let mut moved = 0;
    while let Some((most, from)) = givers.pop_last()
        && let Some(&(least, to)) = takers.first()
    {
        if most <= least + 1 {
            break;
        }
        let last = targets[from].iter().rfind(|partition| topics.contains(&partition.topic));
        let Some(&partition) = last else { continue };
        targets[from].remove(&partition);
        targets[to].insert(partition);
        for loads in [&mut takers, &mut givers] {
            loads.remove(&(most, from));
            loads.remove(&(least, to));
            loads.extend([(most - 1, from), (least + 1, to)]);
        }
        moved += 1;
    }
    moved
}

#[cfg(test)]
mod tests {
    use walrus_types::chance::Chance;

    use super::*;

    fn topic(number: u8, partitions: i32) -> TopicShape {
        TopicShape { id: TopicId::from_bytes([number; 16]), partitions }
    }

    fn assign(assignor: Assignor, topics: &[Vec<TopicShape>], before: &Targets) -> Targets {
        let member = |(topics, before): (&Vec<TopicShape>, _)| Subscriber {
            name: "",
            topics: topics.iter().copied().collect(),
            before,
        };
        assignor.assign(&topics.iter().zip(before).map(member).collect::<Vec<_>>())
    }

    #[test]
    fn uniform_is_even_and_a_new_member_moves_only_what_it_gets() {
        let topics = vec![topic(1, 7), topic(2, 30), topic(3, 1)];
        let mut targets: Targets = Vec::new();
        for members in 1..=45 {
            targets.push(BTreeSet::new());
            let next = assign(Assignor::Uniform, &vec![topics.clone(); members], &targets);
            let sizes: BTreeSet<usize> = next.iter().map(BTreeSet::len).collect();
            assert!(
                sizes.iter().all(|size| (38 / members..=38_usize.div_ceil(members)).contains(size)),
                "{sizes:?}"
            );
            let gained: usize =
                next.iter().zip(&targets).map(|(new, old)| new.difference(old).count()).sum();
            assert!(
                gained <= 38_usize.div_ceil(members),
                "{members} members: {gained} partitions moved"
            );
            targets = next;
        }
    }

    #[test]
    fn every_partition_has_one_owner_that_subscribes_to_it() {
        for seed in 0..300 {
            let mut chance = Chance::seeded(seed);
            let mut targets: Targets = vec![BTreeSet::new(); 1 + chance.index(6)];
            for assignor in
                [Assignor::Uniform, Assignor::Uniform, Assignor::Range, Assignor::Uniform]
            {
                let all: Vec<_> = (0..4)
                    .map(|at| topic(at, i32::try_from(chance.between(1, 9)).unwrap()))
                    .collect();
                let mut some =
                    |_| all.iter().copied().filter(|_| chance.one_in(2)).collect::<Vec<_>>();
                let topics: Vec<_> = (0..targets.len()).map(&mut some).collect();
                targets = assign(assignor, &topics, &targets);
                let wanted: BTreeSet<_> =
                    topics.iter().flatten().flat_map(|topic| partitions(*topic)).collect();
                let mut given: Vec<_> = targets.iter().flatten().copied().collect();
                given.sort();
                assert!(given.iter().eq(&wanted), "seed {seed}");
                for (target, topics) in targets.iter().zip(&topics) {
                    assert!(
                        target.iter().all(|partition| topics
                            .iter()
                            .any(|topic| topic.id == partition.topic)),
                        "seed {seed}"
                    );
                }
            }
        }
    }

    #[test]
    fn range_gives_equal_numbers_of_two_topics_to_one_member() {
        let targets = assign(
            Assignor::Range,
            &vec![vec![topic(1, 5), topic(2, 5)]; 2],
            &vec![BTreeSet::new(); 2],
        );
        let numbers = |at: usize| {
            targets[at].iter().map(|partition| partition.partition.0).collect::<Vec<_>>()
        };
        assert_eq!((numbers(0), numbers(1)), (vec![0, 1, 2, 0, 1, 2], vec![3, 4, 3, 4]));
    }
}
