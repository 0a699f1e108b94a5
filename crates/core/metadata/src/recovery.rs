//! The metadata with which a cluster continues when most of its voters are lost for good.
//!
//! The survivors may lack the newest commands and any segment. So every partition is cut to what
//! they and the bucket have, as by a restore, and every number that the lost nodes may have handed
//! out is skipped. `docs/recovery.md` has the steps for an operator.

mod chain;

use std::{collections::BTreeMap, sync::Arc};

use walrus_types::{BrokerEpoch, Epoch, SegmentId, TimestampMs, TopicPartition};

pub use self::chain::RecoveredRange;
use crate::{
    bucket::Staged,
    features::{self, FeatureLevel, Features},
    journal::{Author, Change, Entry, Subject, Value},
    link::PRODUCER_ID_MIN,
    map::Map,
    metadata::Metadata,
    node::{CHOSEN_VOTER, Fences, LEADERS_DRAINED, Leader, NodeState, ReplicaId},
    operation::{End, Outcome},
    segment::SealedAt,
};

/// A recovery or restore raises leader epochs by this much. Clients ignore epochs below one that
/// they know.
pub const EPOCH_JUMP: i32 = 1_000_000;
/// The same for producer ids. The ids from [`PRODUCER_ID_MIN`] on show that a cluster has had a link,
/// so the 255 restores and recoveries that a cluster can have must together stay far below them.
pub const PRODUCER_JUMP: i64 = PRODUCER_ID_MIN.0 / 512;
/// The same for the metadata's version, which names the snapshots in the bucket.
const VERSION_JUMP: u64 = 1_000_000_000;
/// The same for the broker epochs of lost nodes, against which disks may have fences.
const BROKER_EPOCH_JUMP: u64 = 1_000;

/// The disks that are left, with the extent of each of their segments.
pub type Survivors = BTreeMap<ReplicaId, BTreeMap<SegmentId, SealedAt>>;

/// The result of [`Metadata::recover`].
#[derive(Debug)]
pub struct Recovery {
    pub metadata: Metadata,
    pub partitions: BTreeMap<TopicPartition, RecoveredRange>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecoveryRefusal {
    #[error("{} with storage {} is not in the cluster", .0.node, .0.storage)]
    Stranger(ReplicaId),
    #[error("the cluster is read-only, and its source has all records: restore it again")]
    ReadOnly,
    #[error("the recovered metadata would be inconsistent: {0}")]
    Broken(&'static str),
}

impl Metadata {
    /// Removes all nodes but the `survivors`, of which `first` leads every partition.
    ///
    /// # Errors
    /// [`RecoveryRefusal`].
    pub fn recover(
        &self,
        first: ReplicaId,
        survivors: &Survivors,
        at: TimestampMs,
    ) -> Result<Recovery, RecoveryRefusal> {
        assert!(survivors.contains_key(&first), "the node that recovers is a survivor");
        if let Some(stranger) = survivors.keys().find(|survivor| !self.may_store(**survivor)) {
            return Err(RecoveryRefusal::Stranger(*stranger));
        }
        if self.is_read_only() {
            return Err(RecoveryRefusal::ReadOnly);
        }
        let mut new = self.clone();
        new.skip_numbers();
        new.keep_nodes(survivors);
        new.fail_operations(at);
        let broker_epoch = self.node(first.node).expect("it may store").broker_epoch;
        let cut = chain::Cut {
            survivors,
            leader: Leader { node: first.node, broker_epoch },
            replicas: Arc::new([first]),
            number: self.unused_restore_number()?,
            at,
        };
        let mut partitions = BTreeMap::new();
        for (id, _) in self.partitions() {
            let chain = new.partition_mut(id).expect("the clone has it");
            partitions.insert(id, cut.apply(id, chain));
        }
        new.count_all_open();
        new.record_skipped(self);
        let names: Vec<_> = survivors.keys().map(|survivor| survivor.node.to_string()).collect();
        let what = format!("recovery from a lost majority with {}", names.join(", "));
        new.journal.push(Entry {
            version: new.applied,
            author: Author { name: "walrusd recover".to_owned(), at },
            change: Change::Value(Value::presence(Subject::ClusterConfig, "cluster", what, true)),
        });
        new.verify().map_err(RecoveryRefusal::Broken)?;
        Ok(Recovery { metadata: new, partitions })
    }

    /// Also the feature levels: the lost nodes may have finished an upgrade.
    fn skip_numbers(&mut self) {
        self.applied += VERSION_JUMP;
        Arc::make_mut(&mut self.schemas).jump_ids();
        self.next_producer.0 = self.next_producer.0.saturating_add(PRODUCER_JUMP);
        self.epoch_floor = Epoch(self.epoch_after_all().0.saturating_add(EPOCH_JUMP));
        self.tombstones = Map::default();
        self.features = Features(FeatureLevel::NEWEST);
        Arc::make_mut(&mut self.cluster_configs)
            .insert(features::CONFIG.to_owned(), FeatureLevel::NEWEST.to_string());
    }

    fn keep_nodes(&mut self, survivors: &Survivors) {
        for (id, _) in &self.nodes.clone() {
            self.mark(*id, CHOSEN_VOTER, false);
            self.mark(*id, LEADERS_DRAINED, false);
            let node = Arc::make_mut(self.nodes.get_mut(id).expect("the clone has it"));
            if survivors.contains_key(&ReplicaId { node: *id, storage: node.storage }) {
                node.state = NodeState::Fenced;
                node.drains = false;
                node.fences = Fences::default();
            } else {
                node.state = NodeState::Removed;
                node.broker_epoch = BrokerEpoch(node.broker_epoch.0 + BROKER_EPOCH_JUMP);
            }
        }
    }

    fn fail_operations(&mut self, at: TimestampMs) {
        let why = "the cluster was recovered from a lost majority".to_owned();
        let end = End { outcome: Outcome::Failed { why }, at };
        for (id, _) in &self.operations.clone() {
            let operation = Arc::make_mut(self.operations.get_mut(id).expect("the clone has it"));
            operation.end.get_or_insert_with(|| end.clone());
        }
        self.staged = Staged::default();
    }

    /// Restores count from 1 up, and recoveries from the other end.
    fn unused_restore_number(&self) -> Result<u8, RecoveryRefusal> {
        let cuts = || self.partitions().flat_map(|(_, chain)| chain.inherited());
        let unused = (1..=u8::MAX).rev().find(|number| cuts().all(|cut| cut.restore != *number));
        unused.ok_or(RecoveryRefusal::Broken("it was restored and recovered 255 times"))
    }
}
