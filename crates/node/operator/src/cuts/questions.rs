//! What the plan of a cut asks a node, and how that node responds.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use walrus_broker::{
    ask::{self, Reply, Request, Service},
    replica::{Damage, Remains, Replacement},
};
use walrus_groups::GroupPosition;
use walrus_host::spawn_blocking;
use walrus_replication::DividedTransaction;
use walrus_types::{NodeId, Offset, SegmentId, TopicPartition};

use crate::{Operator, unavailable::Unavailable};

/// The variant that tells these questions from the other requests of their service.
#[derive(Debug, Serialize, Deserialize)]
enum Message {
    Cut(CutQuestion),
}

/// The names of the variants are part of the protocol.
#[derive(Debug, Serialize, Deserialize)]
enum CutQuestion {
    Remains(GetRemains),
    OpenAt(GetOpenTransactions),
    Positions(Read),
    Damage(GetDamage),
    Replacements(GetReplacements),
}

/// Asks a node what its disks have of these segments.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct GetRemains(pub(super) Vec<SegmentId>);

/// Asks a node for the transactions that are open at an offset of a segment that it has up to there.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct GetOpenTransactions {
    pub(super) segment: SegmentId,
    pub(super) offset: Offset,
    pub(super) follows_gap: bool,
}

/// Asks a node for the damage in a partition that it could not heal. Needs `Feature::DamagedRanges`.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct GetDamage(pub(super) TopicPartition);

/// Asks a node for the gaps that would replace the damage in a segment.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct GetReplacements(pub(super) SegmentId);

/// Asks a node for the positions of the groups that it coordinates, in some topics.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Read {
    Topics(BTreeSet<String>),
    /// What is kept of the deleted topic with this name.
    Deleted(String),
}

impl Request for GetRemains {
    const SERVICE: Service = Service::Vitals;
    type Response = Vec<Remains>;

    fn into_message(self) -> impl Serialize {
        Message::Cut(CutQuestion::Remains(self))
    }
}

impl Request for GetOpenTransactions {
    const SERVICE: Service = Service::Vitals;
    type Response = Result<Vec<DividedTransaction>, String>;

    fn into_message(self) -> impl Serialize {
        Message::Cut(CutQuestion::OpenAt(self))
    }
}

impl Request for GetDamage {
    const SERVICE: Service = Service::Vitals;
    type Response = Vec<Damage>;

    fn into_message(self) -> impl Serialize {
        Message::Cut(CutQuestion::Damage(self))
    }
}

impl Request for GetReplacements {
    const SERVICE: Service = Service::Vitals;
    type Response = Result<Vec<Replacement>, String>;

    fn into_message(self) -> impl Serialize {
        Message::Cut(CutQuestion::Replacements(self))
    }
}

impl Request for Read {
    const SERVICE: Service = Service::Vitals;
    type Response = Result<Vec<GroupPosition>, String>;

    fn into_message(self) -> impl Serialize {
        Message::Cut(CutQuestion::Positions(self))
    }
}

/// Asks one node, which may be this one.
pub(super) async fn ask<R: Request>(
    operator: &Operator,
    node: NodeId,
    request: R,
    patience: Duration,
) -> Result<R::Response, Unavailable> {
    if node != operator.broker.identity.node {
        return Ok(ask::node(&operator.broker, node, request, patience).await?);
    }
    let request = ask::encode(request);
    let reply = timeout(patience, Box::pin(answer(operator, &request))).await;
    let reply = reply.map_err(|_elapsed| Unavailable::because("no response in time"))?;
    Ok(reply.decode::<R>(node)?)
}

/// Handles a request. The reply is empty if this version does not know it.
pub(crate) async fn answer(operator: &Operator, request: &[u8]) -> Reply {
    let Ok(Message::Cut(question)) = Service::Vitals.decode(request) else { return Reply::empty() };
    match question {
        CutQuestion::Remains(request) => {
            let replicas = Arc::clone(&operator.broker.replicas);
            let look = move || {
                let remains = request.0.iter().map(|segment| replicas.remains(*segment)).collect();
                request.reply(&remains)
            };
            spawn_blocking(look).await.unwrap_or_else(|_stopping| Reply::empty())
        }
        CutQuestion::OpenAt(request) => {
            let GetOpenTransactions { segment, offset, follows_gap } = request;
            let open = operator.broker.replicas.open_at(segment, offset, follows_gap).await;
            request.reply(&open.map_err(|why| why.to_string()))
        }
        CutQuestion::Positions(read) => read.reply(&positions(operator, &read).await),
        CutQuestion::Damage(request) => {
            request.reply(&operator.broker.replicas.damage_in(request.0))
        }
        CutQuestion::Replacements(request) => {
            let replacements = operator.broker.replicas.replacements(request.0).await;
            request.reply(&replacements.map_err(|why| why.to_string()))
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn questions_keep_the_bytes_of_released_versions() {
        assert_eq!(ask::encode(GetRemains(Vec::new())), r#"{"Cut":{"Remains":[]}}"#);
        let deleted = Read::Deleted("t".into());
        assert_eq!(ask::encode(deleted), r#"{"Cut":{"Positions":{"Deleted":"t"}}}"#);
    }
}
