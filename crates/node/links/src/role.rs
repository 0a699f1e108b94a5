//! Settles which of two sites changes schemas and access, and ends the handover after a demotion.
//! `walrus_link::roles` decides.

use walrus_link::{access::Copied, report::LinkReport, roles::Sites};
use walrus_metadata::{
    Feature, LinkChange, Metadata, TopicStep,
    link::{SiteRole, Stage},
};
use walrus_types::limits::CHANGES_PER_COMMAND_MAX;

use crate::{
    schemas,
    source::{Contact, Halt, Source},
    state::Links,
    survey::Survey,
};

/// What a link knows about both clusters, except for the registry of the source.
pub fn sites(
    metadata: &Metadata,
    source: &Source,
    survey: &Survey<'_>,
    back: Option<&LinkReport>,
) -> Sites {
    let topics = metadata.topics_of_link(&source.name);
    let mirrors = topics.iter().filter(|(_, linked)| linked.stage == Stage::Mirror).count();
    Sites {
        role: metadata.link(&source.name).and_then(|link| link.role),
        source_role: back.and_then(|back| back.role),
        mirrors,
        promoted: topics.len() - mirrors,
        mirrors_at_source: survey.mirrored_from_here.len(),
        source_has_schemas: false,
        copies_access: source.settings.access != Copied::default(),
    }
}

/// Gives the link the role that fits both clusters. `before` is the metadata from before the
/// `survey`, so that no demotion can have overtaken what the source has said.
///
/// Returns the role that both sites have, if they have the same one and it matters to both.
pub(crate) async fn settle(
    links: &Links,
    source: &Source,
    contact: &Contact,
    survey: &Survey<'_>,
    before: &Metadata,
) -> Result<Option<SiteRole>, Halt> {
    let broker = &links.broker;
    if !before.features().allows(Feature::SecondSite) {
        return Ok(None);
    }
    let back = contact.link_back(broker).await?;
    let mut sites = sites(before, source, survey, back.as_ref());
    // The mirrors that this round is about to create count already.
    sites.mirrors = sites.mirrors.max(survey.mirrored.len());
    if sites.settled().is_none() && source.settings.registry.is_some() {
        sites.source_has_schemas = schemas::subject_count(source).await? > 0;
    }
    let settled = sites.settled();
    if let Some(to) = settled.filter(|_| settled != sites.role) {
        source.propose(broker, LinkChange::Role { from: sites.role, to }).await?;
    }

    let mut handed_over = Vec::new();
    for (topic, linked) in before.topics_of_link(&source.name) {
        if linked.demotion.owns_configs && !survey.mirrored_from_here.contains(&*topic.name) {
            handed_over.push(topic.name.to_string());
        }
    }
    for names in handed_over.chunks(CHANGES_PER_COMMAND_MAX) {
        let change = LinkChange::Topics(names.to_vec(), TopicStep::HandOverConfigs);
        source.propose(broker, change).await?;
    }
    let matters = source.settings.has_role() && back.is_some_and(|back| back.has_role);
    Ok(settled.filter(|_| matters && settled == sites.source_role))
}

/// The role of a link now.
pub(crate) fn of(links: &Links, source: &Source) -> Option<SiteRole> {
    links.broker.metadata().link(&source.name)?.role
}
