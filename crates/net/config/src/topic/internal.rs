//! The settings of section `topics` for `__consumer_offsets` and `__transaction_state`.

use walrus_types::internal_topics::{GROUPS_TOPIC, TRANSACTIONS_TOPIC};

use crate::{
    KafkaKind,
    setting::{Setting, whole},
};

/// The value of a setting that follows the one for all topics.
const AS_OTHER_TOPICS: i16 = 0;

/// What one internal topic has in place of the defaults of all topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct InternalTopic {
    replication_factor: i16,
    min_insync_replicas: i16,
}

impl InternalTopic {
    const UNSET: Self =
        Self { replication_factor: AS_OTHER_TOPICS, min_insync_replicas: AS_OTHER_TOPICS };

    pub fn replication_factor(self) -> Option<i16> {
        unless_unset(self.replication_factor)
    }

    pub fn min_insync_replicas(self) -> Option<i16> {
        unless_unset(self.min_insync_replicas)
    }
}

fn unless_unset(value: i16) -> Option<i16> {
    if value == AS_OTHER_TOPICS { None } else { Some(value) }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct InternalTopics {
    offsets: InternalTopic,
    transactions: InternalTopic,
}

impl InternalTopics {
    pub(crate) const UNSET: Self =
        Self { offsets: InternalTopic::UNSET, transactions: InternalTopic::UNSET };

    /// The own values of the topic `name`. The topics of users have none.
    pub fn of(self, name: &str) -> InternalTopic {
        match name {
            GROUPS_TOPIC => self.offsets,
            TRANSACTIONS_TOPIC => self.transactions,
            _ => InternalTopic::UNSET,
        }
    }

    pub(crate) fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self { offsets, transactions } = self;
        vec![
            Setting::new(
                "topics.offsets-replication-factor",
                "Replicas of __consumer_offsets, which has the state of groups and queues, when \
                 it is created; 0: topics.replication-factor",
                "Set it to 3 if topics.replication-factor is lower, so that groups keep their \
                 offsets when a node is lost.",
                whole(&mut offsets.replication_factor, 0..=9),
            )
            .kafka("offsets.topic.replication.factor", KafkaKind::Short),
            Setting::new(
                "topics.offsets-min-insync-replicas",
                "min.insync.replicas of __consumer_offsets, at most its replication factor; 0: \
                 topics.min-insync-replicas",
                "Use 2 with three replicas, so that commits fail while only one replica is alive.",
                whole(&mut offsets.min_insync_replicas, 0..=9),
            ),
            Setting::new(
                "topics.transactions-replication-factor",
                "Replicas of __transaction_state, when it is created; 0: topics.replication-factor",
                "Set it to 3 if topics.replication-factor is lower, so that transactions can end \
                 when a node is lost.",
                whole(&mut transactions.replication_factor, 0..=9),
            )
            .kafka("transaction.state.log.replication.factor", KafkaKind::Short),
            Setting::new(
                "topics.transactions-min-insync-replicas",
                "min.insync.replicas of __transaction_state, at most its replication factor; 0: \
                 topics.min-insync-replicas",
                "Use 2 with three replicas, so that transactions fail while only one replica is \
                 alive.",
                whole(&mut transactions.min_insync_replicas, 0..=9),
            )
            .kafka("transaction.state.log.min.isr", KafkaKind::Int),
        ]
    }
}

/// The setting whose value applies in place of `value` of the setting `key`, if there is one.
pub(crate) fn followed(key: &str, value: &str) -> Option<&'static str> {
    if value.parse() != Ok(AS_OTHER_TOPICS) {
        return None;
    }
    match key {
        "topics.offsets-replication-factor" | "topics.transactions-replication-factor" => {
            Some("topics.replication-factor")
        }
        "topics.offsets-min-insync-replicas" | "topics.transactions-min-insync-replicas" => {
            Some("topics.min-insync-replicas")
        }
        _ => None,
    }
}
