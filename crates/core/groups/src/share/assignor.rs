//! The assignor `simple`: divides one topic among the members of a share group.
//!
//! Each partition gets ⌈members / partitions⌉ members, so that no member is idle. A member keeps its
//! partitions as far as that leaves the others their part.

use std::collections::BTreeSet;

use walrus_types::TopicPartition;

use crate::topics::{TopicShape, partitions};

/// A subscriber of the topic, while its target is computed.
struct Subscriber<'a> {
    /// The partitions that it reads so far, of all topics.
    assigned: &'a BTreeSet<TopicPartition>,
    target: BTreeSet<TopicPartition>,
}

/// The target of each subscriber in `topic`. `assigned` has what each of them reads so far.
pub(super) fn assign(
    topic: TopicShape,
    assigned: &[&BTreeSet<TopicPartition>],
) -> Vec<BTreeSet<TopicPartition>> {
    let partition_count = partitions(topic).count().max(1);
    let readers_per_partition = assigned.len().div_ceil(partition_count);
    // Every subscriber ends with at least this many partitions, so it can keep as many.
    let kept_max = partition_count * readers_per_partition / assigned.len().max(1);
    let mut subscribers: Vec<Subscriber<'_>> =
        assigned.iter().map(|assigned| Subscriber { assigned, target: BTreeSet::new() }).collect();

    // A partition is listed once for each reader that it lacks.
    let mut vacancies = Vec::new();
    for partition in partitions(topic) {
        let mut lacking = readers_per_partition;
        for subscriber in &mut subscribers {
            if lacking == 0 {
                break;
            }
            if subscriber.assigned.contains(&partition) && subscriber.target.len() < kept_max {
                subscriber.target.insert(partition);
                lacking -= 1;
            }
        }
        vacancies.extend(std::iter::repeat_n(partition, lacking));
    }
    for partition in vacancies {
        add_reader(&mut subscribers, partition);
    }
    subscribers.into_iter().map(|subscriber| subscriber.target).collect()
}

/// Gives `partition` to the subscriber with the fewest partitions. Among equals, one that reads it
/// so far comes first.
fn add_reader(subscribers: &mut [Subscriber<'_>], partition: TopicPartition) {
    let candidates =
        subscribers.iter_mut().filter(|subscriber| !subscriber.target.contains(&partition));
    let best = candidates.min_by_key(|subscriber| {
        let is_new_reader = !subscriber.assigned.contains(&partition);
        (subscriber.target.len(), is_new_reader)
    });
    if let Some(subscriber) = best {
        subscriber.target.insert(partition);
    }
}
