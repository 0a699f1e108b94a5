//! The registry in the file of a cluster, and what the edits of `apply`, imports and links change.

use std::sync::Arc;

use uuid::Uuid;
use walrus_admin_api::{
    edit::Edit,
    escape,
    schema::{SchemaReference, SchemaVersion, Subjects},
};
use walrus_metadata::{
    Metadata,
    schemas::{Reference, Schema, SchemaChange, Schemas, Settings},
};
use walrus_registry::{
    Code, Error, Everything, Outcome, Registry, Request, check_subject, imported, settings,
};

use crate::plan_lines::differences;

/// Changes, and their lines in a plan.
type Planned = (Vec<SchemaChange>, Vec<String>);

/// Why the schemas are those of another registry.
pub fn frozen(metadata: &Metadata) -> Option<String> {
    let by_link = |link| {
        format!(
            "link {link} copies the schemas until its last topic is promoted; change them at its source"
        )
    };
    let is_copy = metadata
        .is_read_only()
        .then(|| "the cluster is a read-only copy; change schemas at its source".to_owned());
    is_copy.or_else(|| metadata.schema_link().map(by_link))
}

pub fn subjects(state: &Schemas) -> Subjects {
    let mut all = Subjects::new();
    for (scope, config) in state.settings() {
        all.entry(scope.clone()).or_default().config = Settings::clone(config);
    }
    for ((subject, version), (it, schema)) in
        state.versions().iter().filter_map(|(place, _)| Some((place, state.at(place)?)))
    {
        let Schema { format, text, references, metadata, rules, guid, .. } = Schema::clone(schema);
        let references = references
            .into_iter()
            .map(|Reference { name, subject, version }| SchemaReference { name, subject, version })
            .collect();
        let id = Some(it.id);
        let guid = Some(Uuid::from_bytes(guid).to_string());
        let shown = SchemaVersion {
            version: *version,
            id,
            guid,
            format,
            schema: text,
            references,
            metadata,
            rules,
            deleted: it.is_deleted,
        };
        all.entry(subject.to_string()).or_default().versions.push(shown);
    }
    all
}

/// Nothing if the state has the edit already, or if it is not about schemas.
pub fn planned(state: &Schemas, edit: &Edit) -> Result<Planned, Error> {
    match edit {
        Edit::Schema { subject, version } => match version.id {
            Some(id) => import(state, subject, id, version.clone()),
            None => register(state, subject, version),
        },
        Edit::SchemaConfig { subject, config } => {
            check_subject(subject, true)?;
            let old = state.settings().get(subject).cloned().unwrap_or_default();
            let new = settings::with(Settings::new(), config)?;
            let lines = differences(
                &if subject.is_empty() {
                    "registry".to_owned()
                } else {
                    format!("subject {subject}")
                },
                &old,
                &new,
            );
            Ok((
                Vec::from_iter((*old != new).then(|| SchemaChange::Set(subject.clone(), new))),
                lines,
            ))
        }
        Edit::DeleteSubject { subject }
            if state.versions_of(subject).any(|(_, it)| !it.is_deleted) =>
        {
            let Outcome::Change(changes, _) =
                decide(state, "DELETE", &escape(subject), Vec::new())?
            else {
                return Ok(Planned::default());
            };
            Ok((changes, vec![format!("delete subject {subject}; its ids stay valid")]))
        }
        Edit::SkipSchemaIds { to } if state.id_max() < *to => Ok((
            vec![SchemaChange::Skip(*to)],
            vec![format!("registry: new schemas get ids above {to}")],
        )),
        _ => Ok(Planned::default()),
    }
}

fn decide(state: &Schemas, method: &str, path: &str, body: Vec<u8>) -> Result<Outcome, Error> {
    Registry { state, rights: &Everything, frozen: &|| None }.decide(&Request::new(
        method,
        &format!("/subjects/{path}"),
        body,
    ))
}

fn register(state: &Schemas, subject: &str, wanted: &SchemaVersion) -> Result<Planned, Error> {
    let number = wanted.version;
    let mut body = wanted.body();
    let refused =
        |why: &str| Err(Code::NotPermitted.because(format_args!("version {number} {why}")));
    if wanted.deleted {
        return refused("needs its id to be marked as deleted; or use walrusctl schema delete");
    }
    body["version"] = number.into();
    let exists = state.at(&(subject.into(), number)).is_some();
    match decide(
        state,
        "POST",
        &(escape(subject) + if exists { "" } else { "/versions" }),
        body.to_string().into_bytes(),
    ) {
        Ok(Outcome::Change(changes, _)) => {
            Ok((changes, vec![format!("subject {subject}: register version {number}")]))
        }
        Ok(Outcome::Json(known)) if known["version"] == number => Ok(Planned::default()),
        Ok(_) => refused("is the same schema as another version"),
        Err(why) if exists && why.status() == 404 => {
            refused("is deleted, or has another schema; add a new version")
        }
        Err(why) => Err(why),
    }
}

fn import(
    state: &Schemas,
    subject: &str,
    id: i32,
    wanted: SchemaVersion,
) -> Result<Planned, Error> {
    let SchemaVersion {
        version,
        guid,
        format,
        schema: text,
        references,
        metadata,
        rules,
        deleted: is_deleted,
        ..
    } = wanted;
    check_subject(subject, false)?;
    if id.min(version) < 1 {
        return Err(Code::InvalidVersion.because("ids and versions begin at 1"));
    }
    let guid = guid
        .map(|it| Uuid::try_parse(&it).map(Uuid::into_bytes))
        .transpose()
        .map_err(|why| Code::BadRequest.because(format_args!("guid: {why}")))?;
    let references = references
        .into_iter()
        .map(|SchemaReference { name, subject, version }| Reference { name, subject, version })
        .collect();
    let schema = imported(
        state,
        subject,
        Schema { format, text, references, metadata, rules, ..Schema::default() },
        guid,
    )?;
    let place = (subject.into(), version);
    if state.at(&place).is_some_and(|(it, known)| {
        (it.id, it.is_deleted) == (id, is_deleted) && known.is_same(&schema, true)
    }) {
        return Ok(Planned::default());
    }
    let mut line = format!("subject {subject}: import version {version} with id {id}");
    line.extend(is_deleted.then_some(", deleted"));
    line.extend(
        schema.normal.is_none().then_some("; it cannot be parsed here, and is only served"),
    );
    Ok((vec![SchemaChange::Import { place, id, is_deleted, schema: Arc::new(schema) }], vec![line]))
}
