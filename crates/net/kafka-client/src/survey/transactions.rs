//! The open transactions of many partitions, and their names.

use walrus_types::{Offset, TimestampMs};
use walrus_wire::kafka_protocol::messages::{
    self, DescribeProducersRequest, DescribeTransactionsRequest, ListTransactionsRequest,
    TopicName, describe_producers_request::TopicRequest,
    describe_producers_response::ProducerState,
};

use super::{Each, PartitionName, by_topic};
use crate::{Client, Error, topics::text};

/// The oldest open transaction of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenTransaction {
    pub producer_id: i64,
    pub first_offset: Offset,
}

/// The name under which a coordinator knows a producer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionalId {
    pub producer_id: i64,
    pub name: String,
    /// When its open transaction began, if that is known.
    pub started: Option<TimestampMs>,
}

impl Client {
    /// The oldest open transaction of each of these partitions, which are sorted and which this
    /// broker leads.
    ///
    /// # Errors
    /// [`Error`], if the request fails as a whole.
    pub async fn open_transactions(
        &self,
        node: i32,
        partitions: &[PartitionName],
    ) -> Result<Each<PartitionName, Option<OpenTransaction>>, Error> {
        let mut request = DescribeProducersRequest::default();
        for (topic, indexes) in by_topic(partitions) {
            let wanted = TopicRequest::default().with_name(TopicName(text(topic)));
            request.topics.push(wanted.with_partition_indexes(indexes));
        }
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        let mut each = Vec::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                let name = PartitionName::new(&topic.name, partition.partition_index);
                let message = partition.error_message.as_deref();
                let checked = Error::check(partition.error_code, message, || name.to_string());
                each.push((name, checked.map(|()| oldest(&partition.active_producers))));
            }
        }
        Ok(each)
    }

    /// The transactional ids of those of these producers that this broker coordinates, without the
    /// times. Kafka leaves out the ids that the user may not describe.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn transactional_ids(
        &self,
        node: i32,
        producers: &[i64],
    ) -> Result<Vec<TransactionalId>, Error> {
        let filters = producers.iter().map(|id| messages::ProducerId(*id)).collect();
        let request = ListTransactionsRequest::default().with_producer_id_filters(filters);
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        Error::check(response.error_code, None, || format!("the transactions of node {node}"))?;
        let ids = response.transaction_states.iter().map(|state| TransactionalId {
            producer_id: state.producer_id.0,
            name: state.transactional_id.to_string(),
            started: None,
        });
        Ok(ids.collect())
    }

    /// These ids with the times at which their transactions began. An id that has an error is left
    /// out.
    ///
    /// # Errors
    /// [`Error`], if the request fails as a whole.
    pub async fn with_start_times(
        &self,
        node: i32,
        ids: &[TransactionalId],
    ) -> Result<Vec<TransactionalId>, Error> {
        let names = ids.iter().map(|id| messages::TransactionalId(text(&id.name))).collect();
        let request = DescribeTransactionsRequest::default().with_transactional_ids(names);
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        let described = response.transaction_states.iter().filter(|state| state.error_code == 0);
        let timed = described.map(|state| TransactionalId {
            producer_id: state.producer_id.0,
            name: state.transactional_id.to_string(),
            started: Some(TimestampMs(state.transaction_start_time_ms)).filter(|at| at.0 > 0),
        });
        Ok(timed.collect())
    }
}

fn oldest(producers: &[ProducerState]) -> Option<OpenTransaction> {
    let open = producers.iter().filter(|producer| producer.current_txn_start_offset >= 0);
    let oldest = open.min_by_key(|producer| producer.current_txn_start_offset)?;
    let first_offset = Offset(oldest.current_txn_start_offset);
    Some(OpenTransaction { producer_id: oldest.producer_id.0, first_offset })
}
