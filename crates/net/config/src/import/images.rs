//! What the scripts and the files of Kafka's images add to the variables, above all Bitnami's.

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
};

use super::{
    given::{BITNAMI, Entry},
    listeners::{Listeners, Protocol, items, words},
    translation::Translation,
};

type Variables = BTreeMap<OsString, OsString>;

const ALLOW_PLAINTEXT: &str = "ALLOW_PLAINTEXT_LISTENER";
/// The name under which that variable is among the settings.
const ALLOW_PLAINTEXT_NAME: &str = "allow.plaintext.listener";
/// Only Bitnami's image has these variables, and those with its prefix.
const OF_BITNAMI: [&str; 4] =
    [ALLOW_PLAINTEXT, "KAFKA_ENABLE_KRAFT", "KAFKA_KRAFT_CLUSTER_ID", "BITNAMI_DEBUG"];
/// Bitnami's other names for settings of Kafka.
const BITNAMIS_ALIASES: [(&str, &str); 2] =
    [("max.message.bytes", "message.max.bytes"), ("segment.bytes", "log.segment.bytes")];
/// Variables with a shell command that prints the value of one of these settings.
const COMMANDS: [(&str, &[&str]); 6] = [
    ("BROKER_ID_COMMAND", &["node.id", "broker.id"]),
    ("KAFKA_BROKER_ID_COMMAND", &["node.id", "broker.id"]),
    ("KAFKA_NODE_ID_COMMAND", &["node.id", "broker.id"]),
    ("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", &["controller.quorum.voters"]),
    ("RACK_COMMAND", &["broker.rack"]),
    ("HOSTNAME_COMMAND", &["advertised.listeners", "advertised.host.name"]),
];
/// The name that the files of all images give to the controller listener.
const CONTROLLER: &str = "CONTROLLER";

pub(super) fn complete(translation: &mut Translation, env: &Variables) {
    // The start script of the image creates these topics.
    translation.take("create.topics");
    translation.take("create.topics.separator");
    reject_commands(translation, env);
    let is_of_bitnami = |name: &str| name.starts_with(BITNAMI) || OF_BITNAMI.contains(&name);
    if env.keys().filter_map(|name| name.to_str()).any(is_of_bitnami) {
        complete_as_bitnami(translation);
    }
    if let Some(value) = variable(env, ALLOW_PLAINTEXT) {
        let entry = Entry { label: ALLOW_PLAINTEXT.into(), value: value.into() };
        translation.given.entries.insert(ALLOW_PLAINTEXT_NAME.into(), entry);
    }
    if let Some(names) = variable(env, "WALRUS_UNKEPT_PROMISES") {
        translation.unkept.extend(items(names).map(str::to_owned));
    }
}

fn variable<'a>(env: &'a Variables, name: &str) -> Option<&'a str> {
    env.get(OsStr::new(name))?.to_str().filter(|value| !value.is_empty())
}

fn reject_commands(translation: &mut Translation, env: &Variables) {
    for (command, names) in COMMANDS {
        let is_given = names.iter().any(|name| translation.given.entries.contains_key(*name));
        if variable(env, command).is_some() && !is_given {
            let next = format!("set {} instead", translation.label(names[0]));
            translation.break_promise(command, "Walrus runs no commands from variables", &next);
        }
    }
}

fn complete_as_bitnami(translation: &mut Translation) {
    for (alias, name) in BITNAMIS_ALIASES {
        if !translation.given.entries.contains_key(name)
            && let Some(entry) = translation.take(alias)
        {
            translation.given.entries.insert(name.into(), entry);
        }
    }
    let entries = &mut translation.given.entries;
    if entries.contains_key("listeners") {
        return;
    }
    let default = |value: &str| Entry { label: "Bitnami's default".into(), value: value.into() };
    let roles = entries.get("process.roles").map(|roles| words(&roles.value)).unwrap_or_default();
    let has_role = |role: &str| roles.iter().any(|given| given == role);
    let listeners = match (has_role("BROKER"), has_role("CONTROLLER")) {
        (false, true) => "CONTROLLER://:9093",
        (true, true) => "PLAINTEXT://:9092,CONTROLLER://:9093",
        (_, false) => "PLAINTEXT://:9092",
    };
    let advertised = entries.get("advertised.listeners").map(|entry| words(&entry.value));
    let has_old_form =
        ["port", "advertised.host.name"].iter().any(|name| entries.contains_key(*name));
    match advertised {
        // The default lacks these listeners, so they are bound as they are advertised.
        Some(all) if all.iter().any(|one| !one.starts_with("PLAINTEXT:")) => return,
        None if has_old_form => return,
        // An address without a host stands for the name of the container.
        None if listeners.starts_with("PLAINTEXT") => {
            entries.insert("advertised.listeners".into(), default("PLAINTEXT://:9092"));
        }
        Some(_) | None => {}
    }
    entries.insert("listeners".into(), default(listeners));
}

/// Variables often leave `controller.listener.names` to the `server.properties` of their image.
/// Without it, the node would wait for itself at a port for clients.
pub(super) fn name_controller_listener(translation: &mut Translation) {
    let entries = &mut translation.given.entries;
    if entries.contains_key("zookeeper.connect") {
        return;
    }
    let Some(Entry { label, value }) = entries.get("listeners").cloned() else { return };
    let is_controller = |listener: &String| listener.split(':').next() == Some(CONTROLLER);
    if words(&value).iter().any(is_controller) {
        let names = Entry { label, value: CONTROLLER.into() };
        entries.entry("controller.listener.names".into()).or_insert(names);
    }
}

/// With `ALLOW_PLAINTEXT_LISTENER=no`, Bitnami's image does not start with an open listener.
pub(super) fn check_plaintext(translation: &mut Translation, listeners: &Listeners) {
    let Some(Entry { label, value }) = translation.take(ALLOW_PLAINTEXT_NAME) else { return };
    let is_forbidden = matches!(value.to_ascii_lowercase().as_str(), "no" | "false" | "0");
    let open = listeners.clients.iter().find(|listener| listener.protocol == Protocol::Plaintext);
    if is_forbidden && let Some(open) = open {
        let why =
            format!("it forbids the listener {}, which has neither TLS nor a login", open.name);
        translation.break_promise(&label, &why, "protect that listener, or set this to yes");
    }
}
