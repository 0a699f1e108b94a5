//! What the plan of a cut asks a node, and how that node responds.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::{task::spawn_blocking, time::timeout};
use walrus_broker::rpc::NodeRequest;
use walrus_groups::GroupPosition;
use walrus_types::{NodeId, Offset, SegmentId};

use crate::{
    Operator,
    ask::{self, Question, json},
    unavailable::Unavailable,
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CutQuestion {
    /// What its disks have of these segments. The response is a list of `Remains`.
    Remains(Vec<SegmentId>),
    /// The transactions that are open at an offset of a segment that it has up to there.
    OpenAt { segment: SegmentId, offset: Offset, follows_gap: bool },
    /// The positions of the groups that it coordinates.
    Positions(Read),
}

/// Whose positions are wanted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Read {
    Topics(BTreeSet<String>),
    /// What is kept of the deleted topic with this name.
    Deleted(String),
}

/// Asks one node, which may be this one.
pub(super) async fn ask<T: DeserializeOwned>(
    operator: &Operator,
    node: NodeId,
    question: &CutQuestion,
    patience: Duration,
) -> Result<T, Unavailable> {
    if node != operator.broker.identity.node {
        let question = Question::Cut(question.clone());
        return ask::node(operator, node, NodeRequest::Vitals, &question, patience).await;
    }
    let response = timeout(patience, Box::pin(answer(operator, question.clone()))).await;
    let response = response.map_err(|_elapsed| Unavailable::because("no response in time"))?;
    serde_json::from_slice(&response).map_err(Unavailable::because)
}

pub(crate) async fn answer(operator: &Operator, question: CutQuestion) -> Bytes {
    match question {
        CutQuestion::Remains(segments) => {
            let replicas = Arc::clone(&operator.broker.replicas);
            let look = move || {
                let remains: Vec<_> = segments.into_iter().map(|id| replicas.remains(id)).collect();
                json(&remains)
            };
            spawn_blocking(look).await.unwrap_or_default()
        }
        CutQuestion::OpenAt { segment, offset, follows_gap } => {
            let open = operator.broker.replicas.open_at(segment, offset, follows_gap).await;
            json(&open.map_err(|why| why.to_string()))
        }
        CutQuestion::Positions(read) => json(&positions(operator, &read).await),
    }
}

/// The positions of the groups that this node coordinates.
async fn positions(operator: &Operator, read: &Read) -> Result<Vec<GroupPosition>, String> {
    let shards = operator.frontend.groups.all(&operator.broker).await;
    let mut positions = Vec::new();
    for shard in shards.map_err(|why| why.to_string())? {
        let found = shard.ask_now(|coordinator, _, _| match read {
            Read::Topics(names) => coordinator.positions(|topic| names.contains(topic)),
            Read::Deleted(name) => coordinator.shelved(name),
        });
        positions.extend(found.await.map_err(|why| why.to_string())?);
    }
    Ok(positions)
}
