//! A request to another node and its response, both as JSON.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::join_all;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use walrus_admin_api::{ApiError, Code, group::Missing};
use walrus_broker::rpc::{self, Answer, NodeRequest};
use walrus_metadata::{Feature, Metadata};
use walrus_types::{NodeId, TopicId, TopicPartition};

use crate::{Operator, cuts::questions::CutQuestion, unavailable::Unavailable};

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

/// A request to another node. As JSON, so the names of the variants are part of the protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Question {
    /// Its stats. The response is `NodeStats` as JSON.
    #[serde(rename = "Vitals")]
    NodeStats,
    /// The open segment of a partition that it leads. The response is an `Option` of `Open`.
    Open(TopicPartition),
    /// Its client connections. The response is a `ClientPage`.
    Clients {
        /// Only connections with greater numbers.
        after: Option<u64>,
        /// Connections in the page, at most.
        limit: usize,
    },
    /// Its figures of the last 10 seconds and the last minutes.
    Usage,
    /// Those of one client id, or of all.
    ClientUsage(Option<String>),
    /// Its open transactions and throttled clients.
    Obstacles,
    /// Its part of these topics.
    Topics(Vec<TopicId>, Depth),
    /// The version of its metadata.
    Version,
    /// Its settings.
    Settings,
    /// The groups that it coordinates, measured now.
    Groups,
    /// A sample of the keys of a topic, from the partitions that it leads.
    Keys(TopicId),
    /// Its part of each link.
    Links,
    /// The ends of the linked partitions that it leads.
    LinkEnds,
    /// Whether it has this version of the metadata, and no files of a topic.
    IsRemoved(TopicId, u64),
    /// For the plan of a cut.
    Cut(CutQuestion),
}

/// The response to a [`Question`].
pub(crate) fn json(answer: &impl Serialize) -> Bytes {
    serde_json::to_vec(answer).expect("plain data").into()
}

/// The time limit where a person waits, and the others' part of the answer is of use.
pub(crate) const QUICK: Duration = Duration::from_millis(800);

/// Asks the other nodes that serve clients. Returns their responses, and who gave none.
pub(crate) async fn others<T: DeserializeOwned>(
    operator: &Operator,
    question: &Question,
    patience: Duration,
) -> (Vec<T>, Vec<Missing>) {
    let metadata = operator.broker.metadata();
    let me = operator.broker.identity.node;
    let nodes: Vec<NodeId> = metadata
        .nodes()
        .iter()
        .filter(|(id, it)| **id != me && it.state.serves())
        .map(|(id, _)| *id)
        .collect();
    let asked = nodes
        .clone()
        .into_iter()
        .map(|id| node(operator, id, NodeRequest::Vitals, question, patience));
    let mut answers = Vec::new();
    let mut missing = Vec::new();
    for (answer, node) in join_all(asked).await.into_iter().zip(nodes) {
        match answer {
            Ok(answer) => answers.push(answer),
            Err(why) => missing.push(Missing { node, why: why.into() }),
        }
    }
    (answers, missing)
}

impl Operator {
    /// The metadata, with all that was changed through other nodes before this call.
    ///
    /// # Errors
    /// The controller does not respond, or this node does not catch up.
    pub async fn current_metadata(&self) -> Result<Arc<Metadata>, ApiError> {
        self.need_quorum()?;
        let own = self.broker.metadata();
        let controller = self.controller();
        // An older controller does not know the question.
        if controller == Some(self.broker.identity.node)
            || !own.features().allows(Feature::Settings)
        {
            return Ok(own);
        }
        let current = async {
            let controller =
                controller.ok_or_else(|| Unavailable::because("a controller is being elected"))?;
            let version =
                node(self, controller, NodeRequest::Vitals, Question::Version, ANSWER_MAX).await?;
            let applied = tokio::time::timeout(ANSWER_MAX, self.broker.raft.applied(version)).await;
            applied
                .map_err(|_elapsed| Unavailable::because("it lags behind the controller"))?
                .map_err(Unavailable::because)
        };
        current.await.map_err(|why| {
            ApiError::new(
                Code::Unavailable,
                format!("the metadata of this node may be outdated: {why}"),
            )
            .hint("try again in a moment")
        })
    }
}

/// How closely a node looks at topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Depth {
    /// Opens no partition and measures no group.
    AtHand,
    Sums,
    Partitions,
}
