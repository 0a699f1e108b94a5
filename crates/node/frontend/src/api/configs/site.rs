//! The documents that links of other clusters read as configs of this cluster.

use walrus_link::{
    access,
    report::{Document, LinkReport},
    schemas::Summary,
};
use walrus_security::{CLUSTER, Operation, ResourceType};
use walrus_wire::kafka_protocol::{
    error::ResponseError, messages::describe_configs_request::DescribeConfigsResource,
};

use super::{
    Resource,
    show::{self, ConfigView},
};
use crate::{Frontend, access::Access, codes::Refusal};

/// The document that a request asks for. Tools that list all configs get none.
pub(super) fn asked_for(
    resource: &Resource<'_>,
    asked: &DescribeConfigsResource,
) -> Option<Document> {
    match (resource, asked.configuration_keys.as_deref()) {
        (Resource::Node(None), Some([key])) => Document::named(key),
        _ => None,
    }
}

/// A denial is not logged, because links also ask just to compare, with whatever user they have.
pub(super) fn shown(
    frontend: &Frontend,
    access: &Access,
    document: Document,
) -> Result<ConfigView, Refusal> {
    let needed = match document {
        // It has only names of topics that the client may see.
        Document::Links => None,
        Document::Schemas | Document::Access => Some(Operation::Describe),
        // This permission already lets a client replace every password.
        Document::AccessWithKeys => Some(Operation::Alter),
    };
    if let Some(operation) = needed
        && !access.may(operation, ResourceType::Cluster, CLUSTER)
    {
        let why = format!("the user needs the permission to {operation} the cluster");
        return Err(Refusal::new(ResponseError::ClusterAuthorizationFailed, why));
    }
    let metadata = &frontend.broker.metadata();
    let json = match document {
        Document::Links => serde_json::to_string(&link_reports(frontend, access)),
        Document::Schemas => serde_json::to_string(&Summary::of(metadata.schemas())),
        Document::Access => serde_json::to_string(&access::Access::of(metadata).without_keys()),
        Document::AccessWithKeys => serde_json::to_string(&access::Access::of(metadata)),
    };
    Ok(show::document(document.config(), json.expect("plain data can always be encoded")))
}

fn link_reports(frontend: &Frontend, access: &Access) -> Vec<LinkReport> {
    let sees = |topic: &str| access.may(Operation::Describe, ResourceType::Topic, topic);
    let mut reports = LinkReport::all(&frontend.broker.metadata(), sees);
    let Some(links) = frontend.links() else { return reports };
    for report in &mut reports {
        report.problem = links.problem(&report.name);
        // An error may name addresses, users and any topic.
        if let Some(problem) = &mut report.problem
            && !access.may(Operation::Describe, ResourceType::Cluster, CLUSTER)
        {
            "walrusctl link status there says why".clone_into(problem);
        }
    }
    reports
}
