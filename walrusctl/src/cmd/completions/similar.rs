//! Suggests an existing name for a misspelt one. It uses the names that completion knows.

use std::time::Duration;

use clap::{ArgMatches, Command};
use tokio::time::Instant;
use walrus_admin_client::Client;
use walrus_diagnosis::why::nearest;

use super::{Cluster, names::Kind};
use crate::failure::Failure;

/// The command has failed already, so its error must not wait long for a suggestion.
const WAIT_MAX: Duration = Duration::from_secs(3);
const QUESTION: &str = "did you mean";

/// Adds a suggestion to the failure of a command that has not found something.
pub(crate) fn suggest(
    failure: &mut Failure,
    root: &Command,
    matches: &ArgMatches,
    words: &[String],
) {
    let given = given_names(root, matches);
    if given.is_empty() || failure.to_string().contains(QUESTION) {
        return;
    }
    let Some(Cluster { runtime, client: Some(client), .. }) = Cluster::of(words, WAIT_MAX) else {
        return;
    };
    // The admin port may belong to another cluster than the addresses of `--bootstrap`.
    if matches.contains_id("addresses") && client.observer().is_none() {
        return;
    }
    let until = Instant::now() + WAIT_MAX;
    for (kind, name) in given {
        // Other names of the command line may be new ones, or may not be the cause.
        if failure.message.contains(&name)
            && let Some(similar) = runtime.block_on(similar(&client, kind, &name, until))
        {
            failure.message += &format!("; {QUESTION} {similar}?");
            break;
        }
    }
    runtime.shutdown_background();
}

/// The names of objects on the command line.
fn given_names(root: &Command, matches: &ArgMatches) -> Vec<(Kind, String)> {
    let noun = matches.subcommand_name().unwrap_or_default();
    let mut command = root;
    let mut matches = matches;
    while let Some((name, of_below)) = matches.subcommand()
        && let Some(below) = command.find_subcommand(name)
    {
        command = below;
        matches = of_below;
    }
    let mut given = Vec::new();
    for arg in command.get_arguments() {
        let Ok(Some(values)) = matches.try_get_raw(arg.get_id().as_str()) else { continue };
        let Some(kind) = Kind::of(noun, arg) else { continue };
        given.extend(values.filter_map(|value| object(kind, value.to_str()?)));
    }
    given
}

/// The object that a value names, without a partition or a version. Numbers are not misspelt.
fn object(kind: Kind, value: &str) -> Option<(Kind, String)> {
    let (kind, name) = match kind {
        Kind::Topic | Kind::TopicOrPartition | Kind::Partition => {
            (Kind::Topic, value.split('/').next()?)
        }
        Kind::Subject => (kind, value.rsplit_once('@').map_or(value, |(subject, _)| subject)),
        Kind::Group | Kind::Client | Kind::User | Kind::Token | Kind::Transaction | Kind::Link => {
            (kind, value)
        }
        _ => return None,
    };
    Some((kind, name.to_owned()))
}

/// `None` if the name exists, or if no other is similar.
async fn similar(client: &Client, kind: Kind, name: &str, until: Instant) -> Option<String> {
    // Each search returns a limited number of names. In a large cluster, those with the same start
    // are the likely ones.
    let half: String = name.chars().take(name.chars().count() / 2).collect();
    let mut known = Vec::new();
    for start in [name, &half, ""] {
        let found = kind.names(client, start, until).await;
        known.extend(found.iter().map(|one| one.get_value().to_string_lossy().into_owned()));
    }
    if known.iter().any(|known| known == name) {
        return None;
    }
    nearest(name, known.iter().map(String::as_str)).map(str::to_owned)
}
