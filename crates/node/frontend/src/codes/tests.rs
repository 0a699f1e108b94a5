//! What clients conclude from the codes.

use walrus_replication::Stored;
use walrus_types::{ProducerEpoch, ProducerId, Sequence};

use super::*;

/// How librdkafka 2.12, the Java client 4.0, franz-go 1.19 and sarama 1.46 understand a code of
/// a Produce response: `No` if one of them concludes that the batch is not stored. See
/// `docs/kafka-errors.md`.
fn reads_as(code: ResponseError) -> Stored {
    use ResponseError::{DuplicateSequenceNumber, NotEnoughReplicasAfterAppend, RequestTimedOut};
    match code {
        DuplicateSequenceNumber => Stored::Yes,
        RequestTimedOut | NotEnoughReplicasAfterAppend => Stored::Maybe,
        _ => Stored::No,
    }
}

#[test]
fn a_node_that_stops_ends_no_client() {
    let stopped = ProposeError::Stopped("this node is shutting down".into());
    assert!(Refusal::from(stopped).code.is_retriable());
}

#[test]
fn no_error_code_denies_a_batch_that_may_be_stored() {
    let given = ProducerEpoch(0);
    let current = ProducerEpoch(1);
    let expected = Sequence(1);
    let sequence = Sequence(2);
    let malformed =
        SequenceError::Malformed { producer: ProducerId(1), epoch: given, sequence, records: 0 };
    let all = [
        AppendFailure::NotLeader,
        AppendFailure::Overtaken,
        AppendFailure::NoLease,
        AppendFailure::Deleted,
        AppendFailure::NotEnoughReplicas { live: 1, min_insync: 2 },
        AppendFailure::TooFewCopiesAfterAppend,
        AppendFailure::Sequence(SequenceError::InvalidEpoch { given, current }),
        AppendFailure::Sequence(SequenceError::OutOfOrder { expected, given: sequence }),
        AppendFailure::Sequence(SequenceError::DuplicateOld { given: sequence }),
        AppendFailure::Sequence(malformed),
        AppendFailure::DiskFull,
        AppendFailure::ReadOnly,
        AppendFailure::Mirror,
        AppendFailure::TooLarge { bytes: 2, bytes_max: 1 },
        AppendFailure::Busy,
        AppendFailure::Storage("the disk failed".into()),
        AppendFailure::Unknown,
    ];
    for failure in all {
        let code = Refusal::from(&failure).code;
        let sound = match failure.stored() {
            Stored::No => reads_as(code) == Stored::No,
            Stored::Maybe => reads_as(code) == Stored::Maybe,
            Stored::Yes => reads_as(code) != Stored::No,
        };
        assert!(sound, "{failure:?} is answered {code:?}");
    }
}
