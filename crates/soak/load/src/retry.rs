//! Repeats the single requests that librdkafka sends only once: for metadata, offsets and topics.

use std::thread;
use std::time::{Duration, Instant};

use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode as Code};

const PAUSE: Duration = Duration::from_millis(50);

/// Sends a request, with `patience` as its timeout. Sends it again during that time if the leader has
/// moved or the connection has ended.
pub fn retried<T>(
    patience: Duration,
    mut request: impl FnMut(Duration) -> KafkaResult<T>,
) -> KafkaResult<T> {
    let began = Instant::now();
    loop {
        let result = request(patience);
        let code = result.as_ref().err().and_then(|error| match error {
            KafkaError::AdminOp(code) => Some(*code),
            other => other.rdkafka_error_code(),
        });
        let is_temporary = matches!(
            code,
            Some(
                Code::NotLeaderForPartition
                    | Code::LeaderNotAvailable
                    | Code::BrokerTransportFailure
                    | Code::AllBrokersDown
            )
        );
        if !is_temporary || began.elapsed() >= patience {
            return result;
        }
        thread::sleep(PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_temporary_errors_are_retried_and_only_in_time() {
        for (first, seconds, succeeds) in [
            (Code::BrokerTransportFailure, 60, true),
            (Code::NotLeaderForPartition, 60, true),
            (Code::NotLeaderForPartition, 0, false),
            (Code::TopicAuthorizationFailed, 60, false),
        ] {
            for kind in [KafkaError::MetadataFetch, KafkaError::AdminOp] {
                let mut error = Some(kind(first));
                let result =
                    retried(Duration::from_secs(seconds), |_| error.take().map_or(Ok(()), Err));
                assert_eq!(result.is_ok(), succeeds, "{:?} {seconds}", kind(first));
            }
        }
    }
}
