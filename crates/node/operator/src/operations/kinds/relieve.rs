//! Relieves a node: its oldest sealed segments move to other nodes.

use std::sync::Arc;

use walrus_admin_api::{ApiError, Code};
use walrus_broker::controller::repair;
use walrus_host::spawn_blocking;
use walrus_metadata::{Metadata, Operation, Outcome, Steer};
use walrus_types::{NodeId, TimestampMs, size::Size};

use crate::{
    Operator,
    operations::{
        Look,
        kind::{Inquiry, Planner, Runner, Step},
        node_change::Facts,
        plan::{Judged, Known, node_of, planned, refused},
        progress::{Next, Progress, until_none_left},
        refusal::broken_off,
    },
};

/// What an operator asks for.
pub(super) struct Request {
    pub node: NodeId,
    pub bytes: u64,
    /// What other nodes can take. The inquiry sets it.
    pub movable_bytes: u64,
}

impl Planner for Request {
    fn inquire<'a>(&'a mut self, operator: &'a Arc<Operator>, look: &'a Look) -> Inquiry<'a> {
        Box::pin(async move {
            self.movable_bytes = movable_bytes(operator, look, self.node, self.bytes).await?;
            Ok(Vec::new())
        })
    }

    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let Self { node, bytes, movable_bytes } = *self;
        node_of(known.facts, node)?;
        let has = known.facts.census.sealed_bytes.get(&node).copied().unwrap_or(0);
        if movable_bytes < bytes {
            let what = format!(
                "{node} has {} of sealed segments, and other nodes can take {} of them",
                Size(has),
                Size(movable_bytes)
            );
            let next = "choose a smaller amount, or add a node to its rack; a disk takes \
                 segments while under 80 % full";
            return Ok(refused(Code::Refused, what, next));
        }
        let effect = format!(
            "the oldest {} of the {} on {node} move to other nodes",
            Size(bytes),
            Size(has)
        );
        let mut judged =
            planned(Steer::Relieve { node, bytes_left: has.saturating_sub(bytes) }, bytes, effect);
        judged.effects.push(format!(
            "segments of topics with one or two replicas return after {} days if their partition \
             is still on {node}, and its disk is less than 80 % full",
            repair::RELIEVED_DAYS
        ));
        judged.impact.bytes_copy = bytes;
        // The size of a node changes all the time.
        judged.work_varies = true;
        Ok(judged)
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running {
    pub node: NodeId,
    pub bytes_left: u64,
}

impl Runner for Running {
    fn verb(&self) -> &'static str {
        "relieve"
    }

    fn subject(&self, _metadata: &Metadata) -> String {
        self.node.to_string()
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, _now: TimestampMs) -> Progress {
        let has = facts.census.sealed_bytes.get(&self.node).copied().unwrap_or(0);
        let what = format!("{} has {} of sealed segments", self.node, Size(has));
        let left = has.saturating_sub(self.bytes_left);
        until_none_left(operation.segments, left, what, Next::OwnStep)
    }

    fn step<'a>(&'a self, operator: &'a Operator, look: &'a Look) -> Step<'a> {
        Box::pin(async move {
            // The repair moves the segments. This step only checks that it still can.
            let node = self.node;
            if movable_bytes(operator, look, node, 1).await? > 0 {
                return Ok(None);
            }
            let why = format!("no node can take more segments of {node}: walrusctl cluster health");
            Ok(Some(Outcome::Failed { why }))
        })
    }
}

/// See [`repair::movable_bytes`].
async fn movable_bytes(
    operator: &Operator,
    look: &Look,
    node: NodeId,
    enough: u64,
) -> Result<u64, ApiError> {
    let metadata = Arc::clone(&look.metadata);
    let nodes = operator.broker.nodes();
    let counted = spawn_blocking(move || repair::movable_bytes(&metadata, &nodes, node, enough));
    counted.await.map_err(|why| broken_off(&why))
}
