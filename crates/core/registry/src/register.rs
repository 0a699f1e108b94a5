//! The requests that register a schema, or look for its version. `candidate.rs` reads the schema
//! from the request, `recognise.rs` finds it among the versions, and `compatibility.rs` compares it
//! with earlier ones.

use std::sync::Arc;

use serde_json::Value;
use walrus_metadata::{
    schemas::{Schema, SchemaChange, SchemaId, SubjectVersion},
    security::Operation,
};

use crate::{
    candidate::{Body, WantedVersion},
    compile::imported,
    error::{Code, Error},
    recognise::Search,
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
            let number =
                wanted_version.number().unwrap_or_else(|| self.version_for_import(subject, id));
            return self.import(request, (subject.into(), number), id, sent);
        }

        let candidate = self.candidate(request, subject, &sent);
        let live = self.versions(subject, Include::LiveOnly);
        // Neither an import nor a request with an id can roll back, so any version answers them.
        let may_roll_back = !is_importing && wanted_id.is_none();
        let sought = if may_roll_back { wanted_version } else { WantedVersion::Any };
        let search = Search::new(self, subject, &sent, candidate.as_ref().ok());
        if let Some(known) = search.repeated(&live, sought) {
            let document = self.confirm_registered(request, known, wanted_id)?;
            let unchecked =
                candidate.map(|candidate| candidate.parsed.unchecked).unwrap_or_default();
            return Ok(Outcome::warning(document, unchecked));
        }

        let candidate = candidate?;
        self.check_writable(subject)?;
        if is_importing || wanted_id.is_some() {
            return Err(Code::NotPermitted.because(
                "a new schema needs an id in the mode IMPORT, and cannot have one in the others",
            ));
        }
        let next = self.next_version(subject);
        if wanted_version.number().is_some_and(|wanted| wanted != next) {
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

    fn confirm_registered(
        self,
        request: &Request,
        known: &SubjectVersion,
        wanted_id: Option<i32>,
    ) -> Result<Value, Error> {
        let document = self.version_document(request, known)?;
        let id = &document["id"];
        if let Some(wanted_id) = wanted_id
            && *id != wanted_id
        {
            let why = format!("the schema has the id {id}, not {wanted_id}");
            return Err(Code::OtherId.because(why));
        }
        Ok(document)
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
        let schema = Arc::new(imported(self.state, &SchemaId::new(subject, id), sent, None)?);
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
        let body: Body = request.body()?;
        let wanted_version = body.version();
        let sent = self.sent_schema(subject, body)?;
        let candidate = self.candidate(request, subject, &sent);
        let search = Search::new(self, subject, &sent, candidate.as_ref().ok());
        if let Some(found) = search.looked_up(&places, wanted_version) {
            return Ok(Outcome::Json(self.version_document(request, found)?));
        }
        Err(candidate.err().unwrap_or_else(|| Code::NoSchema.because("Schema not found")))
    }
}
