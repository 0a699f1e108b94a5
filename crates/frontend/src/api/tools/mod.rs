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
use walrus_wire::AdminBody;

use super::{Head, metadata};
use crate::{
    frontend::Frontend,
    net::{local_endpoint::LocalEndpoint, replies::Reply},
};

/// Dispatches one request.
pub async fn begin(
    frontend: &Arc<Frontend>,
    local: LocalEndpoint,
    head: Head,
    body: AdminBody,
) -> Reply {
    if let Err(refusal) = head.access.cluster()
        && let Some(reply) = denied::respond(&head, &body, &refusal)
    {
        return reply;
    }
    // Boxed, because one function with all handlers in it takes seconds to compile.
    match body {
        AdminBody::DescribeAcls(body) => acls::describe(frontend, &head, &body),
        AdminBody::CreateAcls(body) => acls::create(frontend, &head, &body).boxed().await,
        AdminBody::DeleteAcls(body) => acls::delete(frontend, &head, &body).boxed().await,
        AdminBody::DescribeClientQuotas(body) => quotas::describe(frontend, &head, &body),
        AdminBody::AlterClientQuotas(body) => quotas::alter(frontend, &head, &body).boxed().await,
        AdminBody::DescribeLogDirs(body) => log_dirs::begin(frontend, head, body).boxed().await,
        AdminBody::ElectLeaders(body) => elect::begin(frontend, head, body).boxed().await,
        AdminBody::AlterPartitionReassignments(body) => {
            reassign::alter(frontend, head, &body).boxed().await
        }
        AdminBody::ListPartitionReassignments(body) => reassign::list(frontend, head, &body),
        AdminBody::DescribeUserScramCredentials(body) => users::describe(frontend, &head, &body),
        AdminBody::AlterUserScramCredentials(body) => {
            users::alter(frontend, &head, &body).boxed().await
        }
        AdminBody::DescribeQuorum(body) => quorum::begin(frontend, head, &body).boxed().await,
        AdminBody::UpdateFeatures(body) => features::begin(frontend, head, &body).boxed().await,
        AdminBody::DescribeProducers(body) => producers::begin(frontend, head, body).boxed().await,
        AdminBody::UnregisterBroker(body) => unregister::begin(frontend, head, &body).boxed().await,
        AdminBody::DescribeTransactions(body) => {
            transactions::describe(frontend, head, body).boxed().await
        }
        AdminBody::ListTransactions(body) => {
            transactions::list(frontend, head, &body).boxed().await
        }
        AdminBody::WriteTxnMarkers(body) => markers::begin(frontend, head, &body).boxed().await,
        AdminBody::GetTelemetrySubscriptions(body) => telemetry::subscriptions(head, &body),
        AdminBody::PushTelemetry(body) => telemetry::push(head, &body),
        AdminBody::ListConfigResources(body) => config_resources::begin(frontend, head, &body),
        AdminBody::DescribeTopicPartitions(body) => {
            metadata::describe(frontend, local, head, &body)
        }
    }
}
