//! Requests of Kafka's tools and consoles that ordinary clients do not send, including those about
//! features that Walrus does not have.
//!
//! Dispatches each request to the file of its name.

mod acls;
mod config_resources;
mod denied;
mod elect;
mod features;
mod log_dirs;
mod markers;
mod producers;
mod quorum;
mod quotas;
mod reassign;
mod telemetry;
mod transactions;
mod unregister;
mod users;

use std::sync::Arc;

use futures::FutureExt as _;
use walrus_frontend::{
    Frontend,
    api::Head,
    net::{local_endpoint::LocalEndpoint, replies::Reply},
};
use walrus_wire::ToolBody;

use super::describe_partitions;

/// Dispatches one request.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    local: LocalEndpoint,
    head: Head,
    body: ToolBody,
) -> Reply {
    if let Err(refusal) = head.access.cluster()
        && let Some(reply) = denied::respond(&head, &body, &refusal)
    {
        return reply;
    }
    // Boxed, because one function with all handlers in it takes seconds to compile.
    match body {
        ToolBody::DescribeAcls(body) => acls::describe(frontend, &head, &body),
        ToolBody::CreateAcls(body) => acls::create(frontend, &head, &body).boxed().await,
        ToolBody::DeleteAcls(body) => acls::delete(frontend, &head, &body).boxed().await,
        ToolBody::DescribeClientQuotas(body) => quotas::describe(frontend, &head, &body),
        ToolBody::AlterClientQuotas(body) => quotas::alter(frontend, &head, &body).boxed().await,
        ToolBody::DescribeLogDirs(body) => log_dirs::begin(frontend, head, body).boxed().await,
        ToolBody::ElectLeaders(body) => elect::begin(frontend, head, body).boxed().await,
        ToolBody::AlterPartitionReassignments(body) => {
            reassign::alter(frontend, head, &body).boxed().await
        }
        ToolBody::ListPartitionReassignments(body) => reassign::list(frontend, head, &body),
        ToolBody::DescribeUserScramCredentials(body) => users::describe(frontend, &head, &body),
        ToolBody::AlterUserScramCredentials(body) => {
            users::alter(frontend, &head, &body).boxed().await
        }
        ToolBody::DescribeQuorum(body) => quorum::begin(frontend, head, &body).boxed().await,
        ToolBody::UpdateFeatures(body) => features::begin(frontend, head, &body).boxed().await,
        ToolBody::DescribeProducers(body) => producers::begin(frontend, head, body).boxed().await,
        ToolBody::UnregisterBroker(body) => unregister::begin(frontend, head, &body).boxed().await,
        ToolBody::DescribeTransactions(body) => {
            transactions::describe(frontend, head, body).boxed().await
        }
        ToolBody::ListTransactions(body) => transactions::list(frontend, head, &body).boxed().await,
        ToolBody::WriteTxnMarkers(body) => markers::begin(frontend, head, &body).boxed().await,
        ToolBody::GetTelemetrySubscriptions(body) => telemetry::subscriptions(head, &body),
        ToolBody::PushTelemetry(body) => telemetry::push(head, &body),
        ToolBody::ListConfigResources(body) => config_resources::begin(frontend, head, &body),
        ToolBody::DescribeTopicPartitions(body) => {
            describe_partitions::begin(frontend, local, head, &body)
        }
    }
}
