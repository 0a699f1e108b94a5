//! The rules: each command is checked against the current state, and nothing else.

mod assign;
mod bucket;
mod compaction;
mod configs;
mod gaps;
mod journal;
mod links;
mod mirrors;
mod nodes;
mod operations;
mod partitions;
mod placement;
mod replicas;
mod topics;

use std::sync::Arc;

use walrus_security::{Change, Refusal};
use walrus_types::limits::{CHANGES_PER_COMMAND_MAX, PRODUCER_ID_BLOCK, TOPIC_PARTITIONS_MAX};

use crate::{
    command::Command,
    metadata::Metadata,
    reply::{ProducerIdBlock, ProducerIdsSpent, Reply},
    schemas::{SchemaChange, SchemaRefusal},
};

/// In debug builds, all invariants are checked after each command while there are at most this many
/// partitions with at most this many segments each. In larger states only the ends of changed
/// chains are checked.
const CHECKED_WHOLE_MAX: usize = 64;

impl Metadata {
    /// Applies a committed command.
    ///
    /// The result depends only on the log: every node has the same state, also after a restart.
    ///
    /// # Panics
    /// If `index` is not greater than the last one: the log would be applied twice.
    pub fn apply(&mut self, index: u64, command: &Command) -> Reply {
        self.skip(index);
        let reply = if let Command::Signed(author, inner) = command
            && let Ok(inner) = Command::decode(inner)
        {
            let old = self.clone();
            let reply = self.judge(&inner);
            let notes = if let Command::Note(notes) = &inner { &notes[..] } else { &[] };
            self.write_journal(&old, author, notes);
            reply
        } else {
            self.judge(command)
        };
        if cfg!(debug_assertions) && self.is_small() {
            let checked = self.verify();
            assert_eq!(checked, Ok(()), "after {command} at {index}");
        }
        reply
    }

    fn is_small(&self) -> bool {
        self.partitions <= CHECKED_WHOLE_MAX
            && self.partitions().all(|(_, partition)| partition.segments() <= CHECKED_WHOLE_MAX)
    }

    /// Records a log entry without a command.
    ///
    /// # Panics
    /// If `index` is not greater than the last one.
    pub fn skip(&mut self, index: u64) {
        let applied = self.applied;
        assert!(
            index > applied,
            "log entry {index} follows {applied}: applied twice, or out of order"
        );
        self.applied = index;
    }

    fn judge(&mut self, command: &Command) -> Reply {
        if let Some(limit) = length_limit(command) {
            return Reply::TooMany { limit: limit as u64 };
        }
        match command {
            Command::Signed(..) | Command::Note(_) => Reply::Noted,
            Command::Register(node) => Reply::Registered(self.register(node)),
            Command::CreateTopics(topics) => {
                Reply::TopicsCreated(topics.iter().map(|topic| self.create_topic(topic)).collect())
            }
            Command::DeleteTopics(topics) => {
                let old = self.clone();
                let deleted = topics.iter().map(|id| self.delete_topic(*id)).collect();
                self.notice_end_of_copying(&old);
                Reply::TopicsDeleted(deleted)
            }
            Command::AddPartitions(add) => Reply::PartitionsAdded(self.add_partitions(add)),
            Command::SetConfigs(sets) => {
                Reply::ConfigsSet(sets.iter().map(|set| self.set_configs(set)).collect())
            }
            Command::SetGroupConfigs(group, changes) => {
                Reply::ConfigsSet(vec![self.set_group_configs(group, changes)])
            }
            Command::Roll(rolls) => {
                Reply::Rolled(rolls.iter().map(|roll| self.roll(roll)).collect())
            }
            Command::Prune(prunes) => {
                Reply::Pruned(prunes.iter().map(|prune| self.prune(prune)).collect())
            }
            Command::ProducerIds => Reply::ProducerIds(self.hand_out_producer_ids()),
            Command::Fence(fence) => Reply::Fenced(self.fence(*fence)),
            Command::SetNodeState(set) => Reply::NodeStateSet(self.set_node_state(*set)),
            Command::SetReplicas(sets) => Reply::ReplicasSet(self.set_replicas(sets)),
            Command::Assign(assigns) => {
                Reply::Assigned(assigns.iter().map(|assign| self.assign(assign)).collect())
            }
            Command::Pin(pins) => Reply::Assigned(self.pin_all(pins)),
            Command::BeginOperation(begin) => Reply::Operation(self.begin_operation(begin)),
            Command::EndOperation(end) => Reply::Operation(self.end_operation(end)),
            Command::ChangeSecurity(changes) => {
                Reply::SecurityChanged(self.change_security(changes))
            }
            Command::Compact(compact) => Reply::Compacted(self.compact(compact)),
            Command::Bucket(change) => Reply::BucketChanged(self.change_bucket(change)),
            Command::Schemas(seen, changes) => {
                Reply::SchemasChanged(self.change_schemas(*seen, changes))
            }
            Command::Link(name, change) => Reply::LinkChanged(self.change_link(name, change)),
            Command::SetQuotas(sets) => {
                let quotas = Arc::make_mut(&mut self.quotas);
                Reply::QuotasSet(sets.iter().map(|set| quotas.apply(set)).collect())
            }
        }
    }

    fn change_security(&mut self, changes: &[Change]) -> Vec<Result<bool, Refusal>> {
        let knows_user_groups = self.features().allows(crate::Feature::UserGroups);
        let security = Arc::make_mut(&mut self.security);
        let apply = |change: &Change| {
            // An older node writes such a rule to the log and then refuses it. Every node that
            // applies that entry must decide the same, whatever its version.
            let is_rule = matches!(change, Change::AddRule(_));
            if is_rule && change.gives_to_user_group() && !knows_user_groups {
                return Err(Refusal::Principal);
            }
            security.apply(change)
        };
        changes.iter().map(apply).collect()
    }

    fn change_schemas(
        &mut self,
        seen: Option<u64>,
        changes: &[SchemaChange],
    ) -> Result<(), SchemaRefusal> {
        let mut claimed = self.clone();
        if changes.iter().any(|change| matches!(change, SchemaChange::Register { .. })) {
            claimed.claim_schema_ids();
        }
        self.schemas = Arc::new(claimed.schemas.changed(seen, changes)?);
        Ok(())
    }

    fn hand_out_producer_ids(&mut self) -> Result<ProducerIdBlock, ProducerIdsSpent> {
        let first = self.next_producer;
        let next = first.0.checked_add(PRODUCER_ID_BLOCK).ok_or(ProducerIdsSpent)?;
        self.next_producer.0 = next;
        Ok(ProducerIdBlock { first, count: PRODUCER_ID_BLOCK })
    }
}

/// The limit that the command's list exceeds, if it does.
fn length_limit(command: &Command) -> Option<usize> {
    let all = CHANGES_PER_COMMAND_MAX;
    let of_topic = usize::try_from(TOPIC_PARTITIONS_MAX).expect("a positive constant");
    let (length, limit) = match command {
        Command::Register(_)
        | Command::ProducerIds
        | Command::Fence(_)
        | Command::SetNodeState(_)
        | Command::BeginOperation(_)
        | Command::Compact(_)
        | Command::Bucket(_)
        | Command::Link(..)
        | Command::Signed(..)
        | Command::Note(_)
        | Command::SetGroupConfigs(..)
        | Command::EndOperation(_) => (0, all),
        Command::CreateTopics(topics) => (topics.len(), all),
        Command::DeleteTopics(topics) => (topics.len(), all),
        Command::AddPartitions(add) => (add.partitions.len(), of_topic),
        Command::SetConfigs(sets) => (sets.len(), all),
        Command::Roll(rolls) => (rolls.len(), all),
        Command::Prune(prunes) => (prunes.len(), all),
        Command::SetReplicas(sets) => (sets.len(), all),
        Command::Assign(assigns) | Command::Pin(assigns) => (assigns.len(), all),
        Command::ChangeSecurity(changes) => (changes.len(), all),
        Command::SetQuotas(sets) => (sets.len(), all),
        Command::Schemas(_, changes) => (changes.len(), all),
    };
    (length > limit).then_some(limit)
}
