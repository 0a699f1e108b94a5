//! Checks the invariants of links, which `link.rs` states beside its types.
//!
//! Every node applies the same commands, so an assertion that fails here stops the whole cluster.
//! That is why only those rules are checked which `apply/links.rs` and `apply/mirrors.rs` keep for
//! any command, whoever has proposed it. [`Metadata::verify`] checks all of them for a snapshot, so
//! the assertions can rely on them.

use std::sync::Arc;

use walrus_types::{TopicPartition, planted};

use crate::{
    link::{LinkedPartition, LinkedTopic, PRODUCER_ID_MIN, Stage},
    map::Change,
    metadata::Metadata,
    partition::Chain,
    topic::Topic,
};

/// The error is the invariant that is broken.
type InvariantCheck = Result<(), &'static str>;

impl Metadata {
    /// Asserts the invariants of the links, and of the topics and partitions that have changed since
    /// `before`. The cost depends only on the changes.
    ///
    /// # Panics
    /// When an invariant is broken.
    pub(crate) fn check_links(&self, before: &Self) {
        assert_eq!(self.verify_link_changes(before), Ok(()), "at log entry {}", self.applied);
    }

    /// Asserts the invariants of one partition that is or was a mirror.
    ///
    /// # Panics
    /// When an invariant is broken.
    pub(crate) fn check_linked_partition(&self, id: TopicPartition) {
        let topic = self.topic(id.topic).expect("the caller has found the topic");
        let chain = topic.partition(id.partition).expect("the caller has found the partition");
        let verdict = verify_partition(topic.linked(), chain);
        assert_eq!(verdict, Ok(()), "in partition {} of {}", id.partition, topic.name);
    }

    /// Checks all invariants of all links, topics and partitions.
    pub(crate) fn verify_links(&self) -> InvariantCheck {
        self.verify_link_list()?;
        self.topics.iter().try_for_each(|(_, topic)| self.verify_topic(topic))
    }

    fn verify_link_changes(&self, before: &Self) -> InvariantCheck {
        self.verify_link_list()?;
        let mut changes = Vec::new();
        self.topics.diff(&before.topics, Arc::ptr_eq, &mut |_, change| changes.push(change));
        for change in changes {
            match change {
                Change::Changed { old, new } if old.linked == new.linked => {
                    verify_changed_partitions(old, new)?;
                }
                // The state of a topic in its link concerns each of its partitions.
                Change::Added(topic) | Change::Changed { new: topic, .. } => {
                    self.verify_topic(topic)?;
                }
                Change::Removed(_) => {}
            }
        }
        Ok(())
    }

    /// Checks what holds for all links together. There are only a few.
    fn verify_link_list(&self) -> InvariantCheck {
        if self.links.with_registry().count() > 1 {
            return Err("two links have a registry");
        }
        if self.links.shared_ids >= PRODUCER_ID_MIN.0 {
            return Err("the producer ids of a linked cluster count as shared");
        }
        // The planted bug is there to show that the simulation finds it by its effect.
        let has_moved_ids = self.was_linked() || planted::is("producer-ids-not-moved");
        if !self.links.by_name.is_empty() && !has_moved_ids {
            return Err("a cluster with a link gives out the producer ids of its source");
        }
        Ok(())
    }

    fn verify_topic(&self, topic: &Topic) -> InvariantCheck {
        if topic.linked().is_some_and(|linked| self.link(&linked.link).is_none()) {
            return Err("a mirror has no link");
        }
        topic.partitions.iter().try_for_each(|(_, chain)| verify_partition(topic.linked(), chain))
    }
}

fn verify_changed_partitions(old: &Topic, new: &Topic) -> InvariantCheck {
    let mut chains = Vec::new();
    new.partitions.diff(&old.partitions, Arc::ptr_eq, &mut |_, change| match change {
        Change::Added(chain) | Change::Changed { new: chain, .. } => chains.push(chain),
        Change::Removed(_) => {}
    });
    chains.into_iter().try_for_each(|chain| verify_partition(new.linked(), chain))
}

/// `topic` is the state of the partition's topic in its link, if it has one.
fn verify_partition(topic: Option<&LinkedTopic>, chain: &Chain) -> InvariantCheck {
    let Some(partition) = chain.linked() else { return Ok(()) };
    verify_writer(topic, chain, partition)?;
    verify_cuts(chain, partition)
}

/// Checks that the writer of the open segment, and a switch of it, fit the topic.
fn verify_writer(
    topic: Option<&LinkedTopic>,
    chain: &Chain,
    partition: &LinkedPartition,
) -> InvariantCheck {
    if partition.is_mirror {
        let topic = topic.ok_or("a mirror has no link")?;
        // A demoted topic keeps the flag, and its partitions do become mirrors.
        if topic.is_reversed && topic.stage != Stage::Mirror {
            return Err("a reversed topic has a mirror");
        }
    }
    let awaits_switch = topic.is_some_and(|topic| chain.awaits_switch(topic.stage));
    if partition.switch_at.is_some() && !awaits_switch {
        return Err("a partition would switch to the wrong writer");
    }
    Ok(())
}

/// Checks that what the partition records about its past is before its open segment.
fn verify_cuts(chain: &Chain, partition: &LinkedPartition) -> InvariantCheck {
    let open = chain.open.key;
    if let Some(cut) = &partition.cut {
        if partition.is_mirror {
            return Err("a mirror has the cut of a promotion");
        }
        if cut.offset > open.base || cut.epochs.end > open.epoch {
            return Err("the cut of a promotion is after the open segment");
        }
    }
    // The offset of a rewind can be after the open segment, until the link has copied up to it.
    let rewind_epoch = partition.rewound.as_ref().map(|cut| cut.epochs.end);
    if rewind_epoch > Some(open.epoch) || partition.reopened > Some(open.epoch) {
        return Err("a mirror was reopened after its open segment");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use uuid::Uuid;
    use walrus_types::{
        BrokerEpoch, ClusterId, Epoch, NodeId, Offset, PartitionIndex, ProducerId, StorageId,
        TimestampMs, TopicId,
    };

    use super::*;
    use crate::{
        Address, Addresses, Command, ConfigResource, Coverage, Leader, LinkChange, NewMirror,
        NewTopic, PartitionStep, Placement, Reason, Register, ReplicaId, Reply, Roll, SealedAt,
        SetConfigs, SnapshotError, features,
        link::{Cut, EPOCH_LEAD, Link, REGISTRY},
    };

    const NODE: ReplicaId = ReplicaId { node: NodeId(1), storage: StorageId(Uuid::from_u128(1)) };
    const TOPIC: TopicId = TopicId(Uuid::from_u128(2));
    const PARTITION: TopicPartition = TopicPartition { topic: TOPIC, partition: PartitionIndex(0) };
    const NOW: TimestampMs = TimestampMs(1_000);
    /// The base and the epoch of the mirror's open segment.
    const BASE: Offset = Offset(10);
    const EPOCH: Epoch = Epoch(EPOCH_LEAD);

    fn apply(state: &mut Metadata, command: &Command) -> Reply {
        state.apply(state.applied() + 1, command)
    }

    fn change_link(state: &mut Metadata, change: LinkChange) {
        let reply = apply(state, &Command::Link("source".to_owned(), change.into()));
        assert_eq!(reply, Reply::LinkChanged(Ok(())));
    }

    fn placement() -> Placement {
        let leader = Leader { node: NODE.node, broker_epoch: BrokerEpoch(1) };
        Placement { leader, replicas: vec![NODE], write_quorum: 1 }
    }

    /// One node, and the link `source` with a registry and one mirror.
    fn sound() -> Metadata {
        let mut state = Metadata::default();
        let address = || Address { host: "host".to_owned(), port: 1 };
        let register = Register {
            node: NODE.node,
            storage: NODE.storage,
            broker_epoch: BrokerEpoch(1),
            cluster: ClusterId(Uuid::from_u128(3)),
            rack: None,
            addresses: Addresses { client: address(), peer: address(), admin: address() },
            at: NOW,
        };
        apply(&mut state, &Command::Register(register));
        let changes = vec![(features::CONFIG.to_owned(), Some("3".to_owned()))];
        let upgrade = SetConfigs { resource: ConfigResource::Cluster, changes };
        apply(&mut state, &Command::SetConfigs(vec![upgrade]));

        let settings = BTreeMap::from([(REGISTRY.to_owned(), "http://registry".to_owned())]);
        change_link(&mut state, LinkChange::Set { settings, random: 0 });
        let topic = NewTopic {
            id: TOPIC,
            name: "orders".to_owned(),
            replicas_target: 1,
            partitions: vec![placement()],
            configs: Vec::new(),
            at: NOW,
        };
        let starts = vec![(BASE, Epoch(0))];
        let mirror = NewMirror { topic, has: 0, starts, source_drops_markers: false };
        change_link(&mut state, LinkChange::Mirror(mirror));
        state
    }

    fn links(state: &mut Metadata) -> &mut BTreeMap<String, Arc<Link>> {
        &mut Arc::make_mut(&mut state.links).by_name
    }

    fn topic(state: &mut Metadata) -> &mut Option<Arc<LinkedTopic>> {
        &mut Arc::make_mut(state.topics.get_mut(&TOPIC).unwrap()).linked
    }

    fn linked_topic(state: &mut Metadata) -> &mut LinkedTopic {
        Arc::make_mut(topic(state).as_mut().unwrap())
    }

    fn partition(state: &mut Metadata) -> &mut LinkedPartition {
        state.partition_mut(PARTITION).unwrap().linked_mut()
    }

    /// Lets clients write the partition, after a cut at `offset` that ends the epochs below `epoch`.
    fn promote(state: &mut Metadata, offset: Offset, epoch: Epoch) {
        partition(state).is_mirror = false;
        partition(state).cut = Some(Cut { offset, epochs: Epoch(0)..epoch });
    }

    /// How a state is broken, and the error for that.
    type Damage = (fn(&mut Metadata), &'static str);

    const DAMAGES: [Damage; 13] = [
        (
            |state| {
                let copy = Arc::clone(&links(state)["source"]);
                links(state).insert("second".to_owned(), copy);
            },
            "two links have a registry",
        ),
        (
            |state| Arc::make_mut(&mut state.links).shared_ids = PRODUCER_ID_MIN.0,
            "the producer ids of a linked cluster count as shared",
        ),
        (
            |state| state.next_producer = ProducerId(0),
            "a cluster with a link gives out the producer ids of its source",
        ),
        (|state| linked_topic(state).link = "unknown".to_owned(), "a mirror has no link"),
        (|state| *topic(state) = None, "a mirror has no link"),
        (
            |state| {
                linked_topic(state).stage = Stage::Promoted;
                linked_topic(state).is_reversed = true;
            },
            "a reversed topic has a mirror",
        ),
        (
            |state| partition(state).switch_at = Some(BASE),
            "a partition would switch to the wrong writer",
        ),
        (
            |state| {
                *topic(state) = None;
                partition(state).is_mirror = false;
                partition(state).switch_at = Some(BASE);
            },
            "a partition would switch to the wrong writer",
        ),
        (
            |state| partition(state).cut = Some(Cut { offset: BASE, epochs: Epoch(0)..EPOCH }),
            "a mirror has the cut of a promotion",
        ),
        (
            |state| promote(state, BASE.plus(1), EPOCH),
            "the cut of a promotion is after the open segment",
        ),
        (
            |state| promote(state, BASE, EPOCH.next()),
            "the cut of a promotion is after the open segment",
        ),
        (
            |state| partition(state).reopened = Some(EPOCH.next()),
            "a mirror was reopened after its open segment",
        ),
        (
            |state| {
                partition(state).rewound = Some(Cut { offset: BASE, epochs: EPOCH..EPOCH.next() });
            },
            "a mirror was reopened after its open segment",
        ),
    ];

    fn damaged(before: &Metadata, damage: fn(&mut Metadata)) -> Metadata {
        let mut state = before.clone();
        damage(&mut state);
        state
    }

    #[test]
    fn the_check_of_a_command_finds_each_invariant_that_it_has_broken() {
        let before = sound();
        let at_the_limits = damaged(&before, |state| promote(state, BASE, EPOCH));
        assert_eq!(at_the_limits.verify_link_changes(&before), Ok(()));
        for (damage, expected) in DAMAGES {
            assert_eq!(damaged(&before, damage).verify_link_changes(&before), Err(expected));
        }
    }

    #[test]
    fn a_snapshot_that_breaks_an_invariant_is_an_error() {
        let before = sound();
        assert_eq!(Metadata::decode(&before.encode()).as_ref(), Ok(&before));
        for (damage, expected) in DAMAGES {
            let decoded = Metadata::decode(&damaged(&before, damage).encode());
            assert_eq!(decoded, Err(SnapshotError::Broken(expected)));
        }
    }

    #[test]
    #[should_panic(expected = "at log entry 5")]
    fn a_change_of_a_link_that_meets_a_broken_invariant_panics() {
        let mut state = sound();
        partition(&mut state).switch_at = Some(BASE);
        change_link(&mut state, LinkChange::Partition(PARTITION, EPOCH, PartitionStep::Stale));
    }

    #[test]
    #[should_panic(expected = "in partition 0 of orders")]
    fn a_roll_that_meets_a_broken_invariant_panics() {
        let mut state = sound();
        partition(&mut state).reopened = Some(Epoch(i32::MAX));
        let roll = Roll {
            partition: PARTITION,
            expected: EPOCH,
            sealed: SealedAt { end: BASE, bytes: 0, max_timestamp: TimestampMs::NONE },
            coverage: Coverage::Quorum,
            next: placement(),
            reason: Reason::Entries,
            at: NOW,
        };
        apply(&mut state, &Command::Roll(vec![roll]));
    }
}
