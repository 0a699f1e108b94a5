//! Whether a schema may follow the versions of a subject.

use serde_json::{Value, json};
use walrus_metadata::schemas::{Schema, SubjectVersion};
use walrus_schema::{Fault, Parsed, Policy};

use crate::{
    candidate::{Body, Candidate},
    compile::{from_stored, parsed},
    error::{Code, Error},
    recognise::Search,
    request::{Include, Request},
    settings::{Key, Level},
    view::{Outcome, Registry},
};

impl Registry<'_> {
    /// `POST /compatibility/subjects/SUBJECT/versions`, with or without a `version`.
    pub(crate) fn test_compatibility(
        self,
        request: &Request,
        subject: &str,
        version: Option<&str>,
    ) -> Result<Outcome, Error> {
        self.authorize_read(subject)?;
        let earlier = self.versions_to_test(subject, version)?;
        let body: Body = request.body()?;
        let wanted_version = body.version();
        let sent = self.sent_schema(subject, body)?;
        let candidate = self.candidate(request, subject, &sent)?;
        // A known schema would be registered without a comparison.
        let known =
            Search::new(self, subject, &sent, Some(&candidate)).repeated(&earlier, wanted_version);
        let conflict = match known {
            Some(_) => None,
            None => self.conflict(subject, &candidate, &earlier)?,
        };
        let mut verdict = json!({ "is_compatible": conflict.is_none() });
        if request.flag("verbose") {
            verdict["messages"] = json!(conflict.as_slice());
        }
        Ok(Outcome::warning(verdict, candidate.parsed.unchecked))
    }

    fn versions_to_test(
        self,
        subject: &str,
        version: Option<&str>,
    ) -> Result<Vec<SubjectVersion>, Error> {
        let live = self.versions(subject, Include::LiveOnly);
        match version {
            None => Ok(live),
            // Clients test against the latest version before they register the first one.
            Some("latest" | "-1") if live.is_empty() => Ok(Vec::new()),
            Some(version) => Ok(vec![self.resolve_version(subject, version, Include::LiveOnly)?]),
        }
    }

    /// Says why `candidate` cannot follow the `earlier` versions, of which the newest is the first.
    /// A schema with a flaw is an error, whatever it follows, unless the config allows flaws.
    pub(crate) fn conflict(
        self,
        subject: &str,
        candidate: &Candidate,
        earlier: &[SubjectVersion],
    ) -> Result<Option<String>, Error> {
        if let Some(flaw) = &candidate.parsed.flaw
            && self.setting(subject, Key::ValidateNewSchemas) != "false"
        {
            return Err(Code::InvalidSchema.because(format_args!(
                "Invalid schema: {flaw}; fix it, or set validateNewSchemas=false for the subject"
            )));
        }
        let level = self.level(subject);
        let comparison = Comparison { new: &candidate.parsed, level, policy: self.policy(subject) };
        let group = self.compatibility_group(subject, &candidate.as_stored);
        let of_group = earlier.iter().filter_map(|place @ (_, number)| {
            let schema = self.schema_at(place)?;
            (self.compatibility_group(subject, schema) == group).then_some((*number, schema))
        });
        for (number, schema) in of_group.take(level.compared_versions()) {
            if let Some(why) =
                comparison.conflict_with(number, parsed(self.state, subject, schema))?
            {
                let level = level.name();
                let conflict =
                    format!("the schema is incompatible with {subject} ({level}): {why}");
                return Ok(Some(conflict));
            }
        }
        Ok(None)
    }

    /// Only schemas of one group are compared. The setting `compatibilityGroup` names the property
    /// of their metadata that has the group. Schemas without it are in the group null.
    fn compatibility_group(self, subject: &str, schema: &Schema) -> Value {
        let property = self.setting(subject, Key::CompatibilityGroup);
        from_stored(schema.metadata.as_deref())["properties"][property].clone()
    }
}

/// Compares a new schema with earlier versions.
struct Comparison<'a> {
    new: &'a Parsed,
    level: Level,
    policy: Policy,
}

impl Comparison<'_> {
    /// Says why the new schema cannot follow the version `number`, whose schema is `old`.
    fn conflict_with(
        &self,
        number: i32,
        old: Result<Parsed, Error>,
    ) -> Result<Option<String>, Error> {
        let old = match old {
            Ok(old) => old,
            // An imported version may have a text that cannot be parsed.
            Err(why) => {
                return Ok(Some(format!(
                    "version {number} cannot be compared; delete it, or use the level NONE. {why}"
                )));
            }
        };
        if self.level.new_must_read_old()
            && let Err(why) = self.new.reads(&old, self.policy)
        {
            require_verdict(number, &why)?;
            return Ok(Some(format!("it cannot read what version {number} writes: {why}")));
        }
        if self.level.old_must_read_new()
            && let Err(why) = old.reads(self.new, self.policy)
        {
            require_verdict(number, &why)?;
            return Ok(Some(format!("version {number} cannot read what it writes: {why}")));
        }
        Ok(None)
    }
}

/// A comparison that has reached a limit has not shown that the schemas are incompatible.
fn require_verdict(number: i32, why: &Fault) -> Result<(), Error> {
    if why.is_undecided() {
        return Err(Code::InvalidSchema.because(format_args!(
            "The comparison with version {number} has no result, because {why}; make a smaller \
             change, or use the level NONE for this version"
        )));
    }
    Ok(())
}
