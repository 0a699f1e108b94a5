//! A Fetch from an object that the bucket has lost must not look like the end of the log.

use std::time::Duration;

use walrus_kafka_client::{Isolation, ResponseError};
use walrus_types::Offset;

use super::{
    ask::{Asker, Reading, rejection},
    partition::Partition,
    probe::patiently,
};
use crate::{
    cluster::Cluster,
    outcome::{Failure, Rule},
    run::Run,
    scenario::Topic,
};

/// A response may be empty for a moment, because a new leader does not know its high watermark yet.
const EMPTY_MAX: Duration = Duration::from_secs(20);

/// Fetches from an object of the first partition that is lost or damaged, on a cluster without other
/// faults. The leader has to report the failure of its storage, or return the records from its cache.
/// After any other error, and after a request without a response, the check asks again.
pub(crate) async fn fetch(
    run: &Run,
    cluster: &Cluster,
    topic: &Topic,
    from: Offset,
) -> Result<(), Failure> {
    let partition = Partition { topic: topic.clone(), index: 0 };
    let mut asker = Asker::new();
    let attempt = async || -> Result<&'static str, String> {
        let view = partition.view(cluster).await.ok_or("no node serves")?;
        let leader = view.leader(cluster)?;
        let reading = Reading::of_leader(from, Isolation::Uncommitted);
        match asker.fetch_or_code(&leader, &partition, reading).await? {
            Ok(fetched) if fetched.batches.is_empty() => {
                Err(format!("{} returns no records and no error", leader.name()))
            }
            Ok(_cached) => Ok("harmed objects: fetches from the cache"),
            Err(ResponseError::KafkaStorageError | ResponseError::CorruptMessage) => {
                Ok("harmed objects: fetches with an error")
            }
            Err(other) => Err(rejection(&leader, other)),
        }
    };
    let outcome = Box::pin(patiently(EMPTY_MAX, attempt)).await.map_err(|why| {
        Rule::Protocol.broken(format!("the bucket has lost offset {from} of {partition}: {why}"))
    })?;
    run.count(outcome, 1);
    Ok(())
}
