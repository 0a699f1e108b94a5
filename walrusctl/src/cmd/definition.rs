//! `walrusctl export`, `diff` and `apply`. `walrus_definition` reads, writes and compares the
//! files.

use walrus_admin_api::{definition::Definition, edit::Edit, finding::count, printable};
use walrus_admin_client::Client;
use walrus_definition::{diff::Diff, read, write};

use super::{edit, kafka::connect};
use crate::{
    cli::{Apply, Export, Files},
    consent::Prompt,
    definition::{files, kafka},
    failure::{Exit, Failure},
    out::Console,
};

/// Writes what is configured in a cluster as a file. With `--bootstrap`, that may be a Kafka
/// cluster.
pub(super) async fn export(
    args: Export,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    if args.schema {
        return console.write(format!("{:#}\n", write::schema()).as_bytes());
    }
    let mut definition: Definition = if args.bootstrap.addresses.is_empty() {
        client.get("/v1/definition").await?
    } else {
        let cluster = connect(client, &args.bootstrap).await?;
        kafka::definition(&cluster).await?
    };
    for what in &definition.left_out {
        console.note(format_args!("not in the file: {}", printable(what)));
    }
    if console.is_json() {
        return console.show(&definition, |_| String::new());
    }
    // The notes have shown this list, and it is no section of a file.
    definition.left_out.clear();
    console.write(write::yaml(&definition).as_bytes())
}

/// Shows the plan of `apply --prune`.
///
/// # Errors
/// [`Exit::Differs`] unless the cluster is equal to the files.
pub(super) async fn diff(files: Files, client: &Client, console: &Console) -> Result<(), Failure> {
    let Diff { changes, removals } = compare(&files, client, console).await?;
    let next = if removals.is_empty() {
        "walrusctl apply makes them equal"
    } else {
        "walrusctl apply makes them equal; it deletes only with --prune"
    };
    let plan = edit::plan(client, [changes, removals].concat()).await?;
    console.show(&plan, edit::text)?;
    let differences = plan.changes.len() + plan.refusals.len();
    if differences == 0 {
        return Ok(());
    }
    let why = count(differences, "difference");
    Err(Failure::new(Exit::Differs, "the cluster differs from the files", why).next(next))
}

/// Makes the cluster equal to the files.
pub(super) async fn apply(args: Apply, client: &Client, console: &Console) -> Result<(), Failure> {
    let Diff { changes, mut removals } = compare(&args.files, client, console).await?;
    if !args.prune && !removals.is_empty() {
        console.note(format_args!(
            "the files lack {} of the cluster: walrusctl diff lists them, --prune deletes them",
            count(removals.len(), "item")
        ));
        removals.clear();
    }
    // The plan lists a deleted topic among its losses of records, and it must not count twice.
    let other_removals =
        removals.iter().filter(|edit| !matches!(edit, Edit::DeleteTopic { .. })).count();
    let plan = edit::plan(client, [changes, removals].concat()).await?;
    let deletions = other_removals + plan.losses.len();
    let prompt = if deletions > 0 {
        // The text has the number, so that a script cannot delete more than its author has seen.
        let warning = format!("This plan has {}.", count(deletions, "deletion"));
        Prompt::Name { warning, name: format!("delete-{deletions}"), given: args.confirm }
    } else if args.confirm.is_some() {
        Prompt::PlanOnly
    } else {
        Prompt::default()
    };
    edit::carry_out(client, console, &plan, &args.consent, prompt).await
}

/// Reads the files and compares them with the cluster. Shows each mistake in the files.
async fn compare(files: &Files, client: &Client, console: &Console) -> Result<Diff, Failure> {
    let declaration = match read::declaration(&files::read(&files.paths)?) {
        Ok(declaration) => declaration,
        Err(mistakes) => {
            for mistake in &mistakes {
                console.error(printable(&mistake.to_string()));
            }
            return Err(Failure::new(
                Exit::Usage,
                "nothing was changed",
                "the files have mistakes",
            ));
        }
    };
    let actual: Definition = client.get("/v1/definition").await?;
    Ok(Diff::of(&actual, &declaration))
}
