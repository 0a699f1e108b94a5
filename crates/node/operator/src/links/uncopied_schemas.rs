//! Notices that a link copies records with schema ids, but not their registry.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::{finding::Finding, topic::listed};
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
    if source.settings.registry.is_some() || topics.is_empty() {
        return Ok(Vec::new());
    }
    let names: BTreeSet<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
    samples.retain(|name, _| names.contains(name.as_str()));
    let unread: Vec<&Topic> =
        topics.iter().copied().filter(|topic| !samples.contains_key(&topic.name)).collect();
    samples.extend(schema_ids::sample(contact, &unread).await?);

    // Without the permission for the summary, the records alone decide.
    let theirs: Summary =
        contact.document(Document::Schemas).await.ok().flatten().unwrap_or_default();
    let ours = Summary::of(broker.metadata().schemas());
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
    let collisions = listed(ours.collisions(&theirs).into_iter(), "");
    if !collisions.is_empty() {
        findings.push(links::colliding_ids(&source.name, &collisions));
    }
    Ok(findings)
}
