//! Soft and permanent deletion.

use serde_json::json;
use walrus_metadata::{
    schemas::{SchemaChange, Settings},
    security::Operation,
};

use crate::{
    error::{Code, Error},
    request::Request,
    view::{Outcome, Registry},
};

impl Registry<'_> {
    /// Without a version, the whole subject.
    pub(crate) fn delete(
        self,
        request: &Request,
        subject: &str,
        version: Option<&str>,
    ) -> Result<Outcome, Error> {
        self.need(Operation::Delete, subject)?;
        let named = match version {
            Some(it) => vec![self.place(subject, it, true)?],
            None => self.existing(subject, true)?,
        };
        self.need_writable(subject)?;
        let numbers = |is_deleted| -> Vec<i32> {
            named
                .iter()
                .rev()
                .filter(|it| self.state.at(it).is_some_and(|(it, _)| it.is_deleted == is_deleted))
                .map(|it| it.1)
                .collect()
        };
        let (what, again, too_early) = match version {
            Some(version) => (
                format!("version {version} of {subject}"),
                Code::VersionDeleted,
                Code::VersionNotDeleted,
            ),
            None => (subject.to_owned(), Code::SubjectDeleted, Code::SubjectNotDeleted),
        };
        let is_permanent = request.flag("permanent");
        let versions = match (is_permanent, numbers(false).is_empty()) {
            (false, true) => {
                return Err(again.because(format_args!(
                    "{what} was soft-deleted already; it can be deleted permanently"
                )));
            }
            (true, false) => {
                return Err(too_early.because(format_args!("{what} has to be soft-deleted first")));
            }
            _ => numbers(is_permanent),
        };
        let response = if version.is_some() { json!(versions[0]) } else { json!(versions) };
        let mut changes =
            vec![SchemaChange::Delete { subject: subject.into(), versions, is_permanent }];
        changes.extend(
            version.is_none().then(|| SchemaChange::Set(subject.to_owned(), Settings::new())),
        );
        Ok(Outcome::Change(changes, Some(response)))
    }
}
