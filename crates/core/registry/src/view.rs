//! The registry as one client sees it: its permissions, and the versions that a request names.

use std::{collections::BTreeSet, sync::Arc};

use serde_json::Value;
use walrus_metadata::{
    schemas::{DIVERGED, SchemaChange, SchemaId, Schemas, SubjectVersion},
    security::Operation,
};

use crate::{
    error::{Code, Error},
    request::{Include, is_subject},
};

/// The permissions of a client. In both methods, `None` as the subject stands for the cluster.
pub trait Rights {
    /// Whether the client has the permission. This filters lists, so a denial is not logged.
    fn allows(&self, operation: Operation, subject: Option<&str>) -> bool;

    /// The same question for a request that fails without the permission. A denial is logged, and
    /// its reason is returned.
    fn check(&self, operation: Operation, subject: Option<&str>) -> Result<(), String>;
}

/// The permissions of an administrator.
#[derive(Debug)]
pub struct Everything;

impl Rights for Everything {
    fn allows(&self, _: Operation, _: Option<&str>) -> bool {
        true
    }

    fn check(&self, _: Operation, _: Option<&str>) -> Result<(), String> {
        Ok(())
    }
}

/// What the node has to do for a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Respond with this JSON. Null stands for a response without a body, also after a change.
    Json(Value),
    /// Respond with this JSON, and name the rules of its schema that validation cannot check.
    Warned(Value, Vec<String>),
    /// Respond with the text of a schema, as it is.
    Text(String),
    /// Propose the changes, and then send the response. If there is no response, decide the request
    /// again: only the new state knows the id and the version that a schema has got.
    Change(Vec<SchemaChange>, Option<Value>),
}

impl Outcome {
    /// A response with the rules that validation cannot check, if there are any.
    pub(crate) fn warning(document: Value, unchecked: Vec<String>) -> Self {
        if unchecked.is_empty() { Self::Json(document) } else { Self::Warned(document, unchecked) }
    }
}

/// All that the decision of a request depends on.
#[derive(Clone, Copy)]
pub struct Registry<'a> {
    pub state: &'a Schemas,
    /// The permissions of the client that has sent the request.
    pub rights: &'a dyn Rights,
    /// Says why schemas cannot be changed whatever the mode is, if they are copies of those of
    /// another registry. It is a function because most requests do not need to know.
    pub frozen: &'a dyn Fn() -> Option<String>,
}

impl Registry<'_> {
    /// Checks that the client may do `operation` on a subject. For a context or the whole registry
    /// it needs the permission to alter the cluster instead.
    pub(crate) fn authorize(self, operation: Operation, scope: &str) -> Result<(), Error> {
        let checked = if is_subject(scope) {
            self.rights.check(operation, Some(scope))
        } else {
            self.rights.check(Operation::Alter, None)
        };
        checked.map_err(|why| Code::Denied.because(why))
    }

    /// The permission to write is enough, because producers read schemas too.
    pub(crate) fn may_read(self, subject: &str) -> bool {
        self.rights.allows(Operation::Read, Some(subject))
            || self.rights.allows(Operation::Write, Some(subject))
    }

    /// A client must not lose an id because a link has moved its version to `SUBJECT.diverged`.
    fn may_read_ids_of(self, subject: &str) -> bool {
        self.may_read(subject.strip_suffix(DIVERGED).unwrap_or(subject))
    }

    /// Whether the client may read a subject that has this schema, or one whose schema refers to
    /// it, directly or not. A client needs all of those to decode a record.
    pub(crate) fn may_read_id(self, id: &SchemaId) -> bool {
        let mut pending = vec![id];
        let mut visited = BTreeSet::new();
        while let Some(id) = pending.pop() {
            for place @ (subject, _) in self.state.uses(id) {
                if self.may_read_ids_of(subject) {
                    return true;
                }
                for referrer in self.state.referrers(place) {
                    if visited.insert(referrer) {
                        pending.push(referrer);
                    }
                }
            }
        }
        false
    }

    pub(crate) fn authorize_read(self, subject: &str) -> Result<(), Error> {
        if self.may_read(subject) {
            return Ok(());
        }
        self.authorize(Operation::Read, subject)
    }

    /// A client may also read a version that a schema which it may read refers to.
    pub(crate) fn authorize_read_version(self, place: &SubjectVersion) -> Result<(), Error> {
        let (subject, _) = place;
        if self.may_read(subject) || self.state.referrers(place).any(|id| self.may_read_id(id)) {
            return Ok(());
        }
        self.authorize(Operation::Read, subject)
    }

    /// The versions of a subject, the newest first.
    pub(crate) fn versions(self, subject: &str, include: Include) -> Vec<SubjectVersion> {
        let found = self.state.versions_of(subject).filter(|(_, version)| include.finds(version));
        found.map(|(place, _)| place.clone()).collect()
    }

    /// As [`Self::versions`], but a subject without such a version is an error.
    pub(crate) fn existing_versions(
        self,
        subject: &str,
        include: Include,
    ) -> Result<Vec<SubjectVersion>, Error> {
        let places = self.versions(subject, include);
        if places.is_empty() {
            return Err(no_subject(subject));
        }
        Ok(places)
    }

    pub(crate) fn newest_version(self, subject: &str, include: Include) -> Option<SubjectVersion> {
        let newest = self.state.versions_of(subject).find(|(_, version)| include.finds(version));
        newest.map(|(place, _)| place.clone())
    }

    /// Whether a context with a name has a version, which may be soft-deleted.
    pub(crate) fn has_subject_in(self, context: &str) -> bool {
        let last = self
            .state
            .versions()
            .last_where(|(subject, _)| **subject < *context || subject.starts_with(context));
        last.is_some_and(|((subject, _), _)| subject.starts_with(context))
    }

    /// The number that a new version gets. Soft-deleted versions keep theirs.
    pub(crate) fn next_version(self, subject: &str) -> i32 {
        let newest = self.newest_version(subject, Include::Deleted);
        newest.map_or(1, |(_, number)| number.saturating_add(1))
    }

    /// Finds the version that a path names: by its number, or as `latest` or -1.
    pub(crate) fn resolve_version(
        self,
        subject: &str,
        given: &str,
        include: Include,
    ) -> Result<SubjectVersion, Error> {
        if given == "-1" || given.eq_ignore_ascii_case("latest") {
            // A soft-deleted version is the latest only if the subject has no live one.
            let live = self.newest_version(subject, Include::LiveOnly);
            let latest = live.or_else(|| self.newest_version(subject, include));
            return latest.ok_or_else(|| no_subject(subject));
        }
        let Ok(number @ 1..) = given.parse::<i32>() else {
            return Err(Code::InvalidVersion.because(format_args!(
                "the version {given:?} is neither a number from 1 on nor latest"
            )));
        };
        let place = (Arc::from(subject), number);
        if self.state.versions().get(&place).is_some_and(|version| include.finds(version)) {
            return Ok(place);
        }
        if self.newest_version(subject, include).is_none() {
            return Err(no_subject(subject));
        }
        Err(Code::NoVersion.because(format_args!("Version {number} not found.")))
    }
}

fn no_subject(subject: &str) -> Error {
    Code::NoSubject.because(format_args!("Subject '{subject}' not found."))
}
