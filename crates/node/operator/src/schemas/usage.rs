//! Which schemas producers use, and whose records fail the validation.

use std::collections::BTreeMap;

use walrus_admin_api::{finding::Finding, schema::InvalidRecords, topic::TopicStatus};
use walrus_diagnosis::health::reported;
use walrus_frontend::net::tally::Tally;
use walrus_metadata::schemas::{SchemaId, Schemas};
use walrus_registry::{Meaning, SubjectName};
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
    for (topic, part, tag) in &tally.schemas {
        let Some(status) = topics.get_mut(topic) else { continue };
        let usual = SubjectName::new(state, &format!("{}-{}", status.topic, part.name()));
        let label = match usual.meaning(*tag) {
            Meaning::Version((subject, version), id) => {
                format!("{subject}@{version} (id {})", id.number)
            }
            Meaning::Ambiguous(_) => {
                format!("{} in one of several contexts ({tag})", usual.subject())
            }
            Meaning::Unrelated(id) => unrelated_label(state, &id),
            Meaning::Unknown => format!("deleted ({tag})"),
        };
        status.schemas.entry(label).or_default().insert(client.to_owned());
    }
    for (topic, (records, why)) in &tally.invalid {
        let Some(status) = topics.get_mut(topic) else { continue };
        status
            .invalid
            .insert(client.to_owned(), InvalidRecords { records: *records, why: why.to_string() });
    }
}

/// Names a schema that the subject of the topic lacks. Nothing in the record says that the producer
/// has meant this context, so the label says so if another one has the number too.
fn unrelated_label(state: &Schemas, id: &SchemaId) -> String {
    let number = id.number;
    let Some((subject, version)) = state.uses(id).next() else {
        return format!("deleted (schema {number})");
    };
    let is_in_another_context = state.last_ids().iter().any(|(context, _)| {
        *context != id.context && state.get(&SchemaId::new(context, number)).is_some()
    });
    let doubt = if is_in_another_context { ", unless it is of another context" } else { "" };
    format!("{subject}@{version} (id {number}{doubt})")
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
