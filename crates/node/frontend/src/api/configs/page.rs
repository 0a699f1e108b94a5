//! Generates the tables of `docs/topic-configs.md`.
//!
//! The test compares the text between the marks of the page with them. To update the page:
//! `WALRUS_DOCS=write cargo test -p walrus-frontend configs::page`.

use std::fmt::Write as _;

use walrus_config::{
    Config,
    topic::{Entry, Role, TopicConfig, all_entries, is_only_of_redpanda},
};

use super::node_configs;
use walrus_testing::docs;

fn rows(out: &mut String, defaults: &TopicConfig, of: impl Fn(&Entry) -> bool) {
    out.push_str("| Config | Values | Default | What it does |\n|---|---|---|---|\n");
    for entry in all_entries().filter(|entry| of(entry)) {
        let name = entry.name;
        let default = entry.default(defaults);
        let default = if default.is_empty() { "empty".into() } else { format!("`{default}`") };
        let setting = entry.setting.map(|key| format!(" (node setting `{key}`)"));
        let values = entry.values.expected();
        let doc = entry.doc;
        let setting = setting.unwrap_or_default();
        writeln!(out, "| `{name}` | {values} | {default}{setting} | {doc} |").unwrap();
    }
}

fn refused(out: &mut String) {
    out.push_str("| Config | Only value | Why, and what to do instead |\n|---|---|---|\n");
    for entry in all_entries() {
        if let Role::Only(only, instead) = entry.role {
            let only = if only.is_empty() { "empty".into() } else { format!("`{only}`") };
            writeln!(out, "| `{}` | {only} | {instead} |", entry.name).unwrap();
        }
    }
}

fn of_nodes(out: &mut String) {
    out.push_str("| Config of a broker | Default | What it does |\n|---|---|---|\n");
    for (name, default, doc) in node_configs::kept() {
        let default = if default.is_empty() { "empty".into() } else { format!("`{default}`") };
        writeln!(out, "| `{name}` | {default} | {doc} |").unwrap();
    }
}

#[test]
fn the_docs_say_what_the_table_says() {
    let defaults = TopicConfig::defaults(&Config::default());
    let mut tables = [const { String::new() }; 5];
    let [works, kept, redpanda, only, nodes] = &mut tables;
    rows(works, &defaults, |entry| matches!(entry.role, Role::Works(_)));
    rows(kept, &defaults, |entry| entry.is_kept() && !is_only_of_redpanda(entry.name));
    rows(redpanda, &defaults, |entry| entry.is_kept() && is_only_of_redpanda(entry.name));
    refused(only);
    of_nodes(nodes);
    let names = [
        "configs that work",
        "configs without effect",
        "configs of redpanda",
        "refused",
        "configs of brokers",
    ];
    assert!(tables[0].contains("max.message.bytes"));
    docs::check("topic-configs.md", &names.into_iter().zip(tables).collect::<Vec<_>>());
}
