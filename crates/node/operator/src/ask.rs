//! A request to another node and its response, both as JSON.

use std::time::Duration;

use serde::{Serialize, de::DeserializeOwned};
use walrus_broker::rpc::{self, Answer, NodeRequest};
use walrus_types::NodeId;

use crate::{Operator, unavailable::Unavailable};

/// The usual time limit of a request to another node.
pub const ANSWER_MAX: Duration = Duration::from_secs(2);

/// Sends `question` to the part of `node` that handles `subject`.
pub async fn node<T: DeserializeOwned>(
    operator: &Operator,
    node: NodeId,
    subject: NodeRequest,
    question: impl Serialize,
    patience: Duration,
) -> Result<T, Unavailable> {
    let question = serde_json::to_vec(&question).expect("plain data");
    let answer = rpc::ask(&operator.broker, node, &subject, &question, patience).await;
    match answer.map_err(Unavailable::because)? {
        (Answer::Done, said) if said.is_empty() => {
            Err(Unavailable::because("the node is too old for this request"))
        }
        (Answer::Done, said) => serde_json::from_slice(&said).map_err(Unavailable::because),
        (other, _) => Err(Unavailable::because(format_args!("unexpected response: {other:?}"))),
    }
}
