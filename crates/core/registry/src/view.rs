//! The registry as one client sees it: its rights, and the versions that a request names.

use std::{collections::BTreeSet, sync::Arc};

use serde_json::Value;
use walrus_metadata::{
    schemas::{Place, SchemaChange, SchemaId, Schemas, context_of},
    security::Operation,
};

use crate::error::{Code, Error};

pub trait Rights {
    /// `None` stands for the cluster.
    fn allows(&self, operation: Operation, subject: Option<&str>) -> bool;

    /// The same with a reason. A denial is logged.
    fn check(&self, operation: Operation, subject: Option<&str>) -> Result<(), String>;
}

/// The rights of an administrator.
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

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Json(Value),
    /// The text of a schema, as it is.
    Text(String),
    /// Propose these. Then send the response; without one, decide again.
    Change(Vec<SchemaChange>, Option<Value>),
}

#[derive(Clone, Copy)]
pub struct Registry<'a> {
    pub state: &'a Schemas,
    pub rights: &'a dyn Rights,
    /// Why schemas cannot be changed, whatever the mode is.
    pub frozen: &'a dyn Fn() -> Option<String>,
}

impl Registry<'_> {
    /// For a context or the whole registry, the right to alter the cluster is needed.
    pub(crate) fn need(self, operation: Operation, scope: &str) -> Result<(), Error> {
        let checked = if scope == context_of(scope) {
            self.rights.check(Operation::Alter, None)
        } else {
            self.rights.check(operation, Some(scope))
        };
        checked.map_err(|why| Code::Denied.because(why))
    }

    /// Producers read schemas too.
    pub(crate) fn sees(self, subject: &str) -> bool {
        [Operation::Read, Operation::Write].iter().any(|it| self.rights.allows(*it, Some(subject)))
    }

    pub(crate) fn need_sight(self, subject: &str) -> Result<(), Error> {
        if self.sees(subject) { Ok(()) } else { self.need(Operation::Read, subject) }
    }

    /// Whether the client sees a subject that has this schema, or refers to it.
    pub(crate) fn sees_id(self, id: &SchemaId) -> bool {
        let mut left = vec![id];
        let mut seen = BTreeSet::new();
        while let Some(id) = left.pop() {
            for place in self.state.uses(id) {
                if self.sees(&place.0) {
                    return true;
                }
                left.extend(self.state.referrers(place).filter(|it| seen.insert(*it)));
            }
        }
        false
    }

    pub(crate) fn need_sight_of(self, place: &Place) -> Result<(), Error> {
        if self.sees(&place.0) || self.state.referrers(place).any(|id| self.sees_id(id)) {
            Ok(())
        } else {
            self.need(Operation::Read, &place.0)
        }
    }

    /// The newest first.
    pub(crate) fn places(self, subject: &str, with_deleted: bool) -> Vec<Place> {
        self.state
            .versions_of(subject)
            .filter(|(_, it)| with_deleted || !it.is_deleted)
            .map(|(place, _)| place.clone())
            .collect()
    }

    /// As [`Self::places`], for a subject that must exist.
    pub(crate) fn existing(self, subject: &str, with_deleted: bool) -> Result<Vec<Place>, Error> {
        let all = Some(self.places(subject, with_deleted)).filter(|all| !all.is_empty());
        all.ok_or_else(|| Code::NoSubject.because(format_args!("Subject '{subject}' not found.")))
    }

    /// `version` is a number, `latest` or -1.
    pub(crate) fn place(
        self,
        subject: &str,
        version: &str,
        with_deleted: bool,
    ) -> Result<Place, Error> {
        let number = match version.parse() {
            Ok(number @ 1..) => number,
            _ if version == "-1" || version.eq_ignore_ascii_case("latest") => {
                return Ok(self
                    .existing(subject, false)
                    .or_else(|_| self.existing(subject, with_deleted))?
                    .swap_remove(0));
            }
            _ => {
                return Err(Code::InvalidVersion.because(format_args!(
                    "the version {version:?} is neither a number from 1 on nor latest"
                )));
            }
        };
        let place = (Arc::from(subject), number);
        if self.state.versions().get(&place).is_some_and(|it| with_deleted || !it.is_deleted) {
            return Ok(place);
        }
        self.existing(subject, with_deleted)?;
        Err(Code::NoVersion.because(format_args!("Version {number} not found.")))
    }
}
