//! Makes a chosen node the leader of a partition.

use std::sync::Arc;

use walrus_admin_api::{ApiError, Code};
use walrus_broker::controller::{
    broker_cluster,
    messages::{Order, Orders},
};
use walrus_controller::placement::{Node, is_preferred};
use walrus_metadata::{Metadata, Operation, Outcome, Reason, Steer};
use walrus_types::{NodeId, PartitionIndex, TimestampMs, TopicPartition};

use crate::{
    Operator,
    operations::{
        Look,
        kind::{Inquiry, Planner, Runner, Step},
        node_change::Facts,
        plan::{Judged, Known, partition_name, partition_of, planned, refused},
        progress::{Next, Progress, failed, steered},
    },
};

/// What an operator asks for.
pub(super) struct Request {
    pub topic: String,
    pub partition: PartitionIndex,
    pub to: NodeId,
    /// Why the node cannot lead the partition. The inquiry sets it.
    pub obstacle: Option<String>,
}

impl Request {
    /// Why the balance would take the leadership away from the node at once.
    fn preference_against(
        &self,
        operator: &Operator,
        metadata: &Metadata,
        id: TopicPartition,
    ) -> Option<String> {
        let terms = operator.broker.terms_of(metadata.topic(id.topic)?);
        if !terms.is_balanced {
            return None;
        }
        let assigned = metadata.partition(id)?.wanted_nodes();
        let nodes = operator.broker.nodes();
        let is_preferred = |node: &Node| is_preferred(node, assigned, &terms.leader_racks);
        if is_preferred(nodes.get(self.to)?) {
            return None;
        }
        let preferred = nodes.iter().find(|node| is_preferred(node) && node.takes_leases())?.id;
        let remedy = if assigned.is_empty() {
            "change the topic config walrus.leader.racks".to_owned()
        } else {
            format!("release the pin with walrusctl segment unpin {}", partition_name(metadata, id))
        };
        Some(format!(
            "the partition prefers {preferred} as its leader, and the balance would move it back: \
             first {remedy}"
        ))
    }
}

impl Planner for Request {
    fn inquire<'a>(&'a mut self, operator: &'a Arc<Operator>, look: &'a Look) -> Inquiry<'a> {
        Box::pin(async move {
            let id = partition_of(&look.metadata, &self.topic, self.partition)?;
            self.obstacle = match operator.broker.place_led_by(id, self.to) {
                Ok(_) => self.preference_against(operator, &look.metadata, id),
                Err(why) => Some(why.to_string()),
            };
            Ok(Vec::new())
        })
    }

    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let partition = partition_of(known.facts.metadata, &self.topic, self.partition)?;
        let to = self.to;
        let name = partition_name(known.facts.metadata, partition);
        if let Some(why) = &self.obstacle {
            return Ok(refused(
                Code::Refused,
                why.clone(),
                format!("walrusctl segment chain {name}"),
            ));
        }
        let effect = format!(
            "{to} leads {name}; the balance moves other partitions first to make up for it"
        );
        let mut judged = planned(Steer::MoveLeader { partition, to }, 1, effect);
        judged.impact.leases_move = 1;
        judged.impact.segments_roll = 1;
        Ok(judged)
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running {
    pub partition: TopicPartition,
    pub to: NodeId,
}

impl Runner for Running {
    fn verb(&self) -> &'static str {
        "move_leader"
    }

    fn subject(&self, metadata: &Metadata) -> String {
        partition_name(metadata, self.partition)
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, now: TimestampMs) -> Progress {
        let Some(chain) = facts.metadata.partition(self.partition) else {
            return failed(operation.segments, "the partition was deleted".to_owned());
        };
        let leader = chain.open().leader.node;
        let left = u64::from(leader != self.to);
        steered(operation, now, left, format!("{leader} leads"), Next::OwnStep)
    }

    fn step<'a>(&'a self, operator: &'a Operator, look: &'a Look) -> Step<'a> {
        Box::pin(async move {
            let Self { partition, to } = *self;
            let Some(open) = look.metadata.partition(partition).map(|chain| chain.open()) else {
                return Ok(None);
            };
            let placement = match operator.broker.place_led_by(partition, to) {
                Ok(placement) => placement,
                Err(why) => return Ok(Some(Outcome::Failed { why: why.to_string() })),
            };
            let order =
                Order { partition, epoch: open.key.epoch, reason: Reason::Operator, placement };
            let given =
                broker_cluster::order(&operator.broker, open.leader.node, Orders(vec![order]))
                    .await;
            given.map_err(|why| ApiError::new(Code::Unavailable, why.to_string()))?;
            Ok(None)
        })
    }
}
