//! `walrusctl schema config`: shows and changes the configs of a subject or of the registry.
//!
//! The command treats the mode as one more config, although the REST API has a route for it.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};
use walrus_admin_api::{Kind, escape, printable};
use walrus_admin_client::Method;
use walrus_registry::settings::{self, MODE};
use walrus_schema_client::Registry;

use crate::{
    failure::{Exit, Failure},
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
) -> Result<(), Failure> {
    set(registry, subject, BTreeMap::from_iter(values)).await?;
    let config = get(registry, subject).await?;
    console.show(&config, text)
}

/// An empty value removes its key.
async fn set(
    registry: &Registry,
    subject: &str,
    given: BTreeMap<String, String>,
) -> Result<(), Failure> {
    // The REST API ignores a key that it does not know, so a typing mistake has to be found here.
    let checked = settings::with(BTreeMap::new(), &given)
        .map_err(|why| Failure::new(Exit::Usage, "--set", why))?;
    // The check leaves out the keys with an empty value.
    let removals = given.into_iter().filter(|(_, value)| value.is_empty());
    for (key, value) in checked.into_iter().chain(removals) {
        let path = Route::of_key(&key).path(subject);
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
