//! Answers what other nodes ask for their operators.

use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use tokio::task::spawn_blocking;

use crate::{
    Operator,
    ask::Question,
    cuts::readers,
    definition,
    edits::keys,
    lag, links,
    node_stats::{self, others},
    obstacles, topics, usage,
    windows::Window,
};

/// The response is empty if this version does not know the question.
pub async fn answer(operator: &Arc<Operator>, question: &[u8]) -> Bytes {
    let Ok(question) = serde_json::from_slice(question) else { return Bytes::new() };
    answer_here(operator, question).await
}

pub(crate) async fn answer_here(operator: &Arc<Operator>, question: Question) -> Bytes {
    match question {
        Question::NodeStats => {
            let operator = Arc::clone(operator);
            spawn_blocking(move || json(&node_stats::of_self(&operator))).await.unwrap_or_default()
        }
        Question::Clients { after, limit } => json(&others::clients_here(operator, after, limit)),
        Question::Open(id) => json(&others::open_here(operator, id)),
        Question::Usage => {
            json(&[Window::Now, Window::Minutes].map(|it| operator.windows.lock().node(it)))
        }
        Question::ClientUsage(only) => json(&usage::clients_here(operator, only.as_deref())),
        Question::Version => json(&operator.broker.metadata().applied()),
        Question::Settings => json(&definition::settings_here(operator).await),
        Question::Groups => json(&lag::measured_now(operator).await),
        Question::Keys(topic) => json(&keys::here(operator, topic).await),
        Question::Links => json(&links::status::here(operator)),
        Question::LinkEnds => json(&links::groups::ends_here(operator)),
        Question::IsRemoved(id, version) => {
            json(&links::topics::is_removed(operator, id, version).await)
        }
        Question::Remains(segments) => {
            let replicas = Arc::clone(&operator.broker.replicas);
            let look =
                move || json(&Vec::from_iter(segments.into_iter().map(|id| replicas.remains(id))));
            spawn_blocking(look).await.unwrap_or_default()
        }
        Question::OpenAt { segment, offset, follows_gap } => {
            let open = operator.broker.replicas.open_at(segment, offset, follows_gap).await;
            json(&open.map_err(|why| why.to_string()))
        }
        Question::Positions(read) => json(&readers::here(operator, &read).await),
        Question::Obstacles => json(&obstacles::here(operator)),
        Question::Topics(ids, depth) => json(&topics::here(operator, ids, depth).await),
    }
}

fn json(answer: &impl Serialize) -> Bytes {
    serde_json::to_vec(answer).expect("plain data").into()
}
