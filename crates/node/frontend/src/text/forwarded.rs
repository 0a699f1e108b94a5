//! Requests of the text protocol that another node forwarded to this one: the partition leader
//! appends and reads, the coordinator of a topic's cursor returns its next entry. They are sent by
//! [`rpc`](walrus_broker::rpc).

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::time::Instant;
use walrus_broker::rpc::{Answer, NodeRequest, RequestError};

use super::{
    leader_read, put,
    queue::{Entry, QueueError},
    state,
};
use crate::frontend::Frontend;

impl From<QueueError> for RequestError {
    fn from(why: QueueError) -> Self {
        match why {
            QueueError::NotHere(why) => Self::NotHere(why),
            QueueError::Failed(why) => Self::Failed(why),
        }
    }
}

/// Processes a forwarded request.
pub fn answer(
    frontend: &Arc<Frontend>,
    request: NodeRequest,
    payload: Bytes,
) -> BoxFuture<'_, (Answer, Bytes)> {
    Box::pin(carry_out(frontend, request, payload))
}

async fn carry_out(
    frontend: &Arc<Frontend>,
    request: NodeRequest,
    payload: Bytes,
) -> (Answer, Bytes) {
    let topic = match request {
        NodeRequest::Lag
        | NodeRequest::Vitals
        | NodeRequest::Operator
        | NodeRequest::Transaction
        | NodeRequest::TransactionTools
        | NodeRequest::Bucket
        | NodeRequest::Leave(_)
        | NodeRequest::Damaged(_)
        | NodeRequest::Disk
        | NodeRequest::Queue
        | NodeRequest::Compacted(_) => {
            let why = "internal error: not a request of the text protocol";
            return (Answer::Failed(why.into()), Bytes::new());
        }
        NodeRequest::Put { topic, .. }
        | NodeRequest::Get { topic }
        | NodeRequest::Settle { topic, .. }
        | NodeRequest::Read { topic, .. }
        | NodeRequest::State { topic } => topic,
    };
    if frontend.broker.is_draining() {
        return (Answer::NotHere("the node is shutting down".into()), Bytes::new());
    }
    let Some(view) = frontend.broker.topic_by_id(topic) else {
        // It may have been created a moment ago. `NotHere` causes a retry.
        return (Answer::NotHere("the node does not know the topic".into()), Bytes::new());
    };
    let done = match request {
        NodeRequest::Put { partition, .. } => {
            let deadline = Instant::now() + put::PUT_MAX;
            put::here(frontend, &view, partition, &payload, deadline)
                .await
                .map(|()| (Answer::Done, Bytes::new()))
        }
        NodeRequest::Get { .. } => match frontend.text_cursors.lend(frontend, &view).await {
            Ok(Some(Entry { partition, offset, entry })) => {
                Ok((Answer::Entry { partition, offset }, entry))
            }
            Ok(None) => Ok((Answer::Nothing, Bytes::new())),
            Err(why) => Err(RequestError::from(why)),
        },
        NodeRequest::Settle { partition, offset, .. } => {
            frontend.text_cursors.settle(topic, partition, offset).await;
            Ok((Answer::Done, Bytes::new()))
        }
        NodeRequest::Read { partition, from, bytes_max, .. } => {
            leader_read::read(&frontend.broker, topic, partition, from, bytes_max).await
        }
        NodeRequest::State { .. } => {
            Ok((Answer::Done, state::of(frontend, &view).into_bytes().into()))
        }
        _ => unreachable!("rejected above"),
    };
    done.unwrap_or_else(|why| {
        let answer = match why {
            RequestError::NotHere(why) => Answer::NotHere(why),
            RequestError::Failed(why) => Answer::Failed(why),
        };
        (answer, Bytes::new())
    })
}
