//! `walrusctl config`.

use std::collections::BTreeSet;

use walrus_admin_api::{
    definition::{Definition, SettingList, SettingValue},
    edit::{Edit, Values},
};
use walrus_admin_client::Client;
use walrus_config::{dynamic, group};

use super::edit;
use crate::{
    cli::{Config, SettingOf},
    failure::{Exit, Failure},
    out::{Console, Flush, list, table},
};

pub(super) async fn run(verb: Config, client: &Client, console: &Console) -> Result<(), Failure> {
    let (values, SettingOf { node, group }, consent): (Values, _, _) = match verb {
        Config::List { changed, of } => {
            let mut all = settings(client, console, &of).await?;
            all.items.retain(|it| !changed || it.source != "default" || it.after_restart.is_some());
            return console.show(&all, text);
        }
        Config::Get { key, of } => {
            let mut all = settings(client, console, &of).await?;
            let known = dynamic::key_of(&key);
            all.items.retain(|it| it.key.eq_ignore_ascii_case(known.as_deref().unwrap_or(&key)));
            if all.items.is_empty() {
                let why = known.map_or_else(
                    |why| why.to_string(),
                    |key| format!("{key} is not one of these settings"),
                );
                return Err(
                    Failure::new(Exit::NotFound, "no value", why).next("walrusctl config list")
                );
            }
            return console.show(&all, text);
        }
        Config::Set { values, of, consent } => {
            (values.into_iter().map(|(key, it)| (key, Some(it))).collect(), of, consent)
        }
        Config::Unset { keys, of, consent } => {
            (keys.into_iter().map(|key| (key, None)).collect(), of, consent)
        }
    };
    let edit = match group {
        Some(group) => Edit::GroupConfigs { group, values },
        None => Edit::Settings { node, values },
    };
    edit::run(client, console, vec![edit], consent).await
}

async fn settings(
    client: &Client,
    console: &Console,
    of: &SettingOf,
) -> Result<SettingList, Failure> {
    let mut all: SettingList = client.get("/v1/settings").await?;
    for missing in &all.missing {
        console.note(format_args!("warning: {}: {}", missing.node, missing.why));
    }
    if let Some(node) = of.node {
        all.items.retain(|it| it.nodes.contains(&node));
        if all.items.is_empty() {
            return Err(Failure::new(
                Exit::NotFound,
                "no settings",
                format!("{node} has reported none"),
            )
            .next("walrusctl node list"));
        }
    }
    if let Some(id) = &of.group {
        let mut own = client.get::<Definition>("/v1/definition").await?.groups;
        let own = own.remove(id).unwrap_or_default();
        let settings = std::mem::take(&mut all.items);
        let nodes: BTreeSet<_> = settings.iter().flat_map(|it| it.nodes.clone()).collect();
        for entry in group::GroupConfig::default().entries() {
            let built_in = SettingValue {
                key: String::new(),
                kafka_name: None,
                value: entry.value(),
                source: "default".to_owned(),
                is_dynamic: true,
                after_restart: None,
                nodes: nodes.iter().copied().collect(),
            };
            let of_nodes = settings.iter().filter(|it| Some(&*it.key) == entry.setting).cloned();
            for mut item in of_nodes.chain(entry.setting.is_none().then_some(built_in)) {
                (item.key, item.kafka_name) = (entry.name.to_owned(), None);
                if let Some(value) = own.get(entry.name) {
                    (item.value, item.source) = (value.clone(), "group".to_owned());
                }
                all.items.push(item);
            }
        }
    }
    Ok(all)
}

fn text(all: &SettingList) -> String {
    let head = ["SETTING", "VALUE", "SOURCE", "NODES", "RESTART"].map(|name| (name, Flush::Left));
    let row = |it: &SettingValue| {
        let restart = match &it.after_restart {
            Some(next) => format!("NEEDED: the file has {next:?} now"),
            None if it.is_dynamic => "no".to_owned(),
            None => "for a change".to_owned(),
        };
        vec![it.key.clone(), it.value.clone(), it.source.clone(), list(&it.nodes), restart]
    };
    table(&head, &all.items.iter().map(row).collect::<Vec<_>>())
}
