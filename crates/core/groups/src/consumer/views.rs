//! A group with the consumer protocol as operators see it.

use std::collections::BTreeSet;

use walrus_types::TopicPartition;
use walrus_wire::subscription::CONSUMER;

use super::{Consumers, member::Consumer};
use crate::{
    assignor::Assignor,
    described::{Described, DescribedMember, State},
    records::{ConsumerValue, Progress},
};

/// For ConsumerGroupDescribe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedConsumers {
    pub state: State,
    pub epoch: i32,
    pub target_epoch: i32,
    pub assignor: Assignor,
    pub members: Vec<DescribedConsumer>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedConsumer {
    pub member: String,
    pub epoch: i32,
    pub value: ConsumerValue,
    pub assigned: BTreeSet<TopicPartition>,
    pub target: BTreeSet<TopicPartition>,
}

impl Consumers {
    pub(crate) fn state(&self) -> State {
        let is_there = |consumer: &Consumer| {
            consumer.epoch == self.target_epoch && consumer.progress() == Progress::Stable
        };
        if self.members.is_empty() {
            State::Empty
        } else if self.epoch != self.target_epoch {
            State::Assigning
        } else if self.members.values().all(is_there) {
            State::Stable
        } else {
            State::Reconciling
        }
    }

    pub(crate) fn described(&self) -> DescribedConsumers {
        let members = self.members.iter().map(|(id, consumer)| DescribedConsumer {
            member: id.clone(),
            epoch: consumer.epoch,
            value: consumer.value.clone(),
            assigned: consumer.assigned.keys().copied().collect(),
            target: consumer.target.clone(),
        });
        let epoch = self.epoch;
        let target_epoch = self.target_epoch;
        DescribedConsumers {
            state: self.state(),
            epoch,
            target_epoch,
            assignor: self.assignor(),
            members: members.collect(),
        }
    }

    /// In the form of a classic group, for tools that know no other.
    pub(crate) fn described_as_classic(&self) -> Described {
        let members = self.members.iter().map(|(id, consumer)| DescribedMember {
            member: id.clone(),
            instance: consumer.value.instance.clone(),
            client_id: consumer.value.client_id.clone(),
            client_host: consumer.value.client_host.clone(),
            metadata: walrus_wire::subscription::metadata(self.subscription(consumer)),
            assignment: self.encoded(consumer.assigned.keys().copied()),
        });
        Described {
            state: self.state(),
            protocol_type: CONSUMER.to_owned(),
            protocol: self.assignor().name().to_owned(),
            generation: self.epoch,
            leader: None,
            members: members.collect(),
        }
    }
}
