//! Translates between the schema registry and the file that describes a cluster.
//!
//! [`subjects`] shows the registry as that file has it. [`planned`] turns an edit from `apply`, an
//! import or a link into changes of the metadata. Nothing here changes the cluster.

use std::{collections::BTreeMap, sync::Arc};

use uuid::Uuid;
use walrus_admin_api::{
    edit::Edit,
    escape,
    schema::{SchemaReference, SchemaVersion, Subjects},
};
use walrus_metadata::{
    Metadata,
    schemas::{Reference, Schema, SchemaChange, SchemaId, Schemas, Settings, Version},
};
use walrus_registry::{
    Code, Error, Everything, Outcome, Registry, Request, check_subject, imported, settings,
};

use crate::plan_lines::differences;

/// Changes of the metadata, and the lines that describe them in a plan.
type Planned = (Vec<SchemaChange>, Vec<String>);

const HTTP_NOT_FOUND: u16 = 404;

/// Why schemas cannot be changed here, if they are copied from another registry.
pub fn frozen(metadata: &Metadata) -> Option<String> {
    if metadata.is_read_only() {
        return Some("the cluster is a read-only copy; change schemas at its source".to_owned());
    }
    let link = metadata.schema_link()?;
    Some(format!(
        "link {link} copies the schemas until its last topic is promoted; change them at its source, \
         or if that is down or demoted too, run here: walrusctl link promote {link}, or link failover"
    ))
}

/// All subjects with their settings and their versions, including the soft-deleted ones.
pub fn subjects(state: &Schemas) -> Subjects {
    let mut subjects = Subjects::new();
    for (subject, config) in state.settings() {
        subjects.entry(subject.clone()).or_default().config = Settings::clone(config);
    }
    for (key, _) in state.versions() {
        let Some((version, schema)) = state.at(key) else { continue };
        let (subject, number) = key;
        let exported = export(*number, version, schema);
        subjects.entry(subject.to_string()).or_default().versions.push(exported);
    }
    subjects
}

fn export(number: i32, version: Version, schema: &Schema) -> SchemaVersion {
    let Schema { format, text, references, metadata, rules, guid, .. } = schema.clone();
    let references = references
        .into_iter()
        .map(|Reference { name, subject, version }| SchemaReference { name, subject, version })
        .collect();
    SchemaVersion {
        version: number,
        id: Some(version.id),
        guid: Some(Uuid::from_bytes(guid).to_string()),
        format,
        schema: text,
        references,
        metadata,
        rules,
        deleted: version.is_deleted,
    }
}

/// Plans an edit. The plan is empty if `state` has the edit already, or if the edit is not about
/// schemas.
///
/// # Errors
/// The registry rejects the edit.
pub fn planned(state: &Schemas, edit: &Edit) -> Result<Planned, Error> {
    match edit {
        Edit::Schema { subject, version } => match version.id {
            Some(id) => plan_import(state, subject, id, version),
            None => plan_registration(state, subject, version),
        },
        Edit::SchemaConfig { subject, config } => plan_config(state, subject, config),
        Edit::DeleteSubject { subject } => plan_deletion(state, subject),
        Edit::SkipSchemaIds { to } => Ok(plan_skip(state, *to)),
        _ => Ok(Planned::default()),
    }
}

/// Replaces the settings of a subject, or those of the whole registry if `subject` is empty.
fn plan_config(
    state: &Schemas,
    subject: &str,
    config: &BTreeMap<String, String>,
) -> Result<Planned, Error> {
    check_subject(subject, true)?;
    let old = state.settings().get(subject).cloned().unwrap_or_default();
    let new = settings::with(Settings::new(), config)?;
    if *old == new {
        return Ok(Planned::default());
    }
    let owner =
        if subject.is_empty() { "registry".to_owned() } else { format!("subject {subject}") };
    let lines = differences(&owner, &old, &new);
    Ok((vec![SchemaChange::Set(subject.to_owned(), new)], lines))
}

/// Soft-deletes all versions of a subject.
fn plan_deletion(state: &Schemas, subject: &str) -> Result<Planned, Error> {
    if state.versions_of(subject).all(|(_, version)| version.is_deleted) {
        return Ok(Planned::default());
    }
    let outcome = ask_registry(state, "DELETE", &escape(subject), Vec::new())?;
    let Outcome::Change(changes, _) = outcome else { return Ok(Planned::default()) };
    Ok((changes, vec![format!("delete subject {subject}; its ids stay valid")]))
}

/// Reserves the ids up to `to`.
fn plan_skip(state: &Schemas, to: i32) -> Planned {
    if state.id_max() >= to {
        return Planned::default();
    }
    (vec![SchemaChange::Skip(to)], vec![format!("registry: new schemas get ids above {to}")])
}

/// Registers a version as a client would, so the registry checks it and chooses its id.
fn plan_registration(
    state: &Schemas,
    subject: &str,
    wanted: &SchemaVersion,
) -> Result<Planned, Error> {
    let number = wanted.version;
    let rejected = |why: &str| Code::NotPermitted.because(format_args!("version {number} {why}"));
    if wanted.deleted {
        return Err(rejected(
            "needs its id to be marked as deleted; or use walrusctl schema delete",
        ));
    }
    let mut body = wanted.body();
    body["version"] = number.into();
    // A version that exists is only looked up, to learn whether it has the wanted schema.
    let exists = state.at(&(subject.into(), number)).is_some();
    let path = if exists { escape(subject) } else { escape(subject) + "/versions" };

    let outcome = match ask_registry(state, "POST", &path, body.to_string().into_bytes()) {
        Ok(outcome) => outcome,
        Err(why) if exists && why.status() == HTTP_NOT_FOUND => {
            return Err(rejected("is deleted, or has another schema; add a new version"));
        }
        Err(why) => return Err(why),
    };
    match outcome {
        Outcome::Change(changes, _) => {
            Ok((changes, vec![format!("subject {subject}: register version {number}")]))
        }
        Outcome::Json(found) | Outcome::Warned(found, _) if found["version"] == number => {
            Ok(Planned::default())
        }
        _ => Err(rejected("is the same schema as another version")),
    }
}

/// Lets the registry decide a request for `/subjects/PATH`, with all permissions. Plans thereby
/// follow the same rules as the requests of clients.
fn ask_registry(
    state: &Schemas,
    method: &str,
    path: &str,
    body: Vec<u8>,
) -> Result<Outcome, Error> {
    let request = Request::new(method, &format!("/subjects/{path}"), body);
    Registry { state, rights: &Everything, frozen: &|| None }.decide(&request)
}

/// Imports a version with the id that another registry has given it.
fn plan_import(
    state: &Schemas,
    subject: &str,
    id: i32,
    wanted: &SchemaVersion,
) -> Result<Planned, Error> {
    let number = wanted.version;
    let is_deleted = wanted.deleted;
    check_subject(subject, false)?;
    if id < 1 || number < 1 {
        return Err(Code::InvalidVersion.because("ids and versions begin at 1"));
    }
    let schema = imported_schema(state, &SchemaId::new(subject, id), wanted.clone())?;
    let place = (subject.into(), number);
    if let Some((version, stored)) = state.at(&place)
        && version.id == id
        && version.is_deleted == is_deleted
        && stored.is_same(&schema, true)
    {
        return Ok(Planned::default());
    }

    let mut line = format!("subject {subject}: import version {number} with id {id}");
    if is_deleted {
        line.push_str(", deleted");
    }
    if schema.normal.is_none() {
        line.push_str("; it cannot be parsed here, and is only served");
    }
    let change = SchemaChange::Import { place, id, is_deleted, schema: Arc::new(schema) };
    Ok((vec![change], vec![line]))
}

/// The schema of an imported version, as the metadata stores it.
fn imported_schema(state: &Schemas, id: &SchemaId, wanted: SchemaVersion) -> Result<Schema, Error> {
    let SchemaVersion { guid, format, schema: text, references, metadata, rules, .. } = wanted;
    let guid = guid.as_deref().map(parse_guid).transpose()?;
    let references = references
        .into_iter()
        .map(|SchemaReference { name, subject, version }| Reference { name, subject, version })
        .collect();
    let schema = Schema { format, text, references, metadata, rules, ..Schema::default() };
    imported(state, id, schema, guid)
}

fn parse_guid(text: &str) -> Result<[u8; 16], Error> {
    Uuid::try_parse(text)
        .map(Uuid::into_bytes)
        .map_err(|why| Code::BadRequest.because(format_args!("guid: {why}")))
}
