//! The requests that register a schema, or look for its version. `candidate.rs` reads the schema
//! from the request, and `compatibility.rs` compares it with earlier versions.

use std::sync::Arc;

use walrus_metadata::{
    schemas::{Schema, SchemaChange, SchemaId, SubjectVersion},
    security::Operation,
};

use crate::{
    candidate::{Body, Candidate},
    compile::imported,
    error::{Code, Error},
    request::{Include, Request, check_subject},
    settings::Mode,
    view::{Outcome, Registry},
};

impl Registry<'_> {
    /// `POST /subjects/SUBJECT/versions`
    ///
    /// A schema that the subject has already is answered in every mode, because each producer
    /// registers its schema when it starts.
    pub(crate) fn register(self, request: &Request, subject: &str) -> Result<Outcome, Error> {
        check_subject(subject, false)?;
        self.authorize(Operation::Write, subject)?;
        let body: Body = request.body()?;
        let wanted_id = body.id();
        let wanted_version = body.version();
        let sent = self.sent_schema(subject, body)?;

        let is_importing = self.mode(subject) == Mode::Import;
        if is_importing && let Some(id) = wanted_id {
            let number = wanted_version.unwrap_or_else(|| self.version_for_import(subject, id));
            return self.import(request, (subject.into(), number), id, sent);
        }

        let candidate = self.candidate(request, subject, sent)?;
        let live = self.versions(subject, Include::LiveOnly);
        if let Some(known) = self.find_registered(&live, &candidate) {
            return self.confirm_registered(request, known, wanted_id);
        }

        self.check_writable(subject)?;
        if is_importing || wanted_id.is_some() {
            return Err(Code::NotPermitted.because(
                "a new schema needs an id in the mode IMPORT, and cannot have one in the others",
            ));
        }
        let next = self.next_version(subject);
        if wanted_version.is_some_and(|wanted| wanted != next) {
            let why = format!("the next version of {subject} is {next}");
            return Err(Code::InvalidSchema.because(why));
        }
        if let Some(why) = self.conflict(subject, &candidate, &live)? {
            return Err(Code::Incompatible.because(why));
        }
        let change = SchemaChange::Register {
            subject: subject.into(),
            schema: Arc::new(candidate.as_stored),
            normalizes: candidate.normalizes,
        };
        Ok(Outcome::Change(vec![change], None))
    }

    /// The one of the `live` versions that a registration of `candidate` would repeat.
    fn find_registered<'p>(
        self,
        live: &'p [SubjectVersion],
        candidate: &Candidate,
    ) -> Option<&'p SubjectVersion> {
        let known = self.find_same(live, &candidate.as_stored, candidate.normalizes);
        if known.is_none() && (self.frozen)().is_some() {
            // The schemas are copies from another registry, so they lack what this one would add.
            return self.find_same(live, &candidate.as_sent, true);
        }
        known
    }

    fn confirm_registered(
        self,
        request: &Request,
        known: &SubjectVersion,
        wanted_id: Option<i32>,
    ) -> Result<Outcome, Error> {
        let document = self.version_document(request, known)?;
        let id = &document["id"];
        if let Some(wanted_id) = wanted_id
            && *id != wanted_id
        {
            let why = format!("the schema has the id {id}, not {wanted_id}");
            return Err(Code::OtherId.because(why));
        }
        Ok(Outcome::Json(document))
    }

    /// Soft-deleted versions keep their numbers.
    fn next_version(self, subject: &str) -> i32 {
        let newest = self.newest_version(subject, Include::Deleted);
        newest.map_or(1, |(_, number)| number.saturating_add(1))
    }

    /// The number for an import that names none. A repeated import must not add a second version.
    fn version_for_import(self, subject: &str, id: i32) -> i32 {
        let known = self.state.version_with(subject, &SchemaId::new(subject, id));
        known.unwrap_or_else(|| self.next_version(subject))
    }

    /// Adds a version with the id that another registry has given it, without any comparison.
    fn import(
        self,
        request: &Request,
        place: SubjectVersion,
        id: i32,
        sent: Schema,
    ) -> Result<Outcome, Error> {
        let (subject, _) = &place;
        let schema = Arc::new(imported(self.state, subject, sent, None)?);
        if let Some((version, known)) = self.state.at(&place)
            && version.id == id
            && !version.is_deleted
            && known.is_same(&schema, true)
        {
            return Ok(Outcome::Json(self.version_document(request, &place)?));
        }
        self.check_writable(subject)?;
        let change = SchemaChange::Import { place, id, is_deleted: false, schema };
        Ok(Outcome::Change(vec![change], None))
    }

    /// `POST /subjects/SUBJECT` finds the version that has the schema of the request.
    pub(crate) fn look_up(self, request: &Request, subject: &str) -> Result<Outcome, Error> {
        self.authorize_read(subject)?;
        let places = self.existing_versions(subject, request.include())?;
        let Candidate { as_sent, as_stored, .. } = self.candidate_in(request, subject)?;
        // An exact match is preferred. Any version that is the same after normalisation will do,
        // whatever the request says, because it encodes records in the same way.
        for normalizes in [false, true] {
            for schema in [&as_sent, &as_stored] {
                if let Some(found) = self.find_same(&places, schema, normalizes) {
                    return Ok(Outcome::Json(self.version_document(request, found)?));
                }
            }
        }
        Err(Code::NoSchema.because("Schema not found"))
    }
}
