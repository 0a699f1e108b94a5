//! Whether the nodes of a cluster support the requests that a link needs.

use walrus_wire::kafka_protocol::messages::{
    DescribeConfigsRequest, DescribeGroupsRequest, DescribeProducersRequest, FetchRequest,
    FindCoordinatorRequest, ListGroupsRequest, ListOffsetsRequest, OffsetCommitRequest,
    OffsetFetchRequest, ProduceRequest, WriteTxnMarkersRequest,
};

use crate::{client::Client, connection::Connection, error::Error, versions::Ask};

/// What a link does with its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// It copies records, configs and committed offsets.
    Copy,
    /// It sends records and committed offsets back.
    WayBack,
}

/// A node that is too old for a purpose.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{} needs Kafka {} or later, and broker {node} of the source does not support {}",
    purpose.words(), purpose.kafka_min(), requests.join(", ")
)]
pub struct TooOld {
    purpose: Purpose,
    node: i32,
    /// The names of the requests that the node lacks in the versions of this client.
    requests: Vec<&'static str>,
}

impl Purpose {
    /// The first version of Kafka that has all requests for it.
    #[must_use]
    pub const fn kafka_min(self) -> &'static str {
        match self {
            Self::Copy => "1.1",
            Self::WayBack => "2.8",
        }
    }

    const fn words(self) -> &'static str {
        match self {
            Self::Copy => "a link",
            Self::WayBack => "the way back",
        }
    }

    fn lacking_at(self, node: &Connection) -> Vec<&'static str> {
        let lacking = match self {
            Self::Copy => vec![
                lacks::<FetchRequest>(node),
                lacks::<ListOffsetsRequest>(node),
                lacks::<DescribeConfigsRequest>(node),
                lacks::<FindCoordinatorRequest>(node),
                lacks::<ListGroupsRequest>(node),
                lacks::<DescribeGroupsRequest>(node),
                lacks::<OffsetFetchRequest>(node),
            ],
            Self::WayBack => vec![
                lacks::<ProduceRequest>(node),
                lacks::<DescribeProducersRequest>(node),
                lacks::<WriteTxnMarkersRequest>(node),
                lacks::<OffsetCommitRequest>(node),
            ],
        };
        lacking.into_iter().flatten().collect()
    }
}

fn lacks<R: Ask>(node: &Connection) -> Option<&'static str> {
    node.version::<R>().is_err().then_some(R::NAME)
}

impl Client {
    /// The first node that is too old for a purpose. Each node is asked, because their versions
    /// differ during an upgrade, and each may become a leader.
    ///
    /// # Errors
    /// [`Error`], of the first node that cannot be asked.
    pub async fn too_old_for(&self, purpose: Purpose) -> Result<Option<TooOld>, Error> {
        for node in self.nodes().await?.into_keys() {
            let requests = purpose.lacking_at(&*self.node(node).await?);
            if !requests.is_empty() {
                return Ok(Some(TooOld { purpose, node, requests }));
            }
        }
        Ok(None)
    }
}
