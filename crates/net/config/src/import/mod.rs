//! Translates the settings of a Kafka broker into those of a node: `walrusd config import`.
//!
//! `given.rs` reads a `server.properties`, or the variables of Kafka's images. `listeners.rs`,
//! `security.rs` and `quorum.rs` translate what has another shape here. `values.rs` translates the
//! rest by the Kafka names that the settings declare, so a new setting needs no entry here.
//! `classes.rs` says which of the others are harmless, and `promises.rs` stops the translation for
//! those that are not. `reasons.rs` says why something is left out.
//!
//! `secured` does the work of `security.rs` for a container, and reads the keystores and JAAS files
//! that its settings name. Messages name settings, and show the values only
//! of numbers and addresses, because others may be passwords.

mod classes;
pub(crate) mod earlier_data;
mod given;
mod images;
mod internal_topics;
mod listeners;
mod placeholders;
mod promises;
mod quorum;
mod reasons;
pub mod redpanda;
mod secured;
mod security;
#[cfg(test)]
mod tests;
mod translation;
mod values;
mod zookeeper;

use std::{collections::BTreeMap, ffi::OsString, path::Path};

pub(crate) use self::given::describes_a_service;
use self::{
    given::{BITNAMI, Entry},
    translation::{Input, Translation},
};
pub use self::{
    secured::{Peers, Secrets, Store, Stores},
    translation::{Imported, Untranslatable},
};

/// Translates the text of a `server.properties`.
///
/// A person reads the result before it is used. So a listener with TLS or SASL keeps its
/// protection, and the notes say which certificates and users it needs.
///
/// # Errors
/// [`Untranslatable`].
pub fn from_properties(text: &str) -> Result<Imported, Untranslatable> {
    let mut translation = Translation::new(Input::File, given::from_properties(text));
    placeholders::fill(&mut translation, None);
    translate(translation)
}

/// Translates the variables of the images `apache/kafka`, `confluentinc/cp-kafka` and
/// `bitnami/kafka`. They override the text of a `server.properties`, which may be empty.
///
/// A container starts with the result although nobody has read it. So a security setting that
/// cannot be kept is an error.
///
/// # Errors
/// [`Untranslatable`].
pub fn from_variables(
    env: &BTreeMap<OsString, OsString>,
    properties: &str,
) -> Result<Imported, Untranslatable> {
    from_variables_with_secrets(env, properties, None)
}

/// The same with a directory for keys and passwords, which TLS and SASL need. The caller writes
/// [`Imported::secrets`] there.
///
/// # Errors
/// [`Untranslatable`].
pub fn from_variables_with_secrets(
    env: &BTreeMap<OsString, OsString>,
    properties: &str,
    secrets_dir: Option<&Path>,
) -> Result<Imported, Untranslatable> {
    let mut given = given::from_variables(env).above(given::from_properties(properties));
    given.secrets_dir = secrets_dir.map(Path::to_owned);
    let mut translation = Translation::new(Input::Variables, given);
    placeholders::fill(&mut translation, Some(env));
    images::complete(&mut translation, env);
    translate(translation)
}

fn translate(mut translation: Translation) -> Result<Imported, Untranslatable> {
    promises::check_conflicts(&mut translation);
    images::name_controller_listener(&mut translation);
    let listeners = listeners::read(&mut translation);
    images::check_plaintext(&mut translation, &listeners);
    let mut pending = None;
    match translation.input {
        Input::File => security::translate(&mut translation, &listeners),
        Input::Variables => pending = Some(secured::translate(&mut translation, &listeners)),
    }
    values::translate(&mut translation);
    quorum::translate(&mut translation, &listeners);
    if let Some(pending) = pending {
        secured::finish(&mut translation, &listeners, pending);
    }
    values::reconcile(&mut translation);
    internal_topics::translate(&mut translation);
    promises::check(&mut translation);
    if translation.input == Input::Variables {
        values::shrink_log(&mut translation);
    }
    translation.finish()
}

/// The variables that configure a Kafka broker. Those that applications have for their clients are
/// not among them.
pub(crate) fn broker_variables(env: &BTreeMap<OsString, OsString>) -> Vec<String> {
    let mut variables = Vec::new();
    for (name, Entry { label, .. }) in given::from_variables(env).entries {
        let is_known = reasons::is_of_brokers(&name);
        if label.starts_with(BITNAMI) || is_known && !reasons::is_of_clients_too(&name) {
            variables.push(label);
        }
    }
    variables
}
