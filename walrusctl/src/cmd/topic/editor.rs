//! `walrusctl topic edit`: the configs of a topic as a file in the user's editor.

use std::{collections::BTreeMap, env, fs, io, path::Path, process::Command};

use walrus_admin_api::printable;
use walrus_admin_client::Client;
use walrus_config::topic::{Entry, entry, plain};
use walrus_kafka_client::{Config, ConfigChange};

use super::{show::Change, units::readable};
use crate::{
    cli::{Bootstrap, Consent},
    cmd::kafka::connect,
    consent::show_unchanged,
    failure::{Exit, Failure},
    out::Console,
};

/// `alter` gets only the lines that the user changes, so that other changes in the meantime stay.
pub(super) async fn run(
    client: &Client,
    bootstrap: &Bootstrap,
    console: &Console,
    topic: &str,
    consent: &Consent,
    alter: impl AsyncFnOnce(&[ConfigChange]) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let editor = editor(console)?;
    let configs = connect(client, bootstrap).await?.topic_configs(topic).await?;
    let before = file_text(topic, &configs);
    let failed = |why: io::Error| Failure::new(Exit::Failed, "cannot use a temporary file", why);
    let file = tempfile::Builder::new().prefix("topic-").suffix(".properties").tempfile();
    let path = file.map_err(failed)?.into_temp_path();
    fs::write(&path, &before).map_err(failed)?;
    open(&editor, &path)?;
    let after = fs::read_to_string(&path).map_err(failed)?;
    let altered = async {
        let changes = changes(&before, &after)?;
        if changes.is_empty() {
            let unchanged = Change::new(topic, "unchanged", consent.dry_run);
            return show_unchanged(console, &unchanged, "nothing to do: no config was changed\n");
        }
        alter(&changes).await
    };
    let ended = altered.await;
    if ended.is_err()
        && let Ok(kept) = path.keep()
    {
        console.note(format_args!("your text is kept in {}", kept.display()));
    }
    ended
}

fn editor(console: &Console) -> Result<String, Failure> {
    let mut named = ["VISUAL", "EDITOR"].into_iter().filter_map(|name| env::var(name).ok());
    match named.find(|editor| !editor.is_empty()) {
        Some(editor) => Ok(editor),
        None if console.can_ask() => Ok("vi".to_owned()),
        None => Err(Failure::new(Exit::Usage, "nothing was changed", "an editor needs a terminal")
            .next("walrusctl topic alter TOPIC --set CONFIG=VALUE")),
    }
}

fn open(editor: &str, path: &Path) -> Result<(), Failure> {
    // The variable may have arguments, as in `code --wait`.
    let script = format!("{editor} \"$1\"");
    let why = match Command::new("sh").args(["-c", &script, "sh"]).arg(path).status() {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => format!("the editor {editor} has ended with {status}"),
        Err(why) => format!("the editor {editor} cannot be started: {why}"),
    };
    Err(Failure::new(Exit::Failed, "nothing was changed", why).next("check VISUAL and EDITOR"))
}

fn file_text(topic: &str, configs: &[Config]) -> String {
    let mut own = String::new();
    let mut defaults = String::new();
    for Config { name, value, is_set } in configs {
        let line = format!("{name}={}", readable(name, value.as_deref().unwrap_or_default()));
        if *is_set {
            own += &format!("{}\n", printable(&line));
        } else if !entry(name).is_some_and(Entry::is_read_only) {
            defaults += &format!("# {}\n", printable(&line));
        }
    }
    format!(
        "# The configs of topic {topic}. Delete a line to return to the default.\n\
         # You will see the plan before anything changes. An empty file changes nothing.\n\
         {own}\n# The defaults. Remove the # of a line to set that config.\n{defaults}"
    )
}

fn changes(before: &str, after: &str) -> Result<Vec<ConfigChange>, Failure> {
    if after.trim().is_empty() {
        return Ok(Vec::new());
    }
    let before = values(before)?;
    let after = values(after)?;
    let mut changes = Vec::new();
    for name in before.keys().filter(|name| !after.contains_key(*name)) {
        changes.push(ConfigChange { name: name.clone(), value: None });
    }
    for (name, value) in after {
        if before.get(&name) != Some(&value) {
            changes.push(ConfigChange { name, value: Some(value) });
        }
    }
    Ok(changes)
}

fn values(text: &str) -> Result<BTreeMap<String, String>, Failure> {
    let mut values = BTreeMap::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let wrong = |why: &str| {
            Failure::new(Exit::Usage, "nothing was changed", format!("line {number} {why}"))
        };
        let (name, value) = line.split_once('=').ok_or_else(|| wrong("is not CONFIG=VALUE"))?;
        let name = name.trim();
        if values.insert(name.to_owned(), plain(name, value)).is_some() {
            return Err(wrong(&format!("sets {name} a second time")));
        }
    }
    Ok(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lines_with_another_meaning_are_changes() {
        let before = "retention.ms=7d\nsegment.ms=1h\n# cleanup.policy=delete\n";
        for (after, expected) in [
            ("segment.ms = 60min\nretention.ms=604800000", Some("")),
            ("\n", Some("")),
            (
                "retention.ms=1d\ncleanup.policy=compact",
                Some("segment.ms cleanup.policy=compact retention.ms=86400000"),
            ),
            ("retention.ms", None),
            ("retention.ms=1d\nretention.ms=2d", None),
        ] {
            let text = |change: ConfigChange| match change.value {
                Some(value) => format!("{}={value}", change.name),
                None => change.name,
            };
            let found = changes(before, after).ok();
            let found = found.map(|all| all.into_iter().map(text).collect::<Vec<_>>().join(" "));
            assert_eq!(found.as_deref(), expected, "{after:?}");
        }
    }
}
