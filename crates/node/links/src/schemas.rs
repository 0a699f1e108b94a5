//! Copies the schema registry of a link's source, with its ids. `schemas/plan.rs` decides what
//! changes here. No id is ever deleted, because mirrors may still have records with it.

mod moves;
mod plan;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::Duration,
};

use serde::de::IgnoredAny;
use tokio::time::{Instant, timeout};
use walrus_admin_api::{event::Severity, schema::Subjects};
use walrus_broker::node_events;
use walrus_frontend::{compilations, schema_edits::subjects};
use walrus_host::spawn_blocking;
use walrus_link::{report::Document, schemas::Summary, settings::Patterns};
use walrus_metadata::{link::SiteRole, schemas::DIVERGED};
use walrus_registry::Request;
use walrus_schema_client::{Error, Registry};

use self::plan::{CopyPlan, SourceSubjects};
use crate::{
    role,
    source::{Halt, Source},
    state::Links,
};

/// The wait for one URL of a registry that has further ones.
const PROBE_MAX: Duration = Duration::from_secs(2);
const HTTP_SERVER_ERROR: u16 = 500;

/// The subjects that cannot be copied, each with the reason.
pub type Conflicts = BTreeMap<String, String>;

/// Which subjects a link copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scope {
    All,
    /// Those in which the standby keeps the ids that it gave out before a failover. The records
    /// with these ids come here through `TOPIC.diverged`.
    Diverged,
}

/// Returns when everything is here that the source had at this call, except for the conflicts.
/// Calls that wait for the same copy share the next one.
pub async fn copy(links: &Links, source: &Source) -> Result<Conflicts, Halt> {
    let called = Instant::now();
    let mut last_began = links.schemas_copied.lock().await;
    let Some(scope) = scope(links, source) else { return Ok(Conflicts::new()) };
    if last_began.is_some_and(|began| began > called) {
        return Ok(links.schema_conflicts.lock().clone());
    }
    let began = Instant::now();
    let theirs = Box::pin(read(links, source, scope)).await?;
    let ours = links.broker.metadata().schemas().clone();
    let wanted = source.settings.subjects.clone();
    let planned = compilations::run(move || CopyPlan::of(ours, theirs, &wanted)).await;
    let plan = planned.map_err(|why| Halt::Other(why.to_string()))?;
    // After a failover, clients may have changed what the source has shown before it.
    if self::scope(links, source) != Some(scope) {
        return Ok(Conflicts::new());
    }
    links.broker.change_schemas(plan.changes).await.map_err(Halt::Other)?;
    for subject in plan.replaced {
        let message = format!(
            "link {} has removed versions of subject {subject} that its source does not have; \
             their ids still resolve, in the subject {subject}{DIVERGED}",
            source.name
        );
        node_events::add_own(&links.broker, Severity::Warn, message);
    }
    links.schema_conflicts.lock().clone_from(&plan.conflicts);
    *last_began = Some(began);
    Ok(plan.conflicts)
}

fn scope(links: &Links, source: &Source) -> Option<Scope> {
    source.settings.registry.as_ref()?;
    match role::of(links, source) {
        Some(SiteRole::Active) => Some(Scope::Diverged),
        Some(SiteRole::HandingOver) => None,
        Some(SiteRole::Standby) | None => {
            (links.broker.metadata().schema_link() == Some(&source.name)).then_some(Scope::All)
        }
    }
}

/// Reads the subjects that may differ from those here.
async fn read(links: &Links, source: &Source, scope: Scope) -> Result<SourceSubjects, Halt> {
    // The summary only saves requests, so a source that does not show one is read in full.
    let summary = summary(links, source).await.ok().flatten();
    if summary.is_none() && scope == Scope::Diverged {
        return Ok(SourceSubjects::default());
    }
    let metadata = links.broker.metadata();
    let has_summary = summary.is_some();
    let summed = spawn_blocking(move || {
        let state = metadata.schemas();
        let known = if has_summary { Subjects::new() } else { subjects(state) };
        (Summary::of(state), known)
    });
    let (ours, known) = summed.await.map_err(failed)?;
    let is_wanted = |name: &String| {
        let is_covered = summary
            .as_ref()
            .is_some_and(|theirs| theirs.0.contains_key(name) && ours.covers(theirs, name));
        let is_in_scope = scope == Scope::All || name.ends_with(DIVERGED);
        is_in_scope && !is_covered && (name.is_empty() || source.settings.subjects.matches(name))
    };
    // A registry does not list a subject that has only a config.
    let mut names: BTreeSet<String> =
        summary.iter().flat_map(|theirs| theirs.0.keys().cloned()).collect();
    if scope == Scope::Diverged && !names.iter().any(is_wanted) {
        return Ok(SourceSubjects::default());
    }
    let mut surplus = BTreeSet::new();
    if scope == Scope::All
        && let Some(theirs) = &summary
    {
        surplus = with_surplus(links, source, &ours, theirs).await?;
    }
    let registry = connect(source).await?;
    names.extend(registry.scopes("").await.map_err(failed)?);
    names.retain(is_wanted);
    names.extend(surplus.iter().cloned());
    let mut read = registry.subjects(names, &known, |_, _| {}).await.map_err(failed)?;
    for (name, subject) in &mut read.subjects {
        // A registry adds the values that a subject inherits.
        if let Some(summed) = summary.as_ref().and_then(|theirs| theirs.0.get(name)) {
            subject.config.clone_from(&summed.config);
        } else if surplus.contains(name) && subject.versions.is_empty() {
            subject.config.clear();
        }
    }
    let denied = read.denied.into_iter().map(|(name, why)| (name, why.to_string())).collect();
    Ok(SourceSubjects { subjects: read.subjects, denied, surplus })
}

/// The subjects of which only this site has a version or a config, although the two sites are meant
/// to be equal. In a migration, a cluster may have subjects of its own.
async fn with_surplus(
    links: &Links,
    source: &Source,
    ours: &Summary,
    theirs: &Summary,
) -> Result<BTreeSet<String>, Halt> {
    let has_surplus = |name: &&String| {
        !theirs.covers(ours, name)
            && !name.ends_with(DIVERGED)
            && source.settings.subjects.matches(name)
    };
    let mut names: BTreeSet<String> = ours.0.keys().filter(has_surplus).cloned().collect();
    // Registries whose ids collide have never been copies of each other.
    if names.is_empty() || !ours.collisions(theirs).is_empty() {
        return Ok(BTreeSet::new());
    }
    let back = source.contact(&links.broker).await?.link_back(&links.broker).await?;
    let back = back.filter(|back| back.role == Some(SiteRole::Active));
    let Some(copied_back) = back.and_then(|back| back.subjects).map(Patterns) else {
        return Ok(BTreeSet::new());
    };
    names.retain(|name| copied_back.matches(name));
    Ok(names)
}

/// The summary of the registry that is built into the source, if that is Walrus.
pub async fn summary(links: &Links, source: &Source) -> Result<Option<Summary>, Halt> {
    source.contact(&links.broker).await?.document(Document::Schemas).await
}

/// Copies the schemas at once if a request names an id that the source has. A consumer of a mirror
/// may ask for an id before the next round has copied it.
pub async fn fetch(links: &Links, request: &Request) -> Result<(), String> {
    let metadata = links.broker.metadata();
    let source = metadata.schema_link().and_then(|name| links.source(&metadata, name));
    let Some((source, path)) = source.zip(request.by_id_elsewhere()) else { return Ok(()) };
    let fetched = async {
        let registry = connect(&source).await?;
        let exists = registry.find::<IgnoredAny>(&path).await.map_err(failed)?.is_some();
        drop(registry);
        if exists {
            role::end_handover(links, &source).await?;
            copy(links, &source).await?;
        }
        Ok::<(), Halt>(())
    };
    Box::pin(fetched).await.map_err(|why| format!("link {}: {why}", source.name))
}

/// The number of subjects in the registry of a link.
pub async fn subject_count(source: &Source) -> Result<usize, Halt> {
    let subjects = connect(source).await?.get::<Vec<IgnoredAny>>("/subjects").await;
    Ok(subjects.map_err(failed)?.len())
}

/// The first URL of the setting `registry` that responds.
async fn connect(source: &Source) -> Result<Registry, Halt> {
    let urls = source.settings.registry.as_deref().unwrap_or_default();
    let (earlier, last) = urls.rsplit_once(',').unwrap_or(("", urls));
    for url in earlier.split_terminator(',') {
        let registry = registry_at(source, url).await?;
        let probe = timeout(PROBE_MAX, registry.get::<IgnoredAny>("/config")).await;
        // A rejection for lack of a permission shows that the registry works too.
        if matches!(probe, Ok(Ok(_) | Err(Error::Refused { status: ..HTTP_SERVER_ERROR, .. }))) {
            return Ok(registry);
        }
    }
    registry_at(source, last).await
}

async fn registry_at(source: &Source, url: &str) -> Result<Registry, Halt> {
    let url = url.trim().to_owned();
    let properties = source.settings.registry_config.clone();
    let read = move || Registry::at(&url, properties.as_deref().map(Path::new));
    spawn_blocking(read).await.map_err(failed)?.map_err(failed)
}

fn failed(why: impl std::fmt::Display) -> Halt {
    Halt::Other(format!("at the schema registry of the source: {why}"))
}
