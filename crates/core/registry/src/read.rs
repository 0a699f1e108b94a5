//! The requests that read schemas and subjects.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
};

use serde_json::{Value, json};
use uuid::Uuid;
use walrus_metadata::{
    limits::REGISTRY_BYTES_MAX,
    schemas::{Schema, SchemaId, SubjectVersion},
    security::Operation,
};
use walrus_schema::{Format, wire::Tag};

use crate::{
    compile::{from_stored, parsed},
    error::{Code, Error},
    names::{Meaning, SubjectName},
    request::{Include, Request, TextForm, is_subject},
    view::{Outcome, Registry},
};

/// The number of versions in a response of `/schemas`.
const LISTED_VERSIONS_MAX: usize = 10_000;
/// The name of the default context in responses.
const DEFAULT_CONTEXT: &str = ".";

impl<'a> Registry<'a> {
    /// `GET /contexts` lists those that have a subject.
    pub(crate) fn list_contexts(self, request: &Request) -> Outcome {
        let mut names = BTreeSet::from([DEFAULT_CONTEXT]);
        for (context, _) in self.state.last_ids() {
            if self.has_subject_in(context) {
                names.insert(context_name(context));
            }
        }
        Outcome::Json(request.json_page(names))
    }

    /// `GET /subjects`
    pub(crate) fn list_subjects(self, request: &Request) -> Outcome {
        // A subject counts as deleted if all its versions are.
        let mut is_deleted_by_subject = BTreeMap::<&str, bool>::new();
        for ((subject, _), version) in self.state.versions() {
            *is_deleted_by_subject.entry(subject).or_insert(true) &= version.is_deleted;
        }
        is_deleted_by_subject
            .retain(|subject, is_deleted| self.is_listed(request, subject, *is_deleted));
        Outcome::Json(request.json_page(is_deleted_by_subject.into_keys()))
    }

    /// `GET /schemas`
    pub(crate) fn list_schemas(self, request: &Request) -> Result<Outcome, Error> {
        let is_latest_only = request.flag("latestOnly");
        let mut places: Vec<&SubjectVersion> = Vec::new();
        for (place @ (subject, _), version) in self.state.versions() {
            if !self.is_listed(request, subject, version.is_deleted) {
                continue;
            }
            // The versions of a subject follow each other, the oldest first.
            if is_latest_only && places.last().is_some_and(|(previous, _)| previous == subject) {
                places.pop();
            }
            places.push(place);
        }

        let page: Vec<_> = request.page(places).collect();
        // Many versions can share one schema, so a response can be far larger than the registry.
        let schemas = page.iter().filter_map(|place| self.schema_at(place));
        let bytes: usize = schemas.map(Schema::bytes).sum();
        if page.len() > LISTED_VERSIONS_MAX || bytes > REGISTRY_BYTES_MAX {
            return Err(list_too_long());
        }
        let mut documents = Vec::new();
        let mut text_bytes = 0;
        for place in page {
            let document = self.version_document(request, place)?;
            // A text with its references written into it is larger than the stored one.
            text_bytes += document["schema"].as_str().map_or(0, str::len);
            if text_bytes > REGISTRY_BYTES_MAX {
                return Err(list_too_long());
            }
            documents.push(document);
        }
        Ok(Outcome::Json(documents.into()))
    }

    fn is_listed(self, request: &Request, subject: &str, is_deleted: bool) -> bool {
        request.lists(is_deleted) && request.selects(subject) && self.may_read(subject)
    }

    /// `GET /subjects/SUBJECT/versions`
    pub(crate) fn list_versions(self, request: &Request, subject: &str) -> Result<Outcome, Error> {
        self.authorize_read(subject)?;
        self.existing_versions(subject, request.include())?;
        let mut numbers = BTreeSet::new();
        for ((_, number), version) in self.state.versions_of(subject) {
            if request.lists(version.is_deleted) {
                numbers.insert(*number);
            }
        }
        Ok(Outcome::Json(request.json_page(numbers)))
    }

    /// `GET /subjects/SUBJECT/versions/VERSION`, with the `rest` of the path.
    pub(crate) fn get_version(
        self,
        request: &Request,
        subject: &str,
        version: &str,
        rest: &[&str],
    ) -> Result<Outcome, Error> {
        // A reference outlives the soft deletion of its target.
        let include = if rest == ["referencedby"] { Include::Deleted } else { request.include() };
        let place = match self.resolve_version(subject, version, include) {
            Ok(place) => place,
            Err(not_found) => {
                // A client without the permission must not learn which versions exist.
                self.authorize_read(subject)?;
                return Err(not_found);
            }
        };
        self.authorize_read_version(&place)?;
        match rest {
            [] => Ok(Outcome::Json(self.version_document(request, &place)?)),
            ["schema"] => Ok(only_text(&self.version_document(request, &place)?)),
            ["referencedby"] => {
                let ids: BTreeSet<i32> = self.state.referrers(&place).map(|id| id.number).collect();
                Ok(Outcome::Json(request.json_page(ids)))
            }
            _ => Err(request.no_path()),
        }
    }

    /// `GET /subjects/SUBJECT/metadata` finds the newest version that has all the properties which
    /// the parameters `key` and `value` name.
    pub(crate) fn get_by_metadata(
        self,
        request: &Request,
        subject: &str,
    ) -> Result<Outcome, Error> {
        self.authorize_read(subject)?;
        for place in self.existing_versions(subject, request.include())? {
            let stored = self.schema_at(&place).and_then(|schema| schema.metadata.as_deref());
            let metadata = from_stored(stored);
            let mut wanted = request.parameters("key").zip(request.parameters("value"));
            if wanted.all(|(key, value)| metadata["properties"][key] == value) {
                return Ok(Outcome::Json(self.version_document(request, &place)?));
            }
        }
        Err(no_schema("with this metadata"))
    }

    /// `GET /schemas/ids/ID`, with the `rest` of the path.
    pub(crate) fn get_by_id(
        self,
        request: &Request,
        given: &str,
        rest: &[&str],
    ) -> Result<Outcome, Error> {
        let number = given.parse().map_err(|_not_a_number| no_schema(given))?;
        let name = self.name_of_id(request);
        let (id, place) = match name.meaning(Tag::Id(number)) {
            Meaning::Version(place, id) => (id, Some(place)),
            Meaning::Unrelated(id) => (id, None),
            // The client may lack the permission to learn the subject that an alias names.
            Meaning::Ambiguous(_) => {
                return Err(Code::NoSchema.because(format_args!(
                    "Schema {given} not found: the subject has it in several contexts, for different \
                     schemas; name the context, as in subject=:.NAME:SUBJECT"
                )));
            }
            Meaning::Unknown => return Err(no_schema(given)),
        };
        self.readable_ids(vec![&id], given)?;
        match rest {
            [] => {
                let mut document = self.schema_document(request, &id)?;
                if let Some(place @ (subject, _)) = &place
                    && self.may_read(subject)
                {
                    self.add_place(request, place, &mut document);
                }
                Ok(Outcome::Json(document))
            }
            ["schema"] => Ok(only_text(&self.schema_document(request, &id)?)),
            ["subjects"] => {
                let uses = self.listed_uses(request, &id);
                let subjects: BTreeSet<&str> = uses.iter().map(|(subject, _)| &**subject).collect();
                Ok(Outcome::Json(request.json_page(subjects)))
            }
            ["versions"] => {
                let uses = self.listed_uses(request, &id).into_iter();
                let versions = uses
                    .map(|(subject, version)| json!({ "subject": subject, "version": version }));
                Ok(Outcome::Json(request.json_page(versions)))
            }
            _ => Err(request.no_path()),
        }
    }

    /// The subject that decides which schema the id in `request` means.
    fn name_of_id(self, request: &Request) -> SubjectName<'a> {
        let name = SubjectName::new(self.state, &request.subject_of_id());
        if request.names_context_of_id() { name.in_own_context() } else { name }
    }

    /// Whether a request by id is answered in the same way by any newer state. An id never gets
    /// another schema, but a subject can get the id in another context.
    pub fn is_settled(self, request: &Request) -> bool {
        let Some(given) = request.id_or_guid() else { return false };
        let Ok(number) = given.parse() else { return true };
        let name = self.name_of_id(request);
        let subject = name.subject();
        !is_subject(subject)
            || self.state.version_with(subject, &SchemaId::new(subject, number)).is_some()
    }

    /// The versions with this schema that the client may read and that the request lists.
    fn listed_uses<'i>(self, request: &Request, id: &'i SchemaId) -> BTreeSet<&'i SubjectVersion>
    where
        'a: 'i,
    {
        let mut listed = BTreeSet::new();
        for place @ (subject, _) in self.state.uses(id) {
            let version = self.state.versions().get(place);
            if self.may_read(subject)
                && version.is_some_and(|version| request.lists(version.is_deleted))
            {
                listed.insert(place);
            }
        }
        listed
    }

    /// `GET /schemas/guids/GUID`, with the `rest` of the path. A GUID can have an id in each context.
    pub(crate) fn get_by_guid(
        self,
        request: &Request,
        given: &str,
        rest: &[&str],
    ) -> Result<Outcome, Error> {
        let guid = Uuid::try_parse(given).map_err(|_not_a_guid| no_schema(given))?.into_bytes();
        let ids = self.readable_ids(self.state.with_guid(&guid).collect(), given)?;
        match rest {
            [] => Ok(Outcome::Json(self.schema_document(request, ids[0])?)),
            ["ids"] => {
                let documents = ids
                    .iter()
                    .map(|id| json!({ "context": context_name(&id.context), "id": id.number }));
                Ok(Outcome::Json(request.json_page(documents)))
            }
            _ => Err(request.no_path()),
        }
    }

    /// Those of `ids` that the client may read, sorted. If there is none, the error names `given`.
    fn readable_ids<'i>(
        self,
        mut ids: Vec<&'i SchemaId>,
        given: &str,
    ) -> Result<Vec<&'i SchemaId>, Error> {
        let mut readable: Vec<_> = ids.iter().copied().filter(|id| self.may_read_id(id)).collect();
        if !readable.is_empty() {
            readable.sort();
            return Ok(readable);
        }
        let Some((subject, _)) = ids.iter().find_map(|id| self.state.uses(id).next()) else {
            return Err(no_schema(given));
        };
        // The log gets a denial that names the subject, but the client must not learn that name.
        if let Err(denied) = self.authorize(Operation::Read, subject) {
            let why = format!("schema {given} needs permission to read a subject that has it");
            return Err(denied.code.because(why));
        }
        ids.sort();
        Ok(ids)
    }

    pub(crate) fn schema_at(self, place: &SubjectVersion) -> Option<&'a Schema> {
        let (_, schema) = self.state.at(place)?;
        Some(schema)
    }

    /// The JSON for a version: that of its schema, with the subject, the number and the id.
    pub(crate) fn version_document(
        self,
        request: &Request,
        place: &SubjectVersion,
    ) -> Result<Value, Error> {
        let (subject, _) = place;
        let (version, _) = self.state.at(place).ok_or_else(|| no_schema(subject))?;
        let mut document = self.schema_document(request, &SchemaId::new(subject, version.id))?;
        document["id"] = json!(version.id);
        self.add_place(request, place, &mut document);
        Ok(document)
    }

    fn add_place(self, request: &Request, place: &SubjectVersion, document: &mut Value) {
        let (subject, number) = place;
        let is_deleted = self.state.versions().get(place).is_some_and(|version| version.is_deleted);
        document["subject"] = json!(request.shown_subject(subject));
        document["version"] = json!(number);
        document["deleted"] = json!(is_deleted);
    }

    /// The JSON for a schema. What the schema lacks is left out, and not sent as null.
    fn schema_document(self, request: &Request, id: &SchemaId) -> Result<Value, Error> {
        let schema = self.state.get(id).ok_or_else(|| no_schema(id))?;
        let mut document = json!({
            "schema": self.text_in(request.text_form(), id, schema)?,
            "schemaType": schema.format,
            "guid": Uuid::from_bytes(schema.guid),
        });
        if !schema.references.is_empty() {
            document["references"] = json!(schema.references);
        }
        for (key, stored) in [("metadata", &schema.metadata), ("ruleSet", &schema.rules)] {
            let value = from_stored(stored.as_deref());
            if !value.is_null() {
                document[key] = value;
            }
        }
        if request.flag("fetchMaxId")
            && let Some(last_id) = self.state.last_ids().get(&id.context)
        {
            document["maxId"] = json!(last_id);
        }
        Ok(document)
    }

    /// The text of a schema in `form`, or as it is stored if its format lacks that form.
    fn text_in(self, form: TextForm, id: &SchemaId, schema: &Schema) -> Result<String, Error> {
        let parse = || parsed(self.state, &id.context, schema);
        if form == TextForm::Serialized
            && schema.format == Format::Protobuf.name()
            && let Some(descriptor) = parse()?.serialized()
        {
            return Ok(descriptor);
        }
        if form == TextForm::Resolved
            && schema.format == Format::Avro.name()
            && !schema.references.is_empty()
        {
            return parse()?.resolved(false).map(str::to_owned).ok_or_else(|| {
                Code::InvalidSchema.because(format_args!(
                    "schema {id} cannot be written in one piece, because its references define a \
                     name twice or are nested too deeply; read it without format=resolved"
                ))
            });
        }
        Ok(schema.text.clone())
    }
}

fn no_schema(which: impl Display) -> Error {
    Code::NoSchema.because(format_args!("Schema {which} not found"))
}

fn list_too_long() -> Error {
    Code::TooLarge.because("the list is too long: read it in pages, with offset and limit")
}

/// The response for a path that ends in `/schema`.
fn only_text(document: &Value) -> Outcome {
    Outcome::Text(document["schema"].as_str().unwrap_or_default().to_owned())
}

/// The name of a context in responses: `.name` for the prefix `:.name:`.
fn context_name(prefix: &str) -> &str {
    if prefix.is_empty() { DEFAULT_CONTEXT } else { prefix.trim_matches(':') }
}
