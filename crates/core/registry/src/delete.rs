//! Deletion, which takes two requests. A soft deletion hides a version, but its id still resolves.
//! A permanent deletion then removes it.

use serde_json::{Value, json};
use walrus_metadata::{
    schemas::{SchemaChange, Settings, SubjectVersion, context_of},
    security::Operation,
};

use crate::{
    error::{Code, Error},
    request::{Include, Request},
    view::{Outcome, Registry},
};

/// What a request deletes, as its errors name it.
struct Target {
    name: String,
    /// The code for a second soft deletion.
    deleted_already: Code,
    /// The code for a permanent deletion without a soft one before it.
    not_deleted_yet: Code,
}

impl Registry<'_> {
    /// `DELETE /subjects/SUBJECT`. The settings of the subject stay until its permanent deletion,
    /// because a producer may register its schema again at any moment.
    pub(crate) fn delete_subject(self, request: &Request, subject: &str) -> Result<Outcome, Error> {
        self.authorize(Operation::Delete, subject)?;
        let places = self.existing_versions(subject, Include::Deleted)?;
        self.check_writable(subject)?;
        let target = Target {
            name: subject.to_owned(),
            deleted_already: Code::SubjectDeleted,
            not_deleted_yet: Code::SubjectNotDeleted,
        };
        let is_permanent = request.flag("permanent");
        let versions = self.deletable(&places, is_permanent, &target)?;
        let response = json!(versions);
        let mut changes =
            vec![SchemaChange::Delete { subject: subject.into(), versions, is_permanent }];
        if is_permanent {
            changes.push(SchemaChange::Set(subject.to_owned(), Settings::new()));
        }
        Ok(Outcome::Change(changes, Some(response)))
    }

    /// `DELETE /subjects/SUBJECT/versions/VERSION`
    pub(crate) fn delete_version(
        self,
        request: &Request,
        subject: &str,
        version: &str,
    ) -> Result<Outcome, Error> {
        self.authorize(Operation::Delete, subject)?;
        let place = self.resolve_version(subject, version, Include::Deleted)?;
        self.check_writable(subject)?;
        let target = Target {
            name: format!("version {version} of {subject}"),
            deleted_already: Code::VersionDeleted,
            not_deleted_yet: Code::VersionNotDeleted,
        };
        let is_permanent = request.flag("permanent");
        let (_, number) = place;
        let versions = self.deletable(&[place], is_permanent, &target)?;
        let change = SchemaChange::Delete { subject: subject.into(), versions, is_permanent };
        Ok(Outcome::Change(vec![change], Some(json!(number))))
    }

    /// `DELETE /contexts/NAME` removes the settings of a context that has no subject. The context
    /// keeps its last id, because records may still name the ids that it has given out.
    pub(crate) fn delete_context(self, context: &str) -> Result<Outcome, Error> {
        self.authorize(Operation::Alter, context)?;
        if context.is_empty() || context_of(context) != context {
            return Err(Code::NotPermitted.because("only a context with a name can be deleted"));
        }
        if self.has_subject_in(context) {
            return Err(Code::ContextNotEmpty.because(format_args!(
                "the context {context} is not empty; delete its subjects permanently first"
            )));
        }
        self.check_writable(context)?;
        if self.state.settings().get(context).is_none() {
            return Ok(Outcome::Json(Value::Null));
        }
        let change = SchemaChange::Set(context.to_owned(), Settings::new());
        Ok(Outcome::Change(vec![change], Some(Value::Null)))
    }

    /// The numbers of the versions that the deletion changes, the oldest first. `places` has the
    /// newest first.
    fn deletable(
        self,
        places: &[SubjectVersion],
        is_permanent: bool,
        target: &Target,
    ) -> Result<Vec<i32>, Error> {
        let mut live = Vec::new();
        let mut soft_deleted = Vec::new();
        for place @ (_, number) in places.iter().rev() {
            match self.state.versions().get(place) {
                Some(version) if version.is_deleted => soft_deleted.push(*number),
                Some(_) => live.push(*number),
                None => {}
            }
        }
        let Target { name, deleted_already, not_deleted_yet } = target;
        if is_permanent && !live.is_empty() {
            return Err(
                not_deleted_yet.because(format_args!("{name} has to be soft-deleted first"))
            );
        }
        if !is_permanent && live.is_empty() {
            return Err(deleted_already.because(format_args!(
                "{name} was soft-deleted already; it can be deleted permanently"
            )));
        }
        Ok(if is_permanent { soft_deleted } else { live })
    }
}
