//! `walrusctl schema config`: shows and changes the configs of a subject or of the registry.
//!
//! The command treats the mode as one more config, although the REST API has a route for it.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};
use walrus_admin_api::{Kind, escape, plan::Danger, preview::Preview, printable};
use walrus_admin_client::Method;
use walrus_registry::settings::{self, MODE};
use walrus_schema_client::Registry;

use crate::{
    cli::Consent,
    consent::{Prompt, Proposal},
    failure::{Exit, Failure},
    journal::Journal,
    out::Console,
};

/// The result of `schema config`: the values that apply, also inherited ones.
#[derive(Debug, Serialize)]
struct SchemaConfig {
    config: BTreeMap<String, Value>,
}

impl Kind for SchemaConfig {
    const KIND: &'static str = "SchemaConfig";
}

/// The two routes of the REST API that have configs.
#[derive(Debug, Clone, Copy)]
enum Route {
    Config,
    Mode,
}

impl Route {
    fn of_key(key: &str) -> Self {
        if key == MODE { Self::Mode } else { Self::Config }
    }

    fn path(self, subject: &str) -> String {
        let route = match self {
            Self::Config => "/config",
            Self::Mode => "/mode",
        };
        if subject.is_empty() { route.to_owned() } else { format!("{route}/{}", escape(subject)) }
    }
}

/// Sets `values`, and then shows all configs. An empty `subject` stands for the registry.
pub(super) async fn run(
    registry: &Registry,
    console: &Console,
    subject: &str,
    values: Vec<(String, String)>,
    consent: &Consent,
    journal: Journal<'_>,
) -> Result<(), Failure> {
    let values = checked(BTreeMap::from_iter(values))?;
    if !values.is_empty() {
        let owner = if subject.is_empty() { "the registry" } else { subject };
        let mut preview = Preview::empty(Danger::Moderate)
            .unknown("whether the registry accepts these values from this user");
        for (key, value) in &values {
            preview.changes.push(format!("{owner}: set {key}={value}"));
        }
        let proposal = Proposal::new(consent, journal, preview).prompt(Prompt::Nothing);
        let send = async || set(registry, subject, &values).await;
        if proposal.carry_out(console, send).await?.is_none() {
            return Ok(());
        }
    }
    let config = get(registry, subject).await?;
    console.show(&config, text)
}

/// The values to send, in their order. An empty value removes its key.
fn checked(given: BTreeMap<String, String>) -> Result<Vec<(String, String)>, Failure> {
    // The REST API ignores a key that it does not know, so a typing mistake has to be found here.
    let checked = settings::with(BTreeMap::new(), &given)
        .map_err(|why| Failure::new(Exit::Usage, "--set", why))?;
    // The check leaves out the keys with an empty value.
    let removals = given.into_iter().filter(|(_, value)| value.is_empty());
    Ok(checked.into_iter().chain(removals).collect())
}

async fn set(
    registry: &Registry,
    subject: &str,
    values: &[(String, String)],
) -> Result<(), Failure> {
    for (key, value) in values {
        let path = Route::of_key(key).path(subject);
        registry.send::<Value>(Method::PUT, &path, Some(json!({ key: value }))).await?;
    }
    Ok(())
}

async fn get(registry: &Registry, subject: &str) -> Result<SchemaConfig, Failure> {
    let mut config = BTreeMap::new();
    for route in [Route::Config, Route::Mode] {
        let path = route.path(subject) + "?defaultToGlobal=true";
        let values: BTreeMap<String, Value> = registry.get(&path).await?;
        for (key, value) in values {
            // The REST API returns as `compatibilityLevel` what it takes as `compatibility`.
            config.insert(key.replace("Level", ""), value);
        }
    }
    Ok(SchemaConfig { config })
}

fn text(result: &SchemaConfig) -> String {
    let mut text = String::new();
    for (key, value) in &result.config {
        let line = format!("{key}={}", value.to_string().trim_matches('"'));
        text += &printable(&line);
        text += "\n";
    }
    text
}
