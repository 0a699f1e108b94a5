//! Changes replicas and leaders: AlterPartitionReassignments and ElectLeaders.

use std::collections::BTreeMap;

use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        AlterPartitionReassignmentsRequest, BrokerId, ElectLeadersRequest, TopicName,
        alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
        elect_leaders_request::TopicPartitions,
    },
    protocol::StrBytes,
};

use crate::{client::Client, error::Error};

/// The election type that makes the preferred replica the leader.
const PREFERRED: i8 = 0;

impl Client {
    /// Sets the replicas of a topic's partitions; the first of each is the one that should lead it.
    /// Repeated after errors that pass: the second time changes nothing.
    ///
    /// # Errors
    /// [`Error`]; `INVALID_REPLICA_ASSIGNMENT` if a node is unknown.
    pub async fn reassign(
        &self,
        topic: &str,
        replicas: &BTreeMap<i32, Vec<i32>>,
    ) -> Result<(), Error> {
        let mut retry = self.retry();
        loop {
            match self.reassign_once(topic, replicas).await {
                Err(why) => retry.pause(why).await?,
                Ok(()) => return Ok(()),
            }
        }
    }

    async fn reassign_once(
        &self,
        topic: &str,
        replicas: &BTreeMap<i32, Vec<i32>>,
    ) -> Result<(), Error> {
        let partition = |(index, nodes): (&i32, &Vec<i32>)| {
            let nodes = nodes.iter().copied().map(BrokerId).collect();
            ReassignablePartition::default().with_partition_index(*index).with_replicas(Some(nodes))
        };
        let reassignment = ReassignableTopic::default()
            .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
            .with_partitions(replicas.iter().map(partition).collect());
        let request = AlterPartitionReassignmentsRequest::default()
            .with_timeout_ms(self.timeout_ms())
            .with_topics(vec![reassignment]);
        let response = self.ask_any(&request).await?;
        let about = || format!("topic {topic}");
        Error::check(response.error_code, response.error_message.as_deref(), about)?;
        for partition in response.responses.iter().flat_map(|topic| &topic.partitions) {
            let about = || format!("{topic}/{}", partition.partition_index);
            Error::check(partition.error_code, partition.error_message.as_deref(), about)?;
        }
        Ok(())
    }

    /// Has the first replica of each of these partitions lead it. Repeated after errors that pass.
    ///
    /// # Errors
    /// [`Error`]; `PREFERRED_LEADER_NOT_AVAILABLE` if a replica cannot lead now.
    pub async fn elect_leaders(&self, topic: &str, partitions: &[i32]) -> Result<(), Error> {
        let mut retry = self.retry();
        loop {
            match self.elect_leaders_once(topic, partitions).await {
                Err(why) => retry.pause(why).await?,
                Ok(()) => return Ok(()),
            }
        }
    }

    async fn elect_leaders_once(&self, topic: &str, partitions: &[i32]) -> Result<(), Error> {
        let these = TopicPartitions::default()
            .with_topic(TopicName(StrBytes::from_string(topic.to_owned())))
            .with_partitions(partitions.to_vec());
        let request = ElectLeadersRequest::default()
            .with_election_type(PREFERRED)
            .with_topic_partitions(Some(vec![these]))
            .with_timeout_ms(self.timeout_ms());
        let response = self.ask_any(&request).await?;
        Error::check(response.error_code, None, || format!("topic {topic}"))?;
        let results = response.replica_election_results.iter();
        for partition in results.flat_map(|topic| &topic.partition_result) {
            if partition.error_code == ResponseError::ElectionNotNeeded.code() {
                continue;
            }
            let about = || format!("{topic}/{}", partition.partition_id);
            Error::check(partition.error_code, partition.error_message.as_deref(), about)?;
        }
        Ok(())
    }
}
