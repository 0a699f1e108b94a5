//! Which schemas producers use, and whose records fail the validation.

use std::collections::BTreeMap;

use walrus_admin_api::{finding::Finding, schema::InvalidRecords, topic::TopicStatus};
use walrus_diagnosis::health::reported;
use walrus_frontend::net::tally::Tally;
use walrus_metadata::schemas::{SchemaId, Schemas};
use walrus_types::TopicId;

use crate::{Operator, windows::Window};

const FINDINGS_MAX: usize = 10;

/// Adds the schemas and the invalid records that one client has sent to the status of its topics.
pub(crate) fn add(
    topics: &mut BTreeMap<TopicId, TopicStatus>,
    state: &Schemas,
    client: &str,
    tally: &Tally,
) {
    for (topic, part, id) in &tally.schemas {
        let Some(status) = topics.get_mut(topic) else { continue };
        let usual = format!("{}-{}", status.topic, part.name());
        let id = SchemaId::new("", *id);
        // Several subjects may have the schema. The one that is named after the topic is preferred.
        let registered = state
            .version_with(&usual, &id)
            .map(|version| (usual.into(), version))
            .or_else(|| state.uses(&id).next().cloned());
        let name = registered.map_or_else(
            || "deleted".to_owned(),
            |(subject, version)| format!("{subject}@{version}"),
        );
        status.schemas.entry(format!("{name} (id {id})")).or_default().insert(client.to_owned());
    }
    for (topic, (records, why)) in &tally.invalid {
        let Some(status) = topics.get_mut(topic) else { continue };
        status
            .invalid
            .insert(client.to_owned(), InvalidRecords { records: *records, why: why.to_string() });
    }
}

/// One finding for each topic whose records have failed the validation lately.
pub(crate) fn findings(operator: &Operator) -> Vec<Finding> {
    if operator.frontend.validator.invalid() == 0 {
        return Vec::new();
    }
    let metadata = operator.broker.metadata();
    let clients = operator.windows.lock().clients(Window::Now);
    let mut examples = BTreeMap::new();
    for (client, tally) in &clients.0 {
        for (topic, (_, why)) in &tally.invalid {
            examples.insert(topic, (client, why));
        }
    }
    let each = examples.into_iter().filter_map(|(topic, (client, why))| {
        Some(reported::invalid_records(&metadata.topic(*topic)?.name, client, why))
    });
    each.take(FINDINGS_MAX).collect()
}
