//! Reads the ACLs and quotas of a Kafka cluster, and the subjects of the registry of its context.

use std::sync::Arc;

use walrus_admin_api::{definition::Definition, schema::Subjects};
use walrus_admin_client::Client;
use walrus_kafka_client::{Error, ResponseError};

use super::{client_ports::ClientPorts, records};
use crate::model::unread::Part;

/// The definition has nothing else. A part that cannot be read is left out with the reason.
pub(super) async fn read(client: &Client) -> Result<Arc<Definition>, String> {
    let kafka = records::connect(client, &ClientPorts::default())
        .await
        .map_err(|error| error.why)?
        .only_looking();
    let (acls, quotas, schemas) = tokio::join!(kafka.acls(), kafka.quotas(), schemas(client));
    let mut definition = Definition::default();
    match acls {
        Ok(acls) => definition.acls.extend(acls),
        Err(why) => Part::Acls.leave_out(&mut definition, &reason(&why, "Describe")),
    }
    match quotas {
        Ok(quotas) => definition.quotas = quotas,
        Err(why) => Part::Quotas.leave_out(&mut definition, &reason(&why, "DescribeConfigs")),
    }
    definition.quotas.sort_by(|one, other| one.entity.cmp(&other.entity));
    match schemas {
        Ok(schemas) => definition.schemas = schemas,
        Err(why) => Part::Schemas.leave_out(&mut definition, &why),
    }
    Ok(Arc::new(definition))
}

/// `operation` is the permission on the cluster that the request needs.
fn reason(error: &Error, operation: &str) -> String {
    match error.code() {
        Some(ResponseError::ClusterAuthorizationFailed) => {
            format!("this needs the permission {operation} on the cluster")
        }
        Some(ResponseError::SecurityDisabled) => "the cluster has no authorizer".to_owned(),
        _ => error.to_string(),
    }
}

async fn schemas(client: &Client) -> Result<Subjects, String> {
    if client.credentials().settings().registry.is_none() {
        return Err("the context has no registry".to_owned());
    }
    let registry = client.registry().map_err(|why| why.to_string())?;
    let mut subjects = registry.all("", |_, _| {}).await.map_err(|why| why.to_string())?;
    subjects.retain(|_, subject| !subject.config.is_empty() || !subject.versions.is_empty());
    Ok(subjects)
}
