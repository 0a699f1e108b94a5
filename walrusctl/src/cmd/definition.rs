//! `walrusctl export`, `diff` and `apply`. `walrus_definition` reads, writes and compares the
//! files.

use serde::Serialize;
use walrus_admin_api::{Kind, definition::Definition, edit::Edit, finding::count, printable};
use walrus_admin_client::Client;
use walrus_definition::{
    diff::Diff,
    read::{self, Declaration},
    write,
};

use super::{
    edit,
    kafka::connect_to_look,
    passwords::{self, Password, Purpose},
};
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
    let has_admin_port = args.bootstrap.addresses.is_empty() && client.observer().is_none();
    let mut definition: Definition = if has_admin_port {
        client.get("/v1/definition").await?
    } else {
        let cluster = connect_to_look(client, &args.bootstrap).await?;
        kafka::definition(&cluster).await?
    };
    for what in &definition.left_out {
        console.note(format_args!("not in the file: {}", printable(what)));
    }
    if console.is_json() && !console.is_yaml() {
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
    let (declaration, passwords) = read_all(&files, console)?;
    let actual: Definition = client.get("/v1/definition").await?;
    let Diff { changes, removals } = Diff::of(&actual, &declaration);
    let next = if removals.is_empty() {
        "walrusctl apply makes them equal"
    } else {
        "walrusctl apply makes them equal; it deletes only with --prune"
    };
    let mut plan = edit::plan(client, [changes, removals].concat()).await?;
    passwords::add_to_plan(client, passwords, &actual, Purpose::Show, &mut plan).await?;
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
    let (declaration, passwords) = read_all(&args.files, console)?;
    let actual: Definition = client.get("/v1/definition").await?;
    let Diff { changes, mut removals } = Diff::of(&actual, &declaration);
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
    let mut plan = edit::plan(client, [changes, removals].concat()).await?;
    let purpose = if args.consent.dry_run { Purpose::Show } else { Purpose::Apply };
    let passwords = passwords::add_to_plan(client, passwords, &actual, purpose, &mut plan).await?;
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
    edit::carry_out_with_passwords(client, console, &plan, &passwords, &args.consent, prompt).await
}

/// The result of `apply --check`.
#[derive(Debug, Serialize)]
struct Checked {
    /// The sections that the files have.
    sections: Vec<&'static str>,
}

impl Kind for Checked {
    const KIND: &'static str = "DefinitionCheck";
}

/// Looks for the mistakes that show without a cluster.
pub(crate) fn check(files: &Files, console: &Console) -> Result<(), Failure> {
    let (declaration, _passwords) = read_all(files, console)?;
    let sections = declaration.sections.iter().map(|section| section.name()).collect();
    console.show(&Checked { sections }, |checked| {
        format!("valid: {}; no cluster was asked\n", checked.sections.join(", "))
    })
}

/// Reads the files, and the passwords that they name. Shows each mistake in the files.
fn read_all(files: &Files, console: &Console) -> Result<(Declaration, Vec<Password>), Failure> {
    let declaration = read::declaration(&files::read(&files.paths)?).map_err(|mistakes| {
        for mistake in &mistakes {
            console.error(printable(&mistake.to_string()));
        }
        Failure::new(Exit::Usage, "nothing was changed", "the files have mistakes")
    })?;
    let passwords = passwords::read(&declaration)?;
    Ok((declaration, passwords))
}
