//! Requests between transaction coordinators and the leaders of partitions.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use walrus_broker::{ask::Service, partition::MarkerOrigin, requests};
use walrus_transactions::{LogEnd, NamedPartition, TransactionError};
use walrus_types::{
    TopicPartition,
    marker::{Marker, Producer},
};

use super::verdicts::{Inquiry, Verdicts};

/// A node that takes longer is asked again, or its successor is.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(2);

requests! {
    pub(super) enum Message for Service::Transaction {
        /// From a leader.
        Confirm(Question) -> Serials,
        /// From a coordinator, below feature level 4.
        Markers(OrderWithoutEnds) -> Unwritten,
        /// From a coordinator, since feature level 4.
        MarkersWithEnds(MarkerOrder) -> Written,
        /// From a node that has found transactions at a cut, since feature level 4.
        Verdicts(Inquiry) -> Verdicts,
    }
}

/// Asks whether partitions belong to the open transaction of a producer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Question {
    pub(super) transactional_id: String,
    pub(super) producer: Producer,
    pub(super) partitions: Vec<NamedPartition>,
    /// Whether to add them (KIP-890).
    pub(super) add: bool,
    /// The metadata index of the leader. A coordinator that is behind would take a new topic for a
    /// deleted one, and write no marker.
    pub(super) index: u64,
}

/// For each partition the number of the transaction, if that includes it.
pub(super) type Serials = Result<Vec<Option<i64>>, TransactionError>;

/// Asks a leader to end a transaction in its partitions.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct MarkerOrder {
    pub(super) producer: Producer,
    pub(super) marker: Marker,
    pub(super) partitions: Vec<(TopicPartition, MarkerOrigin)>,
}

/// A [`MarkerOrder`] for a leader that may not know how to report the ends of its logs.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct OrderWithoutEnds(pub(super) MarkerOrder);

/// The partitions whose marker has to be sent again, each with the reason.
pub(super) type Unwritten = Vec<(TopicPartition, String)>;

/// The result of a [`MarkerOrder`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Written {
    pub(super) unwritten: Unwritten,
    /// Of the partitions that have got the marker.
    pub(super) ends: Vec<LogEnd>,
}

#[cfg(test)]
mod tests {
    use walrus_broker::ask::encode;
    use walrus_types::marker::Ending;

    use super::*;

    #[test]
    fn requests_keep_the_bytes_of_released_versions() {
        let producer = Producer::new(7, 1);
        let question = Question {
            transactional_id: "tx".into(),
            producer,
            partitions: vec![("t".into(), 3)],
            add: true,
            index: 9,
        };
        assert_eq!(encode(question), &b"\x00\x02tx\x0e\x02\x01\x01t\x06\x01\x09"[..]);

        let marker = Marker { ending: Ending::Commit, coordinator_epoch: 2 };
        let order = MarkerOrder { producer, marker, partitions: Vec::new() };
        assert_eq!(encode(OrderWithoutEnds(order.clone())), &[1, 14, 2, 1, 4, 0][..]);
        assert_eq!(encode(order), &[2, 14, 2, 1, 4, 0][..]);
    }
}
