//! Translates what configures a Redpanda container: `walrusd config import --redpanda`.
//!
//! `arguments.rs` reads the command line of `redpanda start`, and `given.rs` puts it on top of the
//! variables and files. `listeners.rs` translates the ports for clients, `cluster.rs` the ids and
//! seeds, and `properties.rs` the cluster properties. `promises.rs` rejects what a node would not
//! do. Whatever is left has no effect.
//!
//! Unlike the translation of Kafka's settings this one reads files, because the command line says
//! where they are.

mod address;
mod arguments;
mod cluster;
mod data_dir;
mod given;
mod listeners;
mod promises;
mod properties;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, ffi::OsString};

use self::given::Given;
use super::{
    Imported,
    translation::{Input, Translation},
    values,
};

/// Redpanda's settings are invalid, or a node would not do what they promise.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Redpanda's settings cannot be translated:\n  {}", .0.join("\n  "))]
pub struct Untranslatable(Vec<String>);

/// Translates the arguments that follow `redpanda start`, the variables, `redpanda.yaml` and
/// `.bootstrap.yaml`.
///
/// # Errors
/// [`Untranslatable`].
pub fn from_container(
    arguments: &[String],
    env: &BTreeMap<OsString, OsString>,
) -> Result<Imported, Untranslatable> {
    let mut translation = new_translation();
    let mut given = Given::read(&mut translation, arguments, env);
    promises::check(&mut translation, &mut given);
    let kept_id = data_dir::translate(&mut translation, &mut given);
    cluster::translate(&mut translation, &mut given, kept_id);
    listeners::translate(&mut translation, &mut given);
    properties::translate(&mut translation, &mut given);
    values::reconcile(&mut translation);
    values::shrink_log(&mut translation);
    let unused = given.into_unused();
    if !unused.is_empty() {
        translation.remark("these have no effect", &unused.join(", "));
    }
    translation.finish().map_err(|error| Untranslatable(error.0))
}

/// Translates a property of `rpk cluster config set` into the name of Kafka's broker config and its
/// value. Returns `None` for a property that has no effect.
///
/// # Errors
/// Why a node cannot do what the property asks for, and the next step.
pub fn cluster_property(name: &str, value: &str) -> Result<Option<(&'static str, String)>, String> {
    let mut translation = new_translation();
    let mut given = Given::default();
    given.set(&mut translation, name, name, value);
    promises::check(&mut translation, &mut given);
    let key = properties::translate_given(&mut translation, &mut given).pop();
    values::reconcile(&mut translation);
    let mut config = translation.config.clone();
    translation.finish().map_err(|error| error.0.join("\n"))?;
    let Some(key) = key else { return Ok(None) };
    let value = config.text_of(key);
    let setting = config.settings().into_iter().find(|setting| setting.key == key);
    match setting.and_then(|setting| setting.kafka) {
        Some((kafka_name, _)) => Ok(Some((kafka_name, value))),
        None => Err(format!(
            "{name}: it applies only when a node starts\n    next: add --set redpanda.{name}=VALUE \
             to the command of the container"
        )),
    }
}

fn new_translation() -> Translation {
    Translation::new(Input::Variables, super::given::Given::default())
}
