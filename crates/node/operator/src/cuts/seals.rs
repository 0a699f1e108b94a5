//! The cuts that unsafe seals would make.

use std::sync::Arc;

use futures::{FutureExt as _, StreamExt as _, stream};
use tokio::time::{Instant, timeout_at};
use walrus_broker::ask::ANSWER_MAX;
use walrus_metadata::{Metadata, Steer, Work};
use walrus_types::{Offset, TopicPartition};

use super::{DESCRIBED_MAX, Sketch, open_at};
use crate::Operator;

/// Partitions whose open transactions are looked up at the same time.
const AT_ONCE: usize = 16;

/// The cuts that `work` would make. There are none unless it is an unsafe seal.
pub(crate) async fn sketches(
    operator: &Arc<Operator>,
    metadata: &Metadata,
    work: &Work,
) -> Vec<Sketch> {
    let ends: Vec<(TopicPartition, Offset)> = match work {
        Work::UnsafeSeal { partition, end, .. } => vec![(*partition, *end)],
        Work::Steer(Steer::UnsafeSealWithout { seals, .. }) => {
            seals.iter().take(DESCRIBED_MAX).map(|(target, end)| (target.partition, *end)).collect()
        }
        _ => return Vec::new(),
    };
    let deadline = Instant::now() + ANSWER_MAX;
    let each: Vec<_> = ends
        .into_iter()
        .map(|(id, end)| sketch(operator, metadata, id, end, deadline).boxed())
        .collect();
    let sketches: Vec<_> = stream::iter(each).buffered(AT_ONCE).collect().await;
    sketches.into_iter().flatten().collect()
}

async fn sketch(
    operator: &Arc<Operator>,
    metadata: &Metadata,
    id: TopicPartition,
    end: Offset,
    deadline: Instant,
) -> Option<Sketch> {
    let topic = metadata.topic(id.topic)?;
    let segment = topic.partition(id.partition)?.open();
    // Any node finds the state at the base of the segment. Otherwise a replica has the records.
    let mut nodes = vec![operator.broker.identity.node];
    if end > segment.key.base {
        nodes = segment.replicas.iter().map(|replica| replica.node).collect();
        nodes.retain(|node| metadata.node(*node).is_some_and(|node| node.state.serves()));
    }
    let mut open = Err("no replica is running".to_owned());
    for node in nodes {
        let asked = timeout_at(
            deadline,
            open_at(operator, node, segment.key.of(id), end, false, ANSWER_MAX),
        );
        open = asked.await.unwrap_or_else(|_elapsed| Err("that takes too long".to_owned()));
        if open.is_ok() {
            break;
        }
    }
    Some(Sketch { id, topic: topic.name.to_string(), from: end, to: None, open })
}
