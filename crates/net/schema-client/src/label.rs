//! The name of a schema in the output of the tools.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Names the schema of a record for people.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Label {
    pub id: i32,
    #[serde(rename = "type")]
    pub format: String,
    /// A subject that has the schema, if the registry lists one.
    pub subject: Option<String>,
    /// The version of the schema in that subject.
    pub version: Option<i32>,
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.format)?;
        if let Some(subject) = &self.subject
            && let Some(version) = self.version
        {
            write!(f, " {subject}@{version}")?;
        }
        write!(f, " (id {})", self.id)
    }
}
