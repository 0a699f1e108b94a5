//! `walrusctl schema check`, `register`, `config` and `delete`.

use std::{collections::BTreeMap, path::Path};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use walrus_admin_api::{
    Kind, escape, printable,
    schema::{SchemaReference, SchemaVersion},
    settings,
    topic::TopicStatus,
};
use walrus_admin_client::{Client, Method};
use walrus_registry::settings::{MODE, with};
use walrus_schema_client::{Format, Label, Registry};

use super::show::{SchemaList, versions};
use crate::{
    cli::{Consent, SchemaFile, Versioned},
    consent::confirm,
    failure::{Exit, Failure},
    out::Console,
};

#[derive(Debug, Serialize, Deserialize)]
struct Verdict {
    is_compatible: bool,
    #[serde(default)]
    messages: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Registered(Label);

#[derive(Debug, Serialize)]
struct Config {
    config: BTreeMap<String, Value>,
}

impl Kind for Verdict {
    const KIND: &'static str = "SchemaCheck";
}

impl Kind for Registered {
    const KIND: &'static str = "RegisteredSchema";
}

impl Kind for Config {
    const KIND: &'static str = "SchemaConfig";
}

pub(super) async fn check(
    registry: &Registry,
    console: &Console,
    what: &SchemaFile,
) -> Result<(), Failure> {
    let path = format!("/compatibility/subjects/{}/versions?verbose=true", escape(&what.subject));
    let verdict: Verdict =
        registry.send(Method::POST, &path, Some(read(registry, what).await?.body())).await?;
    if !verdict.is_compatible {
        return Err(Failure::new(Exit::Refused, what.file.display(), verdict.messages.join("; ")));
    }
    console.show(&verdict, |_| format!("compatible with {}\n", printable(&what.subject)))
}

pub(super) async fn register(
    registry: &Registry,
    console: &Console,
    what: &SchemaFile,
) -> Result<(), Failure> {
    let path = format!("/subjects/{}/versions", escape(&what.subject));
    let schema = read(registry, what).await?;
    let done: Label = registry.send(Method::POST, &path, Some(schema.body())).await?;
    console.show(&Registered(Label { format: schema.format, ..done }), |it| {
        format!("{}\n", printable(&it.0.to_string()))
    })
}

async fn read(registry: &Registry, what: &SchemaFile) -> Result<SchemaVersion, Failure> {
    let schema = std::fs::File::open(&what.file)
        .and_then(settings::verbatim)
        .map_err(|why| Failure::new(Exit::Usage, what.file.display(), why))?;
    let mut references = Vec::new();
    for (name, Versioned { subject, version }) in what.references.clone() {
        let reference = SchemaReference { name, subject, version: 0 };
        let version =
            registry.version(&reference.subject_from(&what.subject), version).await?.version;
        references.push(SchemaReference { version, ..reference });
    }
    let format = what.format.unwrap_or_else(|| format_of(&what.file, &schema)).to_string();
    Ok(SchemaVersion { format, schema, references, ..SchemaVersion::default() })
}

/// Avro schemas are often saved as `.json`.
fn format_of(file: &Path, text: &str) -> Format {
    let json: Value = serde_json::from_str(text).unwrap_or_default();
    let is_json_schema = json.get("$schema").is_some()
        || json["type"] == "object"
        || json.is_object() && !json["type"].is_string();
    match &*file.extension().unwrap_or_default().to_string_lossy().to_lowercase() {
        "avsc" => Format::Avro,
        _ if is_json_schema => Format::Json,
        ending if ending == "json" || text.trim_start().starts_with(['{', '[', '"']) => {
            Format::Avro
        }
        _ => Format::Protobuf,
    }
}

pub(super) async fn config(
    registry: &Registry,
    console: &Console,
    subject: &str,
    set: Vec<(String, String)>,
) -> Result<(), Failure> {
    let path = |of: &str| format!("/{of}/{}", escape(subject)).trim_end_matches('/').to_owned();
    let mut set = BTreeMap::from_iter(set);
    // The REST API ignores what it does not know.
    let checked =
        with(BTreeMap::new(), &set).map_err(|why| Failure::new(Exit::Usage, "--set", why))?;
    set.retain(|_, value| value.is_empty());
    for (key, value) in checked.into_iter().chain(set) {
        let path = path(if key == MODE { MODE } else { "config" });
        registry.send::<Value>(Method::PUT, &path, Some(json!({ key: value }))).await?;
    }
    let mut config = BTreeMap::new();
    for of in ["config", MODE] {
        let all: BTreeMap<String, Value> =
            registry.get(&(path(of) + "?defaultToGlobal=true")).await?;
        config.extend(all.into_iter().map(|(key, it)| (key.replace("Level", ""), it)));
    }
    let line = |(key, it): (&String, &Value)| {
        printable(&format!("{key}={}", it.to_string().trim_matches('"'))).into_owned() + "\n"
    };
    console.show(&Config { config }, |it| it.config.iter().map(line).collect())
}

pub(super) async fn delete(
    (client, registry): (&Client, &Registry),
    console: &Console,
    which: &Versioned,
    is_permanent: bool,
    consent: Consent,
) -> Result<(), Failure> {
    let all = if which.version.is_some() {
        vec![which.clone()]
    } else {
        versions(registry, &which.subject, is_permanent).await?
    };
    let list = SchemaList::of(registry, console, all).await?;
    console.note(if is_permanent {
        "Records with these ids cannot be decoded any more, unless another subject has the id."
    } else {
        "Records with these ids stay readable."
    });
    if let Some((topic, "key" | "value")) = which.subject.rsplit_once('-')
        && let Ok(status) =
            client.get::<TopicStatus>(&format!("/v1/topics/{}", escape(topic))).await
    {
        console.note(format_args!(
            "Topic {} has {} records.",
            status.topic,
            status.at_least(status.records)
        ));
        status
            .schema_lines()
            .for_each(|(label, line)| console.note(format_args!("  {label} {}", printable(&line))));
    }
    if !consent.dry_run {
        let ids = crate::out::list(list.items.iter().map(|it| it.id));
        confirm(
            console,
            consent.yes,
            format_args!("Delete {}, with the ids {ids}?", printable(&which.to_string())),
        )?;
        let version = which.version.map(|it| format!("/versions/{it}")).unwrap_or_default();
        registry
            .send::<Value>(
                Method::DELETE,
                &format!("/subjects/{}{version}?permanent={is_permanent}", escape(&which.subject)),
                None,
            )
            .await?;
    }
    console.show(&list, SchemaList::text)
}
