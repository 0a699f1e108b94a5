//! Assignments and pins: on which nodes a partition shall be. Rolls and changes of replicas move it
//! there, and each of them is checked on its own.

use std::{collections::BTreeSet, sync::Arc};

use walrus_types::{NodeId, TopicId};

use crate::{
    command::Assign,
    limits::REPLICAS_MAX,
    metadata::Metadata,
    node::NodeState,
    partition::{Assignment, Chain, Pin},
    reply::AssignRefusal,
};

impl Metadata {
    /// A pinned partition stays pinned, at its new nodes.
    pub(super) fn assign(&mut self, assign: &Assign) -> Result<(), AssignRefusal> {
        let partition = self.set_assignment(assign)?;
        if let Some(assignment) = &assign.assignment {
            if partition.pin.is_some() {
                partition.pin_to(&assignment.to);
            }
            self.set_factor(assign.partition.topic, assignment.to.len());
        }
        Ok(())
    }

    pub(super) fn pin_all(&mut self, pins: &[Assign]) -> Vec<Result<(), AssignRefusal>> {
        let mut outcomes = Vec::with_capacity(pins.len());
        let mut pinned = Vec::new();
        for assign in pins {
            let outcome = self.pin_one(assign);
            if outcome.is_ok() && assign.assignment.is_some() {
                pinned.push(assign);
            }
            outcomes.push(outcome);
        }
        let topics: BTreeSet<TopicId> = pinned.iter().map(|pin| pin.partition.topic).collect();
        for topic in topics {
            self.adopt_factor_of_pins(topic);
        }
        self.mark_emptied_nodes(&pinned);
        outcomes
    }

    /// Releases the pins that name a node which leaves the cluster, because their partitions could
    /// never be complete again.
    pub(super) fn release_pins_on(&mut self, node: NodeId) {
        for (id, chain) in self.clone().partitions() {
            if chain.pin().is_some_and(|pin| pin.nodes.contains(&node)) {
                let chain = self.partition_mut(id).expect("the clone has it");
                chain.pin = None;
                chain.assignment = None;
            }
        }
    }

    fn pin_one(&mut self, assign: &Assign) -> Result<(), AssignRefusal> {
        let partition = self.set_assignment(assign)?;
        match &assign.assignment {
            Some(assignment) => partition.pin_to(&assignment.to),
            None => partition.pin = None,
        }
        Ok(())
    }

    fn set_assignment(&mut self, assign: &Assign) -> Result<&mut Chain, AssignRefusal> {
        let partition = self.partition(assign.partition).ok_or(AssignRefusal::UnknownPartition)?;
        if partition.assignment.as_deref() != assign.expected.as_ref() {
            return Err(AssignRefusal::OtherAssignment);
        }
        if let Some(assignment) = &assign.assignment {
            self.judge_assignment(assignment)?;
        }
        let partition = self.partition_mut(assign.partition).expect("it was looked up above");
        partition.assignment = assign.assignment.clone().map(Arc::new);
        Ok(partition)
    }

    fn set_factor(&mut self, topic: TopicId, factor: usize) {
        let topic = self.topics.get_mut(&topic).expect("it has the partition");
        let factor = u8::try_from(factor).expect("no more than replicas may be");
        if topic.replicas_target != factor {
            Arc::make_mut(topic).replicas_target = factor;
        }
    }

    /// When all partitions of a topic have the same replication factor, that is the topic's.
    fn adopt_factor_of_pins(&mut self, id: TopicId) {
        let topic = self.topic(id).expect("it has a partition that was pinned");
        let chains = topic.partitions().iter();
        let mut factors: BTreeSet<u8> = chains.map(|(_, chain)| topic.factor_of(chain)).collect();
        if let Some(factor) = factors.pop_first()
            && factors.is_empty()
        {
            self.set_factor(id, factor.into());
        }
    }

    /// Records which nodes the new pins leave without any partition. All pins get the mark, so that it
    /// outlasts the deletion of the topic that was moved last.
    fn mark_emptied_nodes(&mut self, pinned: &[&Assign]) {
        let assignments = pinned.iter().filter_map(|pin| pin.assignment.as_ref());
        let mut emptied: BTreeSet<NodeId> = assignments.flat_map(Assignment::leaving).collect();
        for (_, chain) in self.partitions() {
            match chain.wanted_nodes() {
                [] => emptied.retain(|node| chain.open.replicas.iter().all(|m| m.node != *node)),
                wanted => emptied.retain(|node| !wanted.contains(node)),
            }
            if emptied.is_empty() {
                return;
            }
        }
        for (id, chain) in self.clone().partitions() {
            let Some(pin) = chain.pin() else { continue };
            let mut all = emptied.clone();
            all.extend(&pin.emptied);
            let marked = Pin { nodes: pin.nodes.clone(), emptied: all.into_iter().collect() };
            self.partition_mut(id).expect("the clone has it").pin = Some(Arc::new(marked));
        }
    }

    fn judge_assignment(&self, assignment: &Assignment) -> Result<(), AssignRefusal> {
        let Assignment { to, from } = assignment;
        let is_twice = |(at, node)| to[..at].contains(node);
        let is_list = (1..=REPLICAS_MAX).contains(&to.len()) && from.len() <= REPLICAS_MAX;
        if !is_list || to.iter().enumerate().any(is_twice) {
            return Err(AssignRefusal::Nodes { limit: REPLICAS_MAX as u64 });
        }
        for node in to {
            let known = self.nodes.get(node).filter(|known| known.state != NodeState::Removed);
            known.ok_or(AssignRefusal::UnknownNode { node: *node })?;
        }
        Ok(())
    }
}

impl Chain {
    /// Nodes that an earlier pin has emptied stay empty, unless the partition returns to them.
    fn pin_to(&mut self, nodes: &[NodeId]) {
        let mut emptied = self.pin().map_or_else(Vec::new, |pin| pin.emptied.clone());
        emptied.retain(|node| !nodes.contains(node));
        self.pin = Some(Arc::new(Pin { nodes: nodes.to_vec(), emptied }));
    }
}
