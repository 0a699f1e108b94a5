//! The registry applies a change of an alias to the subject that it names, so a plan must name that.

use walrus_metadata::schemas::{context_of, qualified};
use walrus_schema_client::{Error, Registry};

use crate::failure::Failure;

/// The subject that a command changes.
#[derive(Debug)]
pub(super) struct Target<'a> {
    pub subject: String,
    given: &'a str,
    kind: NameKind,
}

#[derive(Debug, Clone, Copy)]
enum NameKind {
    Subject,
    Alias,
    /// The user may not read its config.
    Unknown,
}

impl<'a> Target<'a> {
    pub(super) async fn of(registry: &Registry, given: &'a str) -> Result<Self, Failure> {
        let kind = match registry.alias(given).await {
            Ok(Some(alias)) => {
                let subject = qualified(context_of(given), &alias);
                return Ok(Self { subject, given, kind: NameKind::Alias });
            }
            Ok(None) => NameKind::Subject,
            Err(Error::Refused { status: 400..500, .. }) => NameKind::Unknown,
            Err(why) => return Err(why.into()),
        };
        Ok(Self { subject: given.to_owned(), given, kind })
    }

    /// What a plan adds to its change. It is empty for a name that is no alias.
    pub(super) fn remark(&self) -> String {
        let Self { subject, given, kind } = self;
        match kind {
            NameKind::Subject => String::new(),
            NameKind::Alias => format!(" ({given} is an alias of {subject})"),
            NameKind::Unknown => format!(" ({given} may be an alias: its config cannot be read)"),
        }
    }
}
