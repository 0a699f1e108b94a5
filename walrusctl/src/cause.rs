//! Looks for the cause of a failure whose own message does not name it.

use std::time::Duration;

use tokio::time::timeout;
use walrus_admin_api::{Endpoint, finding::FindingCode, health::ClusterHealth};
use walrus_admin_client::{Client, ClientError};
use walrus_kafka_client::Limits;

use crate::failure::{Exit, Failure, NextStep};

const HEALTH_WAIT_MAX: Duration = Duration::from_secs(3);
const BROKER_WAIT_MAX: Duration = Duration::from_secs(1);

/// Without the quorum, commands fail with timeouts and missing leaders that do not name it. And a
/// Kafka broker responds to HTTP only by closing the connection.
pub(crate) async fn added(mut failure: Failure, client: &Client) -> Failure {
    if !matches!(failure.exit, Exit::Failed | Exit::Unreachable) {
        return failure;
    }
    match timeout(HEALTH_WAIT_MAX, client.get::<ClusterHealth>("/v1/cluster/health")).await {
        Ok(Ok(health)) => {
            let mut findings = health.findings.into_iter();
            let Some(lost) = findings.find(|finding| finding.code == FindingCode::QuorumLost)
            else {
                return failure;
            };
            failure.message = format!("{}; {}", lost.message, failure.message);
            failure.last_resorts = lost.last_resorts;
            failure.next(lost.next.unwrap_or_default())
        }
        // A cause with a remedy of its own, such as a revoked certificate, needs no further guess.
        Ok(Err(ClientError::NoAnswer { endpoint, .. }))
            if failure.next == Some(NextStep::CheckAndRetry) =>
        {
            with_advice_on_brokers(failure, &endpoint).await
        }
        Ok(Err(_)) | Err(_) => failure,
    }
}

async fn with_advice_on_brokers(mut failure: Failure, at: &Endpoint) -> Failure {
    let kafka = walrus_kafka_client::Client::new(vec![at.clone()], Limits::default());
    let overview = timeout(BROKER_WAIT_MAX, kafka.only_looking().overview()).await;
    if matches!(overview, Ok(Ok(_))) {
        failure.message = format!("{at} is a Kafka broker, not the admin port of a Walrus node");
        return failure.next(format!("use --bootstrap {at} instead of --endpoint"));
    }
    // A broker with TLS or a login does not respond to that request either.
    let usual = failure.next_text().map(|next| format!("{next}; ")).unwrap_or_default();
    failure.next(format!(
        "{usual}if {at} is a Kafka broker, use --bootstrap {at} --client-config FILE instead of \
         --endpoint"
    ))
}
