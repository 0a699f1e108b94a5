//! Answers what other nodes ask for their operators.

use std::sync::Arc;

use bytes::Bytes;
use tokio::task::spawn_blocking;

use crate::{
    Operator,
    ask::{Question, json},
    cuts, definition,
    edits::keys,
    lag, links,
    node_stats::{self, others},
    obstacles, topics, usage,
    windows::Window,
};

/// The response is empty if this version does not know the question.
pub async fn answer(operator: &Arc<Operator>, question: &[u8]) -> Bytes {
    let Ok(question) = serde_json::from_slice(question) else { return Bytes::new() };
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
        Question::Cut(question) => cuts::questions::answer(operator, question).await,
        Question::Obstacles => json(&obstacles::here(operator)),
        Question::Topics(ids, depth) => json(&topics::here(operator, ids, depth).await),
    }
}
