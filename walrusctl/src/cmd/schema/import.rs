//! `walrusctl schema import`: copies the subjects of another registry.
//!
//! The schemas keep their ids, because the records that were written with them contain these ids.

use walrus_admin_api::{
    edit::Edit,
    finding::count,
    printable,
    schema::{self, Subjects},
};
use walrus_admin_client::Client;
use walrus_metadata::schemas::{ID_JUMP, qualified};
use walrus_registry::settings::is_known;
use walrus_schema_client::{Registry, context_prefix};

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
    args: SchemaImport,
) -> Result<(), Failure> {
    let source = Registry::at(&args.url, args.registry_config.as_deref())?;
    let subjects = read_subjects(&source, console, args.subjects.as_deref().unwrap_or("")).await?;
    let mut subjects = into_context(subjects, args.into.as_deref());
    remove_unknown_configs(console, &mut subjects);
    if let Some(context) = args.into.as_deref().map(context_prefix) {
        console.note(format_args!(
            "A record does not name its context. A consumer that names neither {context} nor a \
             subject that exists only there reads these records with the schemas of the default \
             context. To tie a topic to the context for all who name its subject, run: walrusctl \
             schema config TOPIC-value --set alias={context}TOPIC-value"
        ));
    }

    let versions = subjects.values().flat_map(|subject| &subject.versions);
    let ids: Vec<_> = versions.filter_map(|version| version.id).collect();
    let mut edits = Vec::new();
    // The source may have greater ids that are deleted, and it assigns more while clients move. So
    // the ids of new schemas begin far above the imported ones.
    if let Some(greatest) = ids.iter().max() {
        edits.push(Edit::SkipSchemaIds { to: greatest.saturating_add(ID_JUMP) });
    }
    // The cluster leaves out the edits for what it has already.
    edits.extend(schema::edits(&subjects, &Subjects::new()));

    edit::run(client, console, edits.clone(), &args.consent).await?;
    if args.consent.dry_run {
        return Ok(());
    }
    check_imported(client, edits).await?;
    let versions = count(ids.len(), "version");
    console.note(format_args!("compared {versions}: each has the same id and schema here"));
    Ok(())
}

/// Reads the subjects whose names begin with `prefix`.
async fn read_subjects(
    source: &Registry,
    console: &Console,
    prefix: &str,
) -> Result<Subjects, Failure> {
    // The line appears with the first report, because the total is not known before.
    let mut progress = None;
    let report = |done: usize, total: usize| {
        let new_line = || Progress::new(console, "reading subjects", total as u64);
        progress.get_or_insert_with(new_line).at(done as u64, "");
    };
    Ok(source.all(prefix, report).await?)
}

/// Puts the subjects into a schema context, whose name may be given as `name`, `.name` or
/// `:.name:`.
fn into_context(subjects: Subjects, context: Option<&str>) -> Subjects {
    let prefix = context.map(context_prefix).unwrap_or_default();
    subjects.into_iter().map(|(name, subject)| (qualified(&prefix, &name), subject)).collect()
}

/// The cluster would refuse the whole import for one config that it does not know.
fn remove_unknown_configs(console: &Console, subjects: &mut Subjects) {
    for (name, subject) in subjects {
        for (key, _) in subject.config.extract_if(.., |key, _| !is_known(key)) {
            let note =
                format!("left out: the config {key} of {name:?}, which Walrus does not have");
            console.note(printable(&note));
        }
    }
}

/// Plans the same edits again. The import is complete if that plan is empty.
async fn check_imported(client: &Client, edits: Vec<Edit>) -> Result<(), Failure> {
    let plan = edit::plan(client, edits).await?;
    if plan.changes.is_empty() && plan.refusals.is_empty() {
        return Ok(());
    }
    let failure = Failure::new(Exit::Differs, "the registries still differ", edit::text(&plan));
    Err(failure.next("repeat the import"))
}
