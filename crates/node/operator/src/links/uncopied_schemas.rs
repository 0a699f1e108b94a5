//! Notices that a link copies records with schema ids, but not their registry, or that ids collide.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::{
    finding::{Finding, FindingCode},
    health::Severity,
    topic::listed,
};
use walrus_broker::Broker;
use walrus_diagnosis::health::links;
use walrus_kafka_client::Topic;
use walrus_link::{
    report::Document,
    schemas::{Summary, topic_of},
};
use walrus_links::{
    schema_ids,
    source::{Contact, Halt, Source},
};
use walrus_metadata::link::REGISTRY;

use super::status;
use crate::Operator;

/// Whether the records of each topic that has been read carry schema ids.
pub(super) type Samples = BTreeMap<String, bool>;

/// The findings about these topics of the source. Each call reads a few more of them.
pub(super) async fn findings(
    broker: &Broker,
    source: &Source,
    contact: &Contact,
    topics: &[&Topic],
    samples: &mut Samples,
) -> Result<Vec<Finding>, Halt> {
    if source.settings.registry.is_some() {
        // The rounds warn of each subject that a collision holds up. This note outlasts their way out.
        let (ours, theirs) = summaries(broker, contact).await;
        let collisions = collisions(source, &ours, &theirs);
        return Ok(Vec::from_iter(
            collisions.map(|found| Finding { severity: Severity::Note, ..found }),
        ));
    }
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    let names: BTreeSet<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
    samples.retain(|name, _| names.contains(name.as_str()));
    let unread: Vec<&Topic> =
        topics.iter().copied().filter(|topic| !samples.contains_key(&topic.name)).collect();
    samples.extend(schema_ids::sample(contact, &unread).await?);

    let (ours, theirs) = summaries(broker, contact).await;
    let mut with_ids: BTreeSet<&str> =
        samples.iter().filter(|(_, has_ids)| **has_ids).map(|(name, _)| name.as_str()).collect();
    let mut lacking = BTreeSet::new();
    for subject in theirs.0.keys() {
        let Some(topic) = topic_of(subject).filter(|topic| names.contains(topic)) else { continue };
        with_ids.remove(topic);
        // An import may have brought the schemas here.
        if !ours.has_versions_of(&theirs, subject) {
            lacking.insert(topic);
        }
    }

    let is_builtin = !lacking.is_empty();
    let affected = listed(lacking.union(&with_ids).map(|name| (*name).to_owned()), "");
    if affected.is_empty() {
        return Ok(Vec::new());
    }
    let mut findings = vec![links::without_schemas(&source.name, &affected, is_builtin)];
    findings.extend(collisions(source, &ours, &theirs));
    Ok(findings)
}

/// Whether a link may have copied records of this topic whose ids mean other schemas here.
pub(crate) async fn may_be_in(operator: &Operator, topic: &str) -> bool {
    let metadata = operator.broker.metadata();
    let Some(linked) = metadata.topic_named(topic).and_then(|topic| topic.linked()) else {
        return false;
    };
    let Some(link) = metadata.link(&linked.link) else { return false };
    if !link.settings.contains_key(REGISTRY) {
        return true;
    }
    // Only the controller knows of conflicts.
    let Ok(links) = status::list(operator).await else { return true };
    let of_link = links.items.iter().filter(|status| status.link == linked.link);
    let mut findings = of_link.flat_map(|status| &status.findings);
    findings.any(|finding| finding.code == FindingCode::LinkSchemaConflict)
}

/// Our registry and that of the source, which is empty if the link may not see it.
async fn summaries(broker: &Broker, contact: &Contact) -> (Summary, Summary) {
    let theirs = contact.document(Document::Schemas).await.ok().flatten().unwrap_or_default();
    (Summary::of(broker.metadata().schemas()), theirs)
}

fn collisions(source: &Source, ours: &Summary, theirs: &Summary) -> Option<Finding> {
    let ids = listed(ours.collisions(theirs).into_iter(), "");
    (!ids.is_empty()).then(|| links::colliding_ids(&source.name, &ids))
}
