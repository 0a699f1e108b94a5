//! The requests that read schemas and subjects.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use uuid::Uuid;
use walrus_metadata::{
    limits::REGISTRY_BYTES_MAX,
    schemas::{Place, SchemaId, qualified},
    security::Operation,
};
use walrus_schema::Format;

use crate::{
    compile::{json_of, parsed},
    error::{Code, Error},
    request::Request,
    view::{Outcome, Registry},
};

/// Versions in a response of `/schemas`.
const SCHEMAS_MAX: usize = 10_000;

impl Registry<'_> {
    pub(crate) fn contexts(self, request: &Request) -> Value {
        let all = self.state.last_ids().iter().map(|(context, _)| dotted(context));
        request.list(all.chain(["."]).collect::<BTreeSet<_>>())
    }

    pub(crate) fn subjects(self, request: &Request) -> Value {
        let mut all = BTreeMap::new();
        for ((subject, _), version) in self.state.versions() {
            *all.entry(&**subject).or_insert(true) &= version.is_deleted;
        }
        all.retain(|subject, is_deleted| {
            request.shows(*is_deleted) && request.selects(subject) && self.sees(subject)
        });
        request.list(all.into_keys())
    }

    pub(crate) fn schemas(self, request: &Request) -> Result<Value, Error> {
        let all = self.state.versions().iter().filter(|((subject, _), it)| {
            request.shows(it.is_deleted) && request.selects(subject) && self.sees(subject)
        });
        let mut all: Vec<_> = all.map(|(place, _)| place).collect();
        if request.flag("latestOnly") {
            all = all
                .chunk_by(|one, other| one.0 == other.0)
                .filter_map(|it| it.last().copied())
                .collect();
        }
        let page: Vec<_> = request.page(all).collect();
        let bytes: usize = page.iter().filter_map(|it| Some(self.state.at(it)?.1.bytes())).sum();
        if page.len() > SCHEMAS_MAX || bytes > REGISTRY_BYTES_MAX {
            return Err(Code::TooLarge
                .because("the list is too long: read it in pages, with offset and limit"));
        }
        page.into_iter().map(|place| self.shown_at(request, place)).collect()
    }

    pub(crate) fn versions(self, request: &Request, subject: &str) -> Result<Value, Error> {
        self.need_sight(subject)?;
        self.existing(subject, request.shows(true))?;
        let all = self.state.versions_of(subject).filter(|(_, it)| request.shows(it.is_deleted));
        Ok(request.list(all.map(|((_, number), _)| *number).collect::<BTreeSet<_>>()))
    }

    pub(crate) fn version(
        self,
        request: &Request,
        subject: &str,
        version: &str,
        rest: &[&str],
    ) -> Result<Outcome, Error> {
        let place = self.place(subject, version, request.shows(true) || rest == ["referencedby"]);
        place.as_ref().map_or_else(|_| self.need_sight(subject), |it| self.need_sight_of(it))?;
        let place = place?;
        match rest {
            [] => self.shown_at(request, &place).map(Outcome::Json),
            ["schema"] => self.shown_at(request, &place).map(bare),
            ["referencedby"] => {
                Ok(Outcome::Json(request.list(
                    self.state.referrers(&place).map(|it| it.number).collect::<BTreeSet<_>>(),
                )))
            }
            _ => Err(no_path(request)),
        }
    }

    pub(crate) fn with_metadata(self, request: &Request, subject: &str) -> Result<Value, Error> {
        self.need_sight(subject)?;
        let has_all = |place: &Place| {
            let metadata = json_of(self.state.at(place).and_then(|(_, it)| it.metadata.as_deref()));
            request
                .parameters("key")
                .zip(request.parameters("value"))
                .all(|(key, value)| metadata["properties"][key] == value)
        };
        let found = self.existing(subject, request.shows(true))?.into_iter().find(has_all);
        self.shown_at(request, &found.ok_or_else(|| no_schema("with this metadata"))?)
    }

    pub(crate) fn by_id(
        self,
        request: &Request,
        given: &str,
        rest: &[&str],
    ) -> Result<Outcome, Error> {
        let subject = qualified(&request.context, request.parameter("subject").unwrap_or(""));
        let id = SchemaId::new(&subject, given.parse().map_err(|_other| no_schema(given))?);
        self.visible([&id].into_iter(), given)?;
        let uses = || {
            let is_shown = |place: &&Place| {
                self.sees(&place.0)
                    && self.state.at(place).is_some_and(|(it, _)| request.shows(it.is_deleted))
            };
            self.state.uses(&id).filter(is_shown).collect::<BTreeSet<_>>().into_iter()
        };
        Ok(Outcome::Json(match rest {
            [] => self.shown(request, &id)?,
            ["schema"] => return self.shown(request, &id).map(bare),
            ["subjects"] => {
                request.list(uses().map(|(subject, _)| &**subject).collect::<BTreeSet<_>>())
            }
            ["versions"] => request.list(
                uses().map(|(subject, version)| json!({ "subject": subject, "version": version })),
            ),
            _ => return Err(no_path(request)),
        }))
    }

    pub(crate) fn by_guid(
        self,
        request: &Request,
        given: &str,
        rest: &[&str],
    ) -> Result<Value, Error> {
        let guid = Uuid::try_parse(given).map_err(|_other| no_schema(given))?.into_bytes();
        let ids = self.visible(self.state.with_guid(&guid), given)?;
        match rest {
            [] => self.shown(request, ids[0]),
            ["ids"] => Ok(request.list(
                ids.iter().map(|it| json!({ "context": dotted(&it.context), "id": it.number })),
            )),
            _ => Err(no_path(request)),
        }
    }

    /// At least one, in their order.
    fn visible<'i>(
        self,
        ids: impl Iterator<Item = &'i SchemaId>,
        given: &str,
    ) -> Result<Vec<&'i SchemaId>, Error> {
        let (mut seen, hidden): (Vec<_>, Vec<_>) = ids.partition(|id| self.sees_id(id));
        if seen.is_empty() {
            let (subject, _) = hidden
                .iter()
                .find_map(|id| self.state.uses(id).next())
                .ok_or_else(|| no_schema(given))?;
            // The log names the subject, and the client does not learn it.
            let why = format!("schema {given} needs the right to read a subject that has it");
            self.need(Operation::Read, subject).map_err(|denied| denied.code.because(why))?;
            seen = hidden;
        }
        seen.sort();
        Ok(seen)
    }

    pub(crate) fn shown_at(self, request: &Request, place: &Place) -> Result<Value, Error> {
        let (version, _) = self.state.at(place).ok_or_else(|| no_schema(&place.0))?;
        let mut shown = self.shown(request, &SchemaId::new(&place.0, version.id))?;
        (shown["subject"], shown["version"], shown["id"]) =
            (json!(place.0), json!(place.1), json!(version.id));
        if version.is_deleted {
            shown["deleted"] = json!(true);
        }
        Ok(shown)
    }

    fn shown(self, request: &Request, id: &SchemaId) -> Result<Value, Error> {
        let schema = self.state.get(id).ok_or_else(|| no_schema(id))?;
        let is_descriptor = request.wants_descriptor() && schema.format == Format::Protobuf.name();
        let descriptor = if is_descriptor {
            parsed(self.state, &id.context, schema)?.serialized()
        } else {
            None
        };
        let all = [
            ("schema", json!(descriptor.as_ref().unwrap_or(&schema.text))),
            ("schemaType", json!(schema.format)),
            ("guid", json!(Uuid::from_bytes(schema.guid))),
            ("references", json!(Some(&schema.references).filter(|it| !it.is_empty()))),
            ("metadata", json_of(schema.metadata.as_deref())),
            ("ruleSet", json_of(schema.rules.as_deref())),
            (
                "maxId",
                json!(
                    self.state.last_ids().get(&id.context).filter(|_| request.flag("fetchMaxId"))
                ),
            ),
        ];
        Ok(all.into_iter().filter(|(_, value)| !value.is_null()).collect())
    }
}

pub(crate) fn no_path(request: &Request) -> Error {
    Code::NoPath.because(format_args!(
        "this schema registry has no {} /{}",
        request.method,
        request.path.join("/")
    ))
}

fn no_schema(which: impl std::fmt::Display) -> Error {
    Code::NoSchema.because(format_args!("Schema {which} not found"))
}

fn bare(shown: Value) -> Outcome {
    Outcome::Text(shown["schema"].as_str().unwrap_or_default().to_owned())
}

fn dotted(context: &str) -> &str {
    if context.is_empty() { "." } else { context.trim_matches(':') }
}
