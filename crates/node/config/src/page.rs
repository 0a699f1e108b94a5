//! Generates the tables of `docs/configuration.md` from the declarations of the settings. To update
//! them: `WALRUS_DOCS=write cargo test -p walrus-config the_docs`.

use std::fmt::Write as _;

use walrus_testing::docs;

use super::{Config, load::Listed, print::shown};

/// Text for a cell of a table in Markdown.
fn cell(text: &str) -> String {
    text.replace('|', "\\|").replace('<', "&lt;")
}

/// The names of a setting below each other, what it means and what it may be.
fn row(out: &mut String, one: &Listed) {
    let names: Vec<String> = [Some(one.key), one.flag, one.env]
        .iter()
        .flatten()
        .map(|name| format!("`{name}`"))
        .collect();
    let default = match shown(&one.default) {
        none if none == "-" => "not set".to_owned(),
        value => format!("`{value}`"),
    };
    let kafka = one.kafka.map(|(name, _)| format!("`{name}`")).unwrap_or_default();
    let names = names.join("<br>");
    let allowed = cell(&one.allowed);
    let dynamic = if crate::dynamic::reach(one.key).is_some() { " **Dynamic.**" } else { "" };
    let meaning = cell(&format!("{}. {}{dynamic}", one.about, one.advice));
    writeln!(out, "| {names} | {default} | {meaning}<br>Values: {allowed} | {kafka} |").unwrap();
}

#[test]
fn the_docs_have_every_setting() {
    let mut tables = String::new();
    let mut section = "";
    for one in Config::default().listed() {
        let of = one.key.split_once('.').map_or(one.key, |(section, _)| section);
        if of != section {
            let gap = if section.is_empty() { "" } else { "\n" };
            let head = "| Setting, flag, variable | Default | Meaning | Kafka's name |";
            writeln!(tables, "{gap}### {of}\n\n{head}\n|---|---|---|---|").unwrap();
            section = of;
        }
        row(&mut tables, &one);
    }
    docs::check("configuration.md", &[("settings", tables)]);
}
