//! Places the first segments of new partitions evenly over the nodes, separately for each topic.

use std::collections::{BTreeMap, VecDeque};

use walrus_types::{NodeId, PartitionIndex};

use super::{
    Lead, LeaderPolicy, Nodes, Occasion, Placed, Refusal, Request, Why, nodes::Load, place_beside,
};

/// New partitions of a new or an existing topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NewPartitions {
    /// The first new partition.
    pub first: PartitionIndex,
    pub count: u16,
    /// The topic's replication factor. It may exceed the number of nodes (M13).
    pub target: usize,
    /// `min.insync.replicas`.
    pub min_insync: usize,
    /// Different for each topic.
    pub salt: u64,
}

/// Places the partitions. Replicas go to nodes with the fewest new partitions, then to those with
/// the lowest load. Leaders are then distributed as evenly as the replica sets allow.
///
/// # Errors
/// [`Refusal::NobodyLives`].
pub fn create(nodes: &Nodes, new: NewPartitions) -> Result<Vec<Placed>, Refusal> {
    let mut load = Load::default();
    let mut all = Vec::with_capacity(usize::from(new.count));
    for at in 0..i32::from(new.count) {
        let request = Request {
            partition: PartitionIndex(new.first.0.saturating_add(at)),
            target: new.target,
            min_insync: new.min_insync,
            previous: None,
            policy: LeaderPolicy::LeastLoaded,
            occasion: Occasion::Created,
            salt: new.salt,
            assigned: &[],
            leader_racks: &[],
        };
        let placed = place_beside(nodes, &request, &load)?;
        for replica in &placed.replicas {
            load.give(replica.node).held += 1;
        }
        load.give(placed.leader.node).led += 1;
        all.push(placed);
    }
    while level_one(nodes, &mut all) {}
    Ok(all)
}

/// Moves one leadership from a node that has at least two more than another, over several
/// partitions if no replica set has both. Returns whether that was possible.
fn level_one(nodes: &Nodes, all: &mut [Placed]) -> bool {
    let mut led: BTreeMap<NodeId, usize> = BTreeMap::new();
    for placed in all.iter() {
        for replica in placed.replicas.iter().filter(|m| nodes.at(m.node).takes_leases()) {
            led.entry(replica.node).or_default();
        }
        *led.entry(placed.leader.node).or_default() += 1;
    }
    let least = led.values().copied().min().unwrap_or(0);
    let mut givers: Vec<(usize, NodeId)> = led.iter().map(|(id, count)| (*count, *id)).collect();
    givers.sort_by(|a, b| b.cmp(a));
    for (count, giver) in givers.into_iter().take_while(|(count, _)| *count >= least + 2) {
        let fewer = |id: NodeId| led.get(&id).is_some_and(|led| led + 2 <= count);
        if let Some(chain) = chain(nodes, all, giver, fewer) {
            for (at, to) in chain {
                pass_on(nodes, &mut all[at], to);
            }
            return true;
        }
    }
    false
}

/// The shortest chain of leaderships to pass on, from `giver` to a node for which `ends` holds:
/// each step is the index of a partition and its next leader.
fn chain(
    nodes: &Nodes,
    all: &[Placed],
    giver: NodeId,
    ends: impl Fn(NodeId) -> bool,
) -> Option<Vec<(usize, NodeId)>> {
    let mut led_by: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
    for (at, placed) in all.iter().enumerate() {
        led_by.entry(placed.leader.node).or_default().push(at);
    }
    // The previous leader and the partition that each node would take over.
    let mut taken: BTreeMap<NodeId, (NodeId, usize)> = BTreeMap::new();
    let mut queue = VecDeque::from([giver]);
    while let Some(from) = queue.pop_front() {
        if ends(from) {
            let mut steps = Vec::new();
            let mut to = from;
            while to != giver {
                let (from, at) = taken[&to];
                steps.push((at, to));
                to = from;
            }
            return Some(steps);
        }
        for &at in led_by.get(&from).map_or(&[][..], Vec::as_slice) {
            for replica in &all[at].replicas {
                let to = replica.node;
                let may = to != giver && nodes.at(to).takes_leases();
                if may && !taken.contains_key(&to) {
                    taken.insert(to, (from, at));
                    queue.push_back(to);
                }
            }
        }
    }
    None
}

fn pass_on(nodes: &Nodes, placed: &mut Placed, to: NodeId) {
    let from = std::mem::replace(&mut placed.leader, nodes.writer(to)).node;
    placed.why.retain(|why| !matches!(why, Why::Leads { .. }));
    placed.why.push(Why::Leads { node: to, because: Lead::Share { from } });
}
