//! Dispatches a request to its handler.

mod changes;
mod configs;
mod delete_records;
mod describe_cluster;
mod describe_partitions;
mod groups;
mod tools;
mod topics;

use std::sync::Arc;

use futures::{FutureExt as _, future::BoxFuture};
use walrus_frontend::{
    Frontend,
    api::{Head, refuse},
    audit::Event,
    net::{client::Client, replies::Reply},
};
use walrus_wire::{AdminBody, Api, CheckedBody};

/// Processes one request until the next one of the connection may start.
pub fn begin<'a>(
    frontend: &'a Arc<Frontend>,
    client: &'a Client,
    head: Head,
    body: CheckedBody,
) -> BoxFuture<'a, Reply> {
    let ready = |reply| std::future::ready(reply).boxed();
    let body = match body.decode() {
        Ok(body) => body,
        Err(refused) => return ready(refuse(frontend, client, refused)),
    };
    audit_change(frontend, client, head.api, &body);
    match body {
        AdminBody::CreateTopics(body) => topics::create(frontend, head, body).boxed(),
        AdminBody::DeleteTopics(body) => topics::delete(frontend, head, body).boxed(),
        AdminBody::CreatePartitions(body) => topics::add_partitions(frontend, head, body).boxed(),
        AdminBody::DeleteRecords(body) => delete_records::begin(frontend, head, body).boxed(),
        AdminBody::DescribeGroups(body) => groups::describe(frontend, head, body).boxed(),
        AdminBody::ConsumerGroupDescribe(body) => {
            groups::consumer_describe(frontend, head, body).boxed()
        }
        AdminBody::ListGroups(body) => groups::list(frontend, head, body).boxed(),
        AdminBody::DeleteGroups(body) => groups::delete(frontend, head, body).boxed(),
        AdminBody::OffsetDelete(body) => groups::delete_offsets(frontend, head, body).boxed(),
        AdminBody::DescribeConfigs(body) => ready(configs::describe(frontend, head, body)),
        AdminBody::AlterConfigs(body) => configs::alter(frontend, head, body).boxed(),
        AdminBody::IncrementalAlterConfigs(body) => {
            configs::alter_incrementally(frontend, head, body).boxed()
        }
        AdminBody::DescribeCluster(body) => {
            ready(describe_cluster::begin(frontend, client, head, &body))
        }
        AdminBody::Tool(body) => tools::begin(frontend, client.local, head, body).boxed(),
    }
}

fn audit_change(frontend: &Frontend, client: &Client, api: Api, body: &AdminBody) {
    if !frontend.audit.is_on() {
        return;
    }
    let Some(resource) = &changes::subjects(body) else { return };
    let event = Event {
        event: "request",
        result: "ok",
        principal: &client.session.identity().principal,
        address: Some(client.peer.ip().to_canonical()),
        method: &format!("{api:?}"),
        resource,
        ..Event::default()
    };
    frontend.audit.record(frontend.clock.now(), event);
}
