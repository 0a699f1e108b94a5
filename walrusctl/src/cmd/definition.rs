//! `walrusctl export`, `diff` and `apply`.

use walrus_admin_api::{definition::Definition, edit::Edit, finding::count, printable};
use walrus_admin_client::Client;

use super::{edit, kafka::connect};
use crate::{
    cli::{Apply, Export, Files},
    consent::{confirm, confirm_name},
    definition::{diff::Diff, files, kafka, read, write},
    failure::{Exit, Failure},
    out::Console,
};

pub(super) async fn export(
    what: Export,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    if what.schema {
        return console.write(format!("{:#}\n", write::schema()).as_bytes());
    }
    let mut definition: Definition = if what.bootstrap.addresses.is_empty() {
        client.get("/v1/definition").await?
    } else {
        kafka::definition(&connect(client, &what.bootstrap).await?).await?
    };
    for what in &definition.left_out {
        console.note(format_args!("not in the file: {}", printable(what)));
    }
    if console.is_json() {
        return console.show(&definition, |_| String::new());
    }
    definition.left_out.clear();
    console.write(write::yaml(&definition).as_bytes())
}

async fn compared(files: &Files, client: &Client, console: &Console) -> Result<Diff, Failure> {
    let wanted = read::wanted(&files::read(&files.paths)?).map_err(|mistakes| {
        for mistake in &mistakes {
            console.error(printable(&mistake.to_string()));
        }
        Failure::new(Exit::Usage, "nothing was changed", "the files have mistakes")
    })?;
    Ok(Diff::of(client.get("/v1/definition").await?, wanted))
}

pub(super) async fn diff(files: Files, client: &Client, console: &Console) -> Result<(), Failure> {
    let Diff { changes, removals } = compared(&files, client, console).await?;
    let next = if removals.is_empty() {
        "walrusctl apply makes them equal"
    } else {
        "walrusctl apply makes them equal; it deletes only with --prune"
    };
    let plan = edit::plan(client, [changes, removals].concat()).await?;
    console.show(&plan, edit::text)?;
    match plan.changes.len() + plan.refusals.len() {
        0 => Ok(()),
        number => Err(Failure::new(
            Exit::Differs,
            "the cluster differs from the files",
            count(number, "difference"),
        )
        .next(next)),
    }
}

pub(super) async fn apply(what: Apply, client: &Client, console: &Console) -> Result<(), Failure> {
    let Diff { changes, mut removals } = compared(&what.files, client, console).await?;
    if !what.prune && !removals.is_empty() {
        console.note(format_args!(
            "the files lack {} of the cluster: walrusctl diff lists them, --prune deletes them",
            count(removals.len(), "item")
        ));
        removals.clear();
    }
    // A deleted topic is among those that lose records.
    let others = removals.iter().filter(|it| !matches!(it, Edit::DeleteTopic { .. })).count();
    let plan = edit::plan(client, [changes, removals].concat()).await?;
    let agree = || match others + plan.losses.len() {
        0 => confirm(console, what.consent.yes || what.confirm.is_some(), "Go on?"),
        number => {
            let question = format!("This plan has {}.", count(number, "deletion"));
            confirm_name(console, what.confirm.as_deref(), &format!("delete-{number}"), question)
        }
    };
    edit::carry_out(client, console, &plan, what.consent.dry_run, agree).await
}
