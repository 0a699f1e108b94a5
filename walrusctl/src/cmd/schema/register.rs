//! `walrusctl schema check` and `register`: both send the schema of a file to the registry.

use std::{fs::File, path::Path};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use walrus_admin_api::{
    Kind, escape,
    plan::Danger,
    preview::Preview,
    printable,
    schema::{SchemaReference, SchemaVersion},
    settings,
};
use walrus_admin_client::Method;
use walrus_schema_client::{Format, Label, Registry};

use crate::{
    cli::{Consent, SchemaFile, Versioned},
    consent::{Prompt, Proposal},
    failure::{Exit, Failure},
    journal::Journal,
    out::Console,
};

/// The response of the registry to a check, and the result of `schema check`.
#[derive(Debug, Serialize, Deserialize)]
struct Compatibility {
    is_compatible: bool,
    /// Why the schema is not compatible.
    #[serde(default)]
    messages: Vec<String>,
}

impl Kind for Compatibility {
    const KIND: &'static str = "SchemaCheck";
}

/// The result of `schema register`.
#[derive(Debug, Serialize)]
struct Registered(Label);

impl Kind for Registered {
    const KIND: &'static str = "RegisteredSchema";
}

/// Tests whether the schema could be the next version of its subject.
///
/// # Errors
/// [`Exit::Refused`] if it could not.
pub(super) async fn check(
    registry: &Registry,
    console: &Console,
    args: &SchemaFile,
) -> Result<(), Failure> {
    let result = check_compatible(registry, args, &read(registry, args).await?).await?;
    console.show(&result, |_| format!("compatible with {}\n", printable(&args.subject)))
}

async fn check_compatible(
    registry: &Registry,
    args: &SchemaFile,
    schema: &SchemaVersion,
) -> Result<Compatibility, Failure> {
    let path = format!("/compatibility/subjects/{}/versions?verbose=true", escape(&args.subject));
    let result: Compatibility = registry.send(Method::POST, &path, Some(schema.body())).await?;
    if !result.is_compatible {
        return Err(Failure::new(Exit::Refused, args.file.display(), result.messages.join("; ")));
    }
    Ok(result)
}

/// Adds the schema to its subject, unless the subject has it.
pub(super) async fn run(
    registry: &Registry,
    console: &Console,
    args: &SchemaFile,
    consent: &Consent,
    journal: Journal<'_>,
) -> Result<(), Failure> {
    let schema = read(registry, args).await?;
    if consent.dry_run {
        check_compatible(registry, args, &schema).await?;
    }
    let preview = Preview::new(Danger::Low, format!("register a schema in {}", args.subject))
        .unknown("whether the subject has the schema already, and whether its mode allows changes");
    let path = format!("/subjects/{}/versions", escape(&args.subject));
    let send = async || {
        registry
            .send::<Label>(Method::POST, &path, Some(schema.body()))
            .await
            .map_err(Failure::from)
    };
    let proposal = Proposal::new(consent, journal, preview).prompt(Prompt::Nothing);
    let Some(label) = proposal.carry_out(console, send).await? else { return Ok(()) };
    // The response need not name the format.
    let registered = Registered(Label { format: schema.format, ..label });
    console.show(&registered, |Registered(label)| format!("{}\n", printable(&label.to_string())))
}

/// Reads the file, and asks the registry for the version of each reference.
async fn read(registry: &Registry, args: &SchemaFile) -> Result<SchemaVersion, Failure> {
    let text = File::open(&args.file)
        .and_then(settings::verbatim)
        .map_err(|why| Failure::new(Exit::Usage, args.file.display(), why))?;
    let mut references = Vec::new();
    for (name, Versioned { subject, version }) in args.references.clone() {
        let mut reference = SchemaReference { name, subject, version: 0 };
        let referenced = registry.version(&reference.subject_from(&args.subject), version).await?;
        reference.version = referenced.version;
        references.push(reference);
    }
    let format = args.format.unwrap_or_else(|| guess_format(&args.file, &text)).to_string();
    Ok(SchemaVersion { format, schema: text, references, ..SchemaVersion::default() })
}

/// The extension `.json` does not decide, because Avro schemas are often saved with it too.
fn guess_format(file: &Path, text: &str) -> Format {
    let extension = file.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    if extension == "avsc" {
        return Format::Avro;
    }
    if is_json_schema(text) {
        return Format::Json;
    }
    let is_json = extension == "json" || text.trim_start().starts_with(['{', '[', '"']);
    if is_json { Format::Avro } else { Format::Protobuf }
}

/// An object in an Avro schema names its `type`, and Avro has no type `object`.
fn is_json_schema(text: &str) -> bool {
    let json: Value = serde_json::from_str(text).unwrap_or_default();
    let names_no_type = json.is_object() && !json["type"].is_string();
    json.get("$schema").is_some() || json["type"] == "object" || names_no_type
}
