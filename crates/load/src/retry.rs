//! Repeats the single requests that librdkafka sends only once: for metadata and for offsets.

use std::thread;
use std::time::{Duration, Instant};

use rdkafka::error::{KafkaResult, RDKafkaErrorCode as Code};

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
        let is_temporary = matches!(
            result.as_ref().err().and_then(|error| error.rdkafka_error_code()),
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
    use rdkafka::error::KafkaError;

    use super::*;

    #[test]
    fn only_temporary_errors_are_retried_and_only_in_time() {
        for (first, seconds, succeeds) in [
            (Code::BrokerTransportFailure, 60, true),
            (Code::NotLeaderForPartition, 60, true),
            (Code::NotLeaderForPartition, 0, false),
            (Code::TopicAuthorizationFailed, 60, false),
        ] {
            let mut error = Some(KafkaError::MetadataFetch(first));
            let result =
                retried(Duration::from_secs(seconds), |_| error.take().map_or(Ok(()), Err));
            assert_eq!(result.is_ok(), succeeds, "{first:?} {seconds}");
        }
    }
}
