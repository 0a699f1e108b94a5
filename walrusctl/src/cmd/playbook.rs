//! `walrusctl playbook`: checks, explains and writes playbooks.

use std::{
    fs::File,
    hash::{BuildHasher as _, RandomState},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use serde::Serialize;
use walrus_admin_api::Kind;
use walrus_config::dynamic;
use walrus_playbook::{
    explain::Explained,
    parse::{Checks, Mistake, Mistakes, Variables, parse_checked},
    schema,
    spec::Playbook as Spec,
    template::TEMPLATE,
    verdict::Outcome,
};

use crate::{
    cli::{Chosen, Playbook},
    failure::{Exit, Failure},
    out::Console,
};

/// Result of `validate`.
#[derive(Debug, Serialize)]
struct Validation {
    items: Vec<Validated>,
}

impl Kind for Validation {
    const KIND: &'static str = "PlaybookValidation";
}

/// The result for one playbook.
#[derive(Debug, Serialize)]
struct Validated {
    file: String,
    is_valid: bool,
    mistakes: Vec<Mistake>,
}

/// Result of `explain`.
#[derive(Debug, Serialize)]
#[serde(transparent)]
struct Explanation(Explained);

impl Kind for Explanation {
    const KIND: &'static str = "PlaybookExplanation";
}

/// Result of `report`.
#[derive(Debug, Serialize)]
struct Report {
    /// `None` if the run has no verdict.
    outcome: Option<Outcome>,
    /// The HTML page; `report.json` beside it has all data.
    report: PathBuf,
}

impl Kind for Report {
    const KIND: &'static str = "PlaybookReport";
}

/// Runs the verbs that need no cluster.
///
/// # Errors
/// A playbook has mistakes, or a file cannot be written.
pub(crate) fn run(verb: &Playbook, console: &Console) -> Result<(), Failure> {
    match verb {
        Playbook::Validate { files, variables } => {
            let check = |file: &PathBuf| {
                let mistakes = load(file, &variables.variables()).err();
                let mistakes = mistakes.map(|mistakes| mistakes.0).unwrap_or_default();
                Validated {
                    file: file.display().to_string(),
                    is_valid: mistakes.is_empty(),
                    mistakes,
                }
            };
            validated(Validation { items: files.iter().map(check).collect() }, console)
        }
        Playbook::Explain(chosen) => {
            let mut playbook = read(chosen, console)?;
            // The rounds of a seed depend on the features that are left.
            let rounds = playbook.rounds.as_deref_mut();
            for skipped in rounds.map(walrus_runner::programs::fit).unwrap_or_default() {
                console.note(skipped);
            }
            let given = chosen.seed.or(playbook.seed);
            let explained =
                Explained::new(playbook, given.unwrap_or_else(draw_seed), given.is_none());
            console.show(&Explanation(explained), |Explanation(explained)| explained.text())
        }
        Playbook::New { file: None } => console.write(TEMPLATE.as_bytes()),
        Playbook::New { file: Some(file) } => new(file, console),
        Playbook::Schema => console.write(schema::text().as_bytes()),
        Playbook::Report { folder } => report(folder, console),
        Playbook::Guard { file } => Ok(walrus_runner::cleanup::watch(file)?),
        // `crate::run` runs the first, `super::run` the others.
        Playbook::Run(_) | Playbook::List | Playbook::Stop { .. } => Ok(()),
    }
}

/// Reads a playbook.
///
/// # Errors
/// The playbook has mistakes; they are written to standard error.
pub(crate) fn read(chosen: &Chosen, console: &Console) -> Result<Spec, Failure> {
    load(&chosen.file, &chosen.variables.variables()).map_err(|Mistakes(mistakes)| {
        if console.is_json() {
            let shown: Vec<String> = mistakes.iter().map(ToString::to_string).collect();
            return Failure::new(Exit::Failed, "the playbook has mistakes", shown.join("; "));
        }
        console.error(Mistakes(mistakes.clone()));
        wrong(mistakes.len(), 1)
    })
}

fn report(folder: &Path, console: &Console) -> Result<(), Failure> {
    let written = walrus_runner::judge::report(folder)?;
    let report = Report { outcome: written.outcome, report: written.html };
    console.show(&report, |Report { report, .. }| {
        format!("{}\nreport: {}\n", written.text, report.display())
    })
}

/// Returns a random seed that is short enough to type.
pub(crate) fn draw_seed() -> u64 {
    RandomState::new().hash_one(()) % 1_000_000
}

fn validated(validation: Validation, console: &Console) -> Result<(), Failure> {
    console.show(&validation, |validation| {
        let line = |item: &Validated| {
            if item.is_valid {
                format!("{}: valid\n", item.file)
            } else {
                format!("{}\n", Mistakes(item.mistakes.clone()))
            }
        };
        validation.items.iter().map(line).collect()
    })?;
    let wrong_items = validation.items.iter().filter(|item| !item.is_valid);
    match wrong_items.clone().map(|item| item.mistakes.len()).sum() {
        0 => Ok(()),
        mistakes => Err(wrong(mistakes, wrong_items.count())),
    }
}

fn wrong(mistakes: usize, files: usize) -> Failure {
    let count = |number, what| format!("{number} {what}{}", if number == 1 { "" } else { "s" });
    let what = if files == 1 { "the playbook is not valid" } else { "playbooks are not valid" };
    Failure::new(Exit::Failed, what, count(mistakes, "mistake"))
}

fn new(file: &Path, console: &Console) -> Result<(), Failure> {
    let written = File::create_new(file).and_then(|mut new| new.write_all(TEMPLATE.as_bytes()));
    let name = file.display();
    match written {
        Ok(()) => {
            console.note(format_args!("created {name}; next: walrusctl playbook explain {name}"));
            Ok(())
        }
        Err(why) if why.kind() == io::ErrorKind::AlreadyExists => {
            let failure = Failure::new(
                Exit::Refused,
                "nothing was written",
                format!("{name} exists already"),
            );
            Err(failure.next("use another name, or delete the file"))
        }
        Err(why) => Err(Failure::new(Exit::Failed, format!("cannot write {name}"), why)),
    }
}

/// Reads a playbook, with the rules of nodes for settings and topic configs.
fn load(
    path: &std::path::Path,
    set: &Variables,
) -> Result<walrus_playbook::spec::Playbook, Mistakes> {
    let setting = |name: &str, value: &str| match dynamic::read(name, name, value) {
        // Listeners have sections of their own.
        Err(why) if !name.starts_with("listeners.") => Err(format!("a setting of nodes: {why}")),
        _ => Ok(value.to_owned()),
    };
    let checks = Checks { setting, topic_config: walrus_definition::stored::topic_config };
    parse_checked(path, set, &walrus_admin_api::settings::read, Some(checks))
}
