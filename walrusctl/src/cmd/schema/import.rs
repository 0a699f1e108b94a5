//! `walrusctl schema import`.

use walrus_admin_api::{
    edit::Edit,
    finding::count,
    printable,
    schema::{self, Subjects},
};
use walrus_admin_client::Client;
use walrus_metadata::schemas::{ID_JUMP, qualified};
use walrus_registry::settings::is_known;
use walrus_schema_client::Registry;

use crate::{
    cli::SchemaImport,
    cmd::edit,
    failure::{Exit, Failure},
    out::Console,
    progress::Progress,
};

pub(super) async fn run(
    client: &Client,
    console: &Console,
    what: SchemaImport,
) -> Result<(), Failure> {
    let source = Registry::at(&what.url, what.registry_config.as_deref())?;
    let none = Subjects::new();
    let mut progress = None;
    let report = move |done, all| {
        progress
            .get_or_insert_with(|| Progress::new(console, "reading subjects", all as u64))
            .at(done as u64, "");
    };
    let read = source.all(what.subjects.as_deref().unwrap_or(""), &none, report).await?;
    let context =
        what.into.map(|name| format!(":.{}:", name.trim_matches([':', '.']))).unwrap_or_default();
    let mut all: Subjects =
        read.into_iter().map(|(name, it)| (qualified(&context, &name), it)).collect();
    for (subject, it) in &mut all {
        for (key, _) in it.config.extract_if(.., |key, _| !is_known(key)) {
            console.note(printable(&format!(
                "left out: the config {key} of {subject:?}, which Walrus does not have"
            )));
        }
    }
    let ids: Vec<_> = all.values().flat_map(|it| &it.versions).filter_map(|it| it.id).collect();
    // The source has deleted ids, and gives out more while clients move.
    let skip = ids.iter().max().map(|id| Edit::SkipSchemaIds { to: id.saturating_add(ID_JUMP) });
    let edits: Vec<_> = skip.into_iter().chain(schema::edits(&all, &none)).collect();
    edit::run(client, console, edits.clone(), what.consent).await?;
    if !what.consent.dry_run {
        let left = edit::plan(client, edits).await?;
        if !left.changes.is_empty() || !left.refusals.is_empty() {
            return Err(Failure::new(
                Exit::Differs,
                "the registries still differ",
                edit::text(&left),
            )
            .next("repeat the import"));
        }
        console.note(format_args!(
            "compared {}: each has the same id and schema here",
            count(ids.len(), "version")
        ));
    }
    Ok(())
}
