//! Passes requests of other nodes and of Kafka tools to the parts that handle them.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures::future::BoxFuture;
use walrus_admin_api::{ApiError, Code, features::FinishRequest};
use walrus_broker::{
    ask::Reply,
    compaction,
    disks::keeper,
    peer::PeerIdentity,
    peer_node::{Claim, Claims, RpcHandler},
    rpc::{self, Answer, NodeRequest},
};
use walrus_frontend::{ServesOperators, text::forwarded};
use walrus_operator::{
    Operator, bucket, disks, lag, operations,
    operations::{removal, replacement},
    transactions,
};
use walrus_types::NodeId;

use crate::features;

/// Weak, because the parts of the node hold it.
#[derive(Debug)]
pub(crate) struct RequestHandler(pub(crate) Weak<Operator>);

impl RequestHandler {
    fn operator(&self) -> Result<Arc<Operator>, ApiError> {
        self.0.upgrade().ok_or_else(|| ApiError::new(Code::Stopping, "the node is stopping"))
    }
}

impl ServesOperators for RequestHandler {
    fn finish_upgrade(
        self: Arc<Self>,
        level: u16,
        only_check: bool,
    ) -> BoxFuture<'static, Result<(), ApiError>> {
        Box::pin(async move {
            let request = FinishRequest { dry_run: only_check, without: Vec::new() };
            features::finish(&self.operator()?, Some(level), request).await.map(drop)
        })
    }

    fn unregister(self: Arc<Self>, node: NodeId) -> BoxFuture<'static, Result<(), ApiError>> {
        Box::pin(async move { removal::unregister(&self.operator()?, node).await })
    }
}

impl Claims for RequestHandler {
    fn claim(&self, from: PeerIdentity, claim: Claim) -> BoxFuture<'static, Result<(), String>> {
        let operator = self.operator();
        Box::pin(async move {
            let operator = operator.map_err(|why| why.message)?;
            let freed = Box::pin(replacement::free_id(&operator, &claim, from.storage)).await;
            freed.map_err(|why| match why.advice() {
                Some(next) => format!("{}; next: {next}", why.message),
                None => why.message,
            })
        })
    }
}

impl RpcHandler for RequestHandler {
    fn request(&self, _from: PeerIdentity, body: Bytes) -> BoxFuture<'static, Bytes> {
        let operator = self.0.upgrade();
        Box::pin(async move {
            let Some(operator) = operator else { return Bytes::new() };
            rpc::answer(&body, |request, payload| carry_out(operator, request, payload)).await
        })
    }
}

async fn carry_out(
    operator: Arc<Operator>,
    request: NodeRequest,
    payload: Bytes,
) -> (Answer, Bytes) {
    let reply = match request {
        NodeRequest::Lag => lag::requests::answer(&operator, &payload).await,
        NodeRequest::Vitals => walrus_operator::inquiries::answer(&operator, &payload).await,
        NodeRequest::Operator => operations::requests::answer(&operator, &payload).await,
        NodeRequest::TransactionTools => transactions::answer(&operator, &payload).await,
        NodeRequest::Bucket => bucket::check::answer(&operator, &payload).await,
        NodeRequest::Queue => {
            walrus_frontend::api::share::answer(&operator.frontend, &payload).await
        }
        NodeRequest::Disk => disks::answer(&operator, &payload).await,
        NodeRequest::Leave(leave) => {
            keeper::roll(&operator.broker, leave).await;
            Reply::empty()
        }
        NodeRequest::Damaged(leave) => {
            keeper::roll_damaged(&operator.broker, leave).await;
            Reply::empty()
        }
        NodeRequest::Transaction => operator.frontend.answer_transaction(payload).await,
        NodeRequest::Compacted(piece) => {
            return compaction::answer(&operator.broker, piece, payload).await;
        }
        of_client => return forwarded::answer(&operator.frontend, of_client, payload).await,
    };
    reply.into_parts()
}
