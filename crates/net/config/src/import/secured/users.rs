//! The mechanisms and the users of listeners with SASL.
//!
//! In Kafka, each listener has its own users for PLAIN, from JAAS. Those for SCRAM belong to the
//! cluster, and JAAS has only the login with which a broker reaches the others.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use super::{
    NO_CLASSES, Pending,
    jaas::{self, Module},
    settings::{ADD_SCRAM, Settings, bitnami_file, read_text},
};
use crate::{
    FileUser, Login, Logins, PasswordMechanism,
    import::{
        given::Entry,
        listeners::{Listeners, words},
        translation::Translation,
    },
};

const JAAS_OPTION: &str = "-Djava.security.auth.login.config=";
const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
const SECTION: &str = "KafkaServer";
const MALFORMED: &str = "write it like PlainLoginModule required user_alice=\"password\";";
/// The password of each user of Bitnami's image, unless a variable sets another.
const BITNAMI_PASSWORD: &str = "bitnami";

/// A name and a password.
type Account = (String, String);

/// For what Kafka's nodes use a listener.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Controller,
    InterBroker,
}

/// The sources of users that all listeners share.
#[derive(Default)]
pub(super) struct Jaas {
    /// The sections of the JAAS file, if there is one.
    file: Option<BTreeMap<String, Vec<Module>>>,
    /// The setting that names this file.
    label: Option<String>,
    /// Bitnami's users for clients.
    of_bitnami: Vec<Account>,
    /// The users of `kafka-storage format --add-scram`.
    formatted: Vec<FileUser>,
}

impl Jaas {
    pub(super) fn read(translation: &mut Translation, settings: &mut Settings) -> Self {
        let mut jaas = Self { formatted: formatted(translation, settings), ..Self::default() };
        if let Some((label, path)) = jaas_file(translation, settings) {
            let text = read_text(translation, &label, &path).unwrap_or_default();
            jaas.file = jaas::sections(&text);
            if jaas.file.is_none() {
                translation.reject(&label, &format!("{} is not JAAS", path.display()), MALFORMED);
            }
            // Java would fill these in. Taken literally, they would be passwords that anybody knows.
            let modules = jaas.file.iter().flat_map(BTreeMap::values).flatten();
            if modules.flat_map(|module| module.options.values()).any(|text| text.contains("${")) {
                let why = format!("{} has a placeholder ${{...}}", path.display());
                translation.reject(&label, &why, "write the value itself");
            }
            jaas.label = Some(label);
        }
        if settings.has_bitnami_users {
            jaas.of_bitnami = bitnami_clients(translation, settings);
        }
        jaas
    }

    /// Keeps the variable with Java's options from being reported as ignored.
    pub(super) fn take_java_options(&self, translation: &mut Translation) {
        let Some(label) = &self.label else { return };
        translation.given.entries.retain(|_, entry| entry.label != *label);
        translation.remark(label, "the users of its JAAS file apply, and no other Java option");
    }

    /// The login modules of a listener for a mechanism. `None` if JAAS says nothing about it.
    fn modules(
        &self,
        translation: &mut Translation,
        settings: &mut Settings,
        listener: &str,
        mechanism: PasswordMechanism,
    ) -> Option<Vec<Module>> {
        let name = format!("{}.sasl.jaas.config", mechanism.name());
        let mut modules = if let Some(entry) = settings.only_of_listener(listener, &name) {
            let modules = jaas::modules(&entry.value);
            if modules.is_none() {
                translation.reject(&entry.label, "it is not JAAS", MALFORMED);
            }
            modules.unwrap_or_default()
        } else {
            let file = self.file.as_ref()?;
            let own = file.get(&format!("{}.{SECTION}", listener.to_ascii_lowercase()));
            own.or(file.get(SECTION)).cloned().unwrap_or_default()
        };
        let class = if mechanism.scram().is_some() { SCRAM_MODULE } else { PLAIN_MODULE };
        modules.retain(|module| module.class == class);
        Some(modules)
    }
}

/// The path of the JAAS file, after the setting that names it.
fn jaas_file(translation: &Translation, settings: &Settings) -> Option<(String, PathBuf)> {
    // `KAFKA_OPTS` comes last on Java's command line, and so wins.
    let entries = &translation.given.entries;
    for Entry { label, value } in entries.get("opts").into_iter().chain(entries.values()) {
        let options = value.split_whitespace().map(|option| option.trim_matches(['"', '\'']));
        if let Some(path) = options.rev().find_map(|option| option.strip_prefix(JAAS_OPTION)) {
            let path = path.trim_start_matches(['=', '"', '\'']);
            let path = path.strip_prefix("file:").unwrap_or(path);
            let copied = path.strip_prefix("/opt/bitnami/kafka/config/").and_then(bitnami_file);
            return Some((label.clone(), copied.unwrap_or_else(|| path.into())));
        }
    }
    if !settings.is_bitnami {
        return None;
    }
    Some(("kafka_jaas.conf".into(), bitnami_file("kafka_jaas.conf")?))
}

fn bitnami_clients(translation: &mut Translation, settings: &mut Settings) -> Vec<Account> {
    let mut list = |name: &str, old_name: &str, default: &str| -> Vec<String> {
        let given = settings.of_bitnami(translation, name).or_else(|| settings.get(old_name));
        let text = given.map_or(default.to_owned(), |entry| entry.value);
        text.split([',', ';', ' ']).filter(|item| !item.is_empty()).map(str::to_owned).collect()
    };
    let names = list("client.users", "broker.user", "user");
    let passwords = list("client.passwords", "broker.password", BITNAMI_PASSWORD);
    if names.len() != passwords.len() {
        let why = "it does not have one password for each of KAFKA_CLIENT_USERS";
        translation.reject("KAFKA_CLIENT_PASSWORDS", why, "give both lists the same length");
    }
    names.into_iter().zip(passwords).collect()
}

/// Parses lines like `SCRAM-SHA-256=[name=alice,password=secret]`.
fn formatted(translation: &mut Translation, settings: &mut Settings) -> Vec<FileUser> {
    let Some(Entry { label, value: path }) = settings.get(ADD_SCRAM) else { return Vec::new() };
    let text = read_text(translation, &label, Path::new(&path)).unwrap_or_default();
    let user_of = |line: &str| {
        let (mechanism, list) = line.trim().split_once('=')?;
        let fields = list.strip_prefix('[')?.strip_suffix(']')?.split(',');
        let fields: BTreeMap<&str, &str> =
            fields.filter_map(|field| field.split_once('=')).collect();
        let field = |name: &str| Some(fields.get(name)?.trim_matches('"').to_owned());
        let mechanism = PasswordMechanism::named(mechanism)?;
        mechanism.scram()?;
        Some(FileUser {
            name: field("name")?,
            password: field("password")?,
            mechanism,
            listener: None,
        })
    };
    let users: Option<Vec<FileUser>> = text.lines().map(user_of).collect();
    if users.is_none() {
        let why = "a value has no name or no password; saltedpassword is not supported";
        let next = "write it like SCRAM-SHA-256=[name=alice,password=secret]";
        translation.reject("kafka-storage format --add-scram", why, next);
    }
    users.unwrap_or_default()
}

/// The login with which Kafka's nodes reach this listener of each other, if it has a password.
pub(super) fn of_nodes(
    translation: &mut Translation,
    pending: &mut Pending,
    listener: &str,
    role: Role,
) -> Option<FileUser> {
    let Pending { settings, jaas, .. } = pending;
    let (role, default_user) = match role {
        Role::Controller => ("controller", "controller_user"),
        Role::InterBroker => ("inter.broker", "user"),
    };
    let mechanism = settings.get(&format!("sasl.mechanism.{role}.protocol"))?;
    let mechanism = PasswordMechanism::named(&mechanism.value)?;
    let (name, password) = match jaas.modules(translation, settings, listener, mechanism) {
        Some(modules) => {
            let options = &modules.first()?.options;
            (options.get("username")?.clone(), options.get("password")?.clone())
        }
        None if settings.is_bitnami => {
            let mut value = |name: &str, default: &str| {
                let given = settings.of_bitnami(translation, &format!("{role}.{name}"));
                given.map_or(default.to_owned(), |entry| entry.value)
            };
            (value("user", default_user), value("password", BITNAMI_PASSWORD))
        }
        None => return None,
    };
    Some(FileUser { name, password, mechanism, listener: None })
}

/// The logins of a listener with SASL. Its users are added to the secrets.
pub(super) fn logins(
    translation: &mut Translation,
    pending: &mut Pending,
    listeners: &Listeners,
    index: usize,
) -> Logins {
    let name = &listeners.clients[index].name;
    let label = format!("the listener {name}");
    let mut of_brokers = None;
    if listeners.inter_broker().is_some_and(|listener| listener.name == *name) {
        of_brokers = of_nodes(translation, pending, name, Role::InterBroker);
    }
    let mechanisms = mechanisms(translation, &mut pending.settings, name);
    let mut logins = Vec::new();
    for mechanism in mechanisms.iter().copied() {
        let users = users_of(translation, pending, name, mechanism, of_brokers.as_ref());
        if users.is_empty() && mechanism == PasswordMechanism::Plain {
            // Without users of its own, the listener would accept those of the cluster.
            let why = "JAAS has no user_NAME for PLAIN, so nobody can log in with it";
            if mechanisms.len() > 1 {
                translation.remark(&label, why);
            } else {
                let setting = format!("listener.name.{name}.plain.sasl.jaas.config");
                let next = format!("add users to {}", translation.label(&setting));
                translation.reject(&label, why, &next);
            }
            continue;
        }
        if users.is_empty() {
            let remark = format!("{} has only the users that you create", mechanism.name());
            translation.remark(&label, &remark);
        }
        let (login, listener) = match mechanism {
            PasswordMechanism::Plain => (Login::Plain, Some(listeners.name_in_node(index))),
            PasswordMechanism::ScramSha256 => (Login::ScramSha256, None),
            PasswordMechanism::ScramSha512 => (Login::ScramSha512, None),
        };
        logins.push(login);
        for (name, password) in users {
            let user = FileUser { name, password, mechanism, listener: listener.clone() };
            if !pending.secrets.users.contains(&user) {
                pending.secrets.users.push(user);
            }
        }
    }
    // An empty list would mean that no login is needed.
    Logins(if logins.is_empty() { vec![Login::Scram] } else { logins })
}

fn mechanisms(
    translation: &mut Translation,
    settings: &mut Settings,
    listener: &str,
) -> Vec<PasswordMechanism> {
    let default = if settings.is_bitnami { "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512" } else { "GSSAPI" };
    let given = settings.of_listener(listener, "sasl.enabled.mechanisms");
    let label = translation.label("sasl.enabled.mechanisms");
    let Entry { label, value } = given.unwrap_or(Entry { label, value: default.into() });
    let mut mechanisms = Vec::new();
    for name in words(&value) {
        let Some(mechanism) = PasswordMechanism::named(&name) else {
            let why = match name.as_str() {
                "GSSAPI" => "GSSAPI (Kerberos, Kafka's default), which Walrus does not have",
                "OAUTHBEARER" => "OAUTHBEARER, which needs the settings of Walrus' section oauth",
                _ => "a mechanism that Walrus does not have",
            };
            let why = format!("the listener {listener} uses {why}");
            translation.reject(&label, &why, "list only PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512");
            continue;
        };
        let handler = "sasl.server.callback.handler.class";
        let own = settings.only_of_listener(listener, &format!("{name}.{handler}"));
        if let Some(entry) = own.or_else(|| settings.of_listener(listener, handler)) {
            let why = format!("it decides who logs in, and {NO_CLASSES}");
            translation.reject(&entry.label, &why, "remove it, and list the users in JAAS");
        }
        if !mechanisms.contains(&mechanism) {
            mechanisms.push(mechanism);
        }
    }
    mechanisms
}

/// `of_brokers` is the brokers' own login, if this is their listener.
fn users_of(
    translation: &mut Translation,
    pending: &mut Pending,
    listener: &str,
    mechanism: PasswordMechanism,
    of_brokers: Option<&FileUser>,
) -> BTreeMap<String, String> {
    let Pending { settings, jaas, .. } = pending;
    let account = |user: &FileUser| (user.name.clone(), user.password.clone());
    let of_brokers = of_brokers.filter(|user| user.mechanism == mechanism).map(account);
    let mut accounts = Vec::new();
    match jaas.modules(translation, settings, listener, mechanism) {
        Some(modules) if mechanism == PasswordMechanism::Plain => {
            // The first module that has a user counts.
            for (option, password) in modules.into_iter().rev().flat_map(|module| module.options) {
                accounts.extend(option.strip_prefix("user_").map(|name| (name.into(), password)));
            }
        }
        _ => {
            // Kafka's brokers could not reach each other unless their user existed.
            accounts.extend(of_brokers);
            accounts.extend(jaas.of_bitnami.iter().cloned());
            let formatted = jaas.formatted.iter().filter(|user| user.mechanism == mechanism);
            accounts.extend(formatted.map(account));
        }
    }
    // Kafka accepts no empty name or password either.
    accounts.retain(|(name, password)| !name.is_empty() && !password.is_empty());
    let is_default = |(_, password): &Account| settings.is_bitnami && password == BITNAMI_PASSWORD;
    for (name, _) in accounts.iter().filter(|account| is_default(account)) {
        translation.remark(&format!("the user {name}"), "it has the default password of Bitnami");
    }
    accounts.into_iter().collect()
}
