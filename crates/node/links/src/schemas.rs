//! Copies the schema registry of a link's source, with its ids. Nothing is deleted permanently,
//! because mirrors may still have records with those ids.

use std::path::Path;

use serde::de::IgnoredAny;
use tokio::{task::spawn_blocking, time::Instant};
use walrus_admin_api::schema::{self, Subjects};
use walrus_frontend::schema_edits::{planned, subjects};
use walrus_link::settings::Settings;
use walrus_metadata::schemas::{SchemaChange, Schemas};
use walrus_registry::{Request, settings};
use walrus_schema_client::Registry;

use crate::{
    source::{Halt, Source},
    state::Links,
};

/// Returns when all is here that the source had at this call. Calls that wait share one pass.
pub async fn copy(links: &Links, source: &Source) -> Result<(), Halt> {
    let called = Instant::now();
    let broker = &links.broker;
    if broker.metadata().schema_link() != Some(&source.name) {
        return Ok(());
    }
    let mut last = links.schemas_copied.lock().await;
    if last.is_some_and(|began| began > called) {
        return Ok(());
    }
    let began = Instant::now();
    let ours = broker.metadata().schemas().clone();
    let (known, ours) = spawn_blocking(move || (subjects(&ours), ours)).await.map_err(failed)?;
    let theirs = connect(source).await?.all("", &known, |_, _| {}).await.map_err(failed)?;
    let (changes, refused) =
        spawn_blocking(move || plan(ours, &known, theirs)).await.map_err(failed)?;
    broker.change_schemas(changes).await.and(refused).map_err(Halt::Other)?;
    *last = Some(began);
    Ok(())
}

/// A consumer of a mirror may ask for an id before the next pass.
pub async fn fetch(links: &Links, request: &Request) -> Result<(), String> {
    let metadata = links.broker.metadata();
    let source = metadata.schema_link().and_then(|name| links.source(&metadata, name));
    let Some((source, path)) = source.zip(request.by_id_elsewhere()) else { return Ok(()) };
    let fetched = async {
        let exists =
            connect(&source).await?.find::<IgnoredAny>(&path).await.map_err(failed)?.is_some();
        if exists { copy(links, &source).await } else { Ok(()) }
    };
    Box::pin(fetched).await.map_err(|why| format!("link {}: {why}", source.name))
}

/// For the plan of a new link.
pub async fn effect(source: &Source) -> Result<String, Halt> {
    let count =
        connect(source).await?.get::<Vec<IgnoredAny>>("/subjects").await.map_err(failed)?.len();
    Ok(format!(
        "it copies the schemas of {count} subjects; none can be registered here until its last topic is promoted"
    ))
}

async fn connect(source: &Source) -> Result<Registry, Halt> {
    let Settings { registry, registry_config, .. } = source.settings.clone();
    let read = move || {
        Registry::at(&registry.unwrap_or_default(), registry_config.as_deref().map(Path::new))
    };
    spawn_blocking(read).await.map_err(failed)?.map_err(failed)
}

/// A version that is refused does not hold up the others.
fn plan(
    mut state: Schemas,
    known: &Subjects,
    mut theirs: Subjects,
) -> (Vec<SchemaChange>, Result<(), String>) {
    for subject in theirs.values_mut() {
        subject.config.retain(|key, _| settings::is_known(key));
    }
    let mut all = Vec::new();
    let mut result = Ok(());
    for edit in schema::edits(&theirs, known) {
        match planned(&state, &edit)
            .and_then(|(changes, _)| Ok((state.changed(None, &changes)?, changes)))
        {
            Ok((after, changes)) => {
                state = after;
                all.extend(changes);
            }
            Err(why) => {
                result =
                    result.and(Err(format!("subject {} is not copied: {why}", edit.subject())));
            }
        }
    }
    (all, result)
}

fn failed(why: impl std::fmt::Display) -> Halt {
    Halt::Other(format!("at the schema registry of the source: {why}"))
}
