//! Settles which of two sites changes schemas and access, and ends the handover after a demotion.
//! `walrus_link::roles` decides.

use walrus_broker::{Broker, INTERNAL_TOPICS};
use walrus_link::{
    access::Copied,
    report::LinkReport,
    roles::{RoleTrouble, Sites},
};
use walrus_metadata::{
    Feature, LinkChange, Metadata, Topic, TopicStep,
    link::{SiteRole, Stage},
};
use walrus_types::limits::CHANGES_PER_COMMAND_MAX;

use crate::{
    access, schemas,
    source::{Contact, Halt, Source},
    state::Links,
    survey::Survey,
};

/// What a link knows about both clusters, except for the registry and the access of the source.
pub fn sites(
    metadata: &Metadata,
    source: &Source,
    survey: &Survey<'_>,
    back: Option<&LinkReport>,
) -> Sites {
    let topics = metadata.topics_of_link(&source.name);
    let promoted = topics.iter().filter(|(_, linked)| linked.stage != Stage::Mirror).count();
    let is_written_here = |topic: &Topic| {
        topic.mirrored_by().is_none()
            && source.settings.topics.matches(&topic.name)
            && !INTERNAL_TOPICS.contains(&&*topic.name)
    };
    Sites {
        role: metadata.link(&source.name).and_then(|link| link.role),
        source_role: back.and_then(|back| back.role),
        // The mirrors that a round is about to create count already.
        mirrors: survey.mirrored.len(),
        written_here: metadata.topics().filter(|topic| is_written_here(topic)).count(),
        promoted,
        mirrors_at_source: survey.mirrored_from_here.len(),
        source_has_schemas: false,
        copies_access: source.settings.access != Copied::default(),
        removes_access: false,
    }
}

/// [`sites`], with all that decides the first role of a link.
pub async fn inquire(
    broker: &Broker,
    metadata: &Metadata,
    source: &Source,
    survey: &Survey<'_>,
    back: Option<&LinkReport>,
) -> Result<Sites, Halt> {
    let mut sites = sites(metadata, source, survey, back);
    if sites.role.is_some() {
        return Ok(sites);
    }
    if sites.first_role().is_none() && source.settings.registry.is_some() {
        sites.source_has_schemas = schemas::subject_count(source).await? > 0;
    }
    if sites.first_role() == Some(SiteRole::Standby) && sites.copies_access {
        sites.removes_access = access::plan(broker, source).await?.removals().next().is_some();
    }
    Ok(sites)
}

/// Gives the link the role that fits both clusters. `before` is the metadata from before the
/// `survey`, so that no demotion can have overtaken what the source has said.
///
/// Returns what is wrong with the roles of the two sites, if they matter.
pub(crate) async fn settle(
    links: &Links,
    source: &Source,
    contact: &Contact,
    survey: &Survey<'_>,
    before: &Metadata,
) -> Result<Option<RoleTrouble>, Halt> {
    let broker = &links.broker;
    if !before.features().allows(Feature::SecondSite) {
        return Ok(None);
    }
    let back = contact.link_back(broker).await?;
    let sites = inquire(broker, before, source, survey, back.as_ref()).await?;
    let settled = sites.settled();
    if settled != sites.role
        && let Some(to) = settled
    {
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
    let Some(ours) = settled else {
        return Ok(sites.first_role().map(|_| RoleTrouble::NeedsConsent));
    };
    if !matters {
        return Ok(None);
    }
    let Some(theirs) = sites.source_role else { return Ok(None) };
    Ok(match (ours == SiteRole::Active, theirs == SiteRole::Active) {
        (true, true) => Some(RoleTrouble::BothActive),
        (false, false) => Some(RoleTrouble::NoneActive),
        _ => None,
    })
}

/// Makes a demoted site the standby if its source is promoted, without waiting for the next round.
pub(crate) async fn end_handover(links: &Links, source: &Source) -> Result<(), Halt> {
    let from = of(links, source);
    if from != Some(SiteRole::HandingOver) {
        return Ok(());
    }
    let broker = &links.broker;
    let back = source.contact(broker).await?.link_back(broker).await?;
    if back.is_some_and(|back| back.role == Some(SiteRole::Active)) {
        source.propose(broker, LinkChange::Role { from, to: SiteRole::Standby }).await?;
    }
    Ok(())
}

/// The role of a link now.
pub(crate) fn of(links: &Links, source: &Source) -> Option<SiteRole> {
    links.broker.metadata().link(&source.name)?.role
}
