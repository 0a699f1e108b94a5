//! The parts of a Kafka cluster's definition. Each has its own request and permission, so each can
//! be missing by itself. The reason is kept in the definition, so that a recording has it too.

use walrus_admin_api::definition::Definition;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Acls,
    Quotas,
    Schemas,
}

impl Part {
    const fn prefix(self) -> &'static str {
        match self {
            Self::Acls => "the ACLs cannot be read: ",
            Self::Quotas => "the quotas cannot be read: ",
            Self::Schemas => "the schemas cannot be read: ",
        }
    }

    /// Notes that this part is missing.
    pub fn leave_out(self, definition: &mut Definition, why: &str) {
        definition.left_out.push(format!("{}{why}", self.prefix()));
    }

    /// The sentence that says why this part is missing.
    #[must_use]
    pub fn why_missing(self, definition: &Definition) -> Option<&str> {
        let mut sentences = definition.left_out.iter().map(String::as_str);
        sentences.find(|sentence| sentence.starts_with(self.prefix()))
    }
}
