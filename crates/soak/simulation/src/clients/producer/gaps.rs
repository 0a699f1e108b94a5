//! Checks that a node does not blame a producer for a gap that the node has caused.
//!
//! After `OUT_OF_ORDER_SEQUENCE_NUMBER`, librdkafka and franz-go renumber their batches, and may
//! store some twice. The simulated producer only repeats them, so its history shows no anomaly.

use std::{collections::BTreeSet, time::Duration};

use walrus_wire::kafka_protocol::{error::ResponseError, messages::ProduceResponse};

use crate::clients::error::Error;

/// A node remembers a rejected batch for twice this time.
const REMEMBERED: Duration = Duration::from_millis(500);

/// Judges the responses to requests that were in flight together, and have taken `took` in all.
pub(super) fn check(node: i32, responses: &[ProduceResponse], took: Duration) -> Result<(), Error> {
    if took > REMEMBERED {
        return Ok(());
    }
    let mut rejected = BTreeSet::new();
    let topics = responses.iter().flat_map(|response| &response.responses);
    for result in topics.flat_map(|topic| &topic.partition_responses) {
        let partition = result.index;
        let code = ResponseError::try_from_code(result.error_code);
        if code == Some(ResponseError::KafkaStorageError) {
            rejected.insert(partition);
        }
        if code == Some(ResponseError::OutOfOrderSequenceNumber) && rejected.contains(&partition) {
            return Err(Error::Invalid(format!(
                "node {node} has rejected a batch for partition {partition} with \
                 KAFKA_STORAGE_ERROR, and one behind it with OUT_OF_ORDER_SEQUENCE_NUMBER"
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use walrus_wire::kafka_protocol::messages::produce_response::{
        PartitionProduceResponse, TopicProduceResponse,
    };

    use super::*;

    fn response(partition: i32, error: ResponseError) -> ProduceResponse {
        let result =
            PartitionProduceResponse::default().with_index(partition).with_error_code(error.code());
        let topic = TopicProduceResponse::default().with_partition_responses(vec![result]);
        ProduceResponse::default().with_responses(vec![topic])
    }

    #[test]
    fn a_batch_right_behind_a_rejected_one_is_not_out_of_order() {
        let full = response(0, ResponseError::KafkaStorageError);
        let same = [full.clone(), response(0, ResponseError::OutOfOrderSequenceNumber)];
        let other = [full, response(1, ResponseError::OutOfOrderSequenceNumber)];
        assert!(matches!(check(1, &same, REMEMBERED), Err(Error::Invalid(_))));
        assert_eq!(check(1, &same, REMEMBERED * 2), Ok(()));
        assert_eq!(check(1, &other, REMEMBERED), Ok(()));
    }
}
