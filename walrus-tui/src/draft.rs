//! The YAML of an object while it is edited, and the edits that the new text means. No I/O.
//!
//! The new text is compared with the one that the user was given, and not with the cluster. So a
//! change that somebody else makes meanwhile is not taken back.

use std::{fmt, path::PathBuf};

use walrus_admin_api::{ApiError, Code, definition::Definition, edit::Edit, in_shell};
use walrus_definition::{
    diff::Diff,
    read::{self, Declaration, Section},
    write,
};

/// A part of the definition that can be edited.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Editable {
    Topic(String),
    /// The configs of a group.
    Group(String),
    /// Those of the cluster. The name is that of a setting to begin with.
    Settings(Option<String>),
    /// Those of one principal, or all.
    Acls(Option<String>),
    Quotas,
    Users,
    Subject(String),
    Links,
}

/// A text and what it was at first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Draft {
    pub of: Editable,
    pub original: String,
    pub text: String,
}

/// The words after `edit` in a command.
impl fmt::Display for Editable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, name) = match self {
            Self::Topic(name) => ("topic", Some(name)),
            Self::Group(name) => ("group", Some(name)),
            Self::Subject(name) => ("subject", Some(name)),
            Self::Settings(name) => ("settings", name.as_ref()),
            Self::Acls(name) => ("acls", name.as_ref()),
            Self::Quotas => ("quotas", None),
            Self::Users => ("users", None),
            Self::Links => ("links", None),
        };
        match name {
            Some(name) => write!(f, "{kind} {}", in_shell(name)),
            None => f.write_str(kind),
        }
    }
}

impl Editable {
    /// Parses the words after `edit`.
    #[must_use]
    pub fn parse(words: &str) -> Option<Self> {
        let mut words = crate::words::split(words)?.into_iter();
        let kind = words.next()?;
        let editable = match (kind.as_str(), words.next()) {
            ("topic", Some(name)) => Self::Topic(name),
            ("group", Some(name)) => Self::Group(name),
            ("subject", Some(name)) => Self::Subject(name),
            ("settings", name) => Self::Settings(name),
            ("acls", name) => Self::Acls(name),
            ("quotas", None) => Self::Quotas,
            ("users", None) => Self::Users,
            ("links", None) => Self::Links,
            _ => return None,
        };
        words.next().is_none().then_some(editable)
    }

    const fn section(&self) -> Section {
        match self {
            Self::Topic(_) => Section::Topics,
            Self::Group(_) => Section::Groups,
            Self::Settings(_) => Section::Settings,
            Self::Acls(_) => Section::Acls,
            Self::Quotas => Section::Quotas,
            Self::Users => Section::Users,
            Self::Subject(_) => Section::Schemas,
            Self::Links => Section::Links,
        }
    }

    /// How an entry of the section looks.
    fn example(&self) -> String {
        match self {
            Self::Topic(_) => "  config: {retention.ms: 7d, cleanup.policy: compact}".to_owned(),
            Self::Group(_) => "  consumer.session.timeout.ms: 45s".to_owned(),
            Self::Settings(Some(key)) => format!("{}: VALUE", walrus_admin_api::printable(key)),
            Self::Settings(None) => "topics.retention-ms: 3d".to_owned(),
            Self::Acls(_) => "- {permission: allow, principal: 'User:alice', operation: read, \
                              resource: topic, name: orders}"
                .to_owned(),
            Self::Quotas => {
                "- {client-id: importer, limits: {producer_byte_rate: 10MiB}}".to_owned()
            }
            Self::Users => "alice: {role: viewer, has-password: true}".to_owned(),
            Self::Subject(_) => "  config: {compatibility: FULL}".to_owned(),
            Self::Links => "old: {source: 'kafka:9092'}".to_owned(),
        }
    }
}

impl Draft {
    /// Cuts the part out of a definition.
    ///
    /// # Errors
    /// The definition lacks the topic.
    pub fn of(editable: Editable, mut definition: Definition) -> Result<Self, ApiError> {
        match &editable {
            Editable::Topic(topic) => {
                definition.topics.retain(|name, _| name == topic);
                if definition.topics.is_empty() {
                    let why = format!("topic {topic} does not exist, or is internal or a mirror");
                    return Err(ApiError::new(Code::NotFound, why));
                }
            }
            Editable::Group(group) => {
                let configs = definition.groups.remove(group).unwrap_or_default();
                definition.groups = [(group.clone(), configs)].into();
            }
            Editable::Subject(subject) => definition.schemas.retain(|name, _| name == subject),
            Editable::Acls(Some(principal)) => {
                definition.acls.retain(|rule| rule.principal == *principal);
            }
            _ => {}
        }
        let yaml = write::section(&definition, editable.section());
        // An object without entries is only its name, so that entries can follow it.
        let yaml = yaml.strip_suffix(": {}\n").map_or(yaml.clone(), |rest| format!("{rest}:\n"));
        let example = editable.example();
        // The entries of a list are not indented.
        let indent = if example.starts_with('-') { "" } else { "  " };
        let scope = match editable {
            Editable::Settings(_) => {
                "# These hold for all nodes, and change without a restart. For one node there is the\n\
                 # action \"config KEY=VALUE node=N\". All other settings are in each node's file.\n"
            }
            _ => "",
        };
        let original = format!(
            "# A plan follows before anything changes. A value that you remove is unset.\n\
             {scope}{yaml}# For example:\n#{indent}{example}\n"
        );
        Ok(Self { of: editable, text: original.clone(), original })
    }

    /// The edits that make the new text true. They are empty if it means the same as the old one.
    ///
    /// # Errors
    /// The mistakes in the text, a line each.
    pub fn edits(&self) -> Result<Vec<Edit>, Vec<String>> {
        // Emptying the text is a usual way to cancel.
        if self.text.trim().is_empty() {
            return Ok(Vec::new());
        }
        let before = parsed(&self.original)?;
        let after = parsed(&self.text)?;
        // Nothing is known of the other sections, so a change of them could be wrong.
        let section = self.of.section();
        if let Some(other) = after.sections.iter().find(|other| **other != section) {
            let why =
                format!("only {} can be edited here, and not {}", section.name(), other.name());
            return Err(vec![why]);
        }
        if !after.password_files.is_empty() {
            return Err(vec!["password-file works only with walrusctl apply".to_owned()]);
        }
        let Diff { changes, removals } = Diff::of(&before.definition, &after);
        for removal in &removals {
            if let Edit::DeleteTopic { topic, .. } = removal {
                return Err(vec![format!(
                    "the text lacks topic {topic}; a topic cannot be renamed, and the action \
                     \"topic delete\" deletes it"
                )]);
            }
        }
        Ok([changes, removals].concat())
    }
}

fn parsed(text: &str) -> Result<Declaration, Vec<String>> {
    let files = [(PathBuf::from("text"), text.to_owned())];
    read::declaration(&files).map_err(|mistakes| mistakes.iter().map(ToString::to_string).collect())
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::definition::TopicDefinition;

    use super::*;

    fn orders() -> Draft {
        let config = [("retention.ms".to_owned(), "86400000".to_owned())].into();
        let topic = TopicDefinition { partitions: Some(3), replication_factor: Some(1), config };
        let topics = [("orders".to_owned(), topic.clone()), ("other".to_owned(), topic)].into();
        let definition = Definition { topics, ..Definition::default() };
        Draft::of(Editable::Topic("orders".to_owned()), definition).unwrap()
    }

    fn edited(draft: &Draft, from: &str, to: &str) -> Result<Vec<Edit>, Vec<String>> {
        assert!(draft.text.contains(from), "{}", draft.text);
        Draft { text: draft.text.replacen(from, to, 1), ..draft.clone() }.edits()
    }

    #[test]
    fn only_what_the_user_has_changed_becomes_an_edit() {
        let topic = "orders".to_owned();
        assert_eq!(edited(&orders(), "1d", "24h"), Ok(Vec::new()));
        let values = [("retention.ms".to_owned(), Some("172800000".to_owned()))].into();
        assert_eq!(edited(&orders(), "1d", "2d"), Ok(vec![Edit::TopicConfigs { topic, values }]));
    }

    #[test]
    fn an_emptied_text_changes_nothing_and_a_renamed_topic_is_not_deleted() {
        assert_eq!(Draft { text: String::new(), ..orders() }.edits(), Ok(Vec::new()));
        assert!(
            edited(&orders(), "orders:", "sales:").unwrap_err()[0].contains("cannot be renamed")
        );
        assert!(
            edited(&orders(), "topics:", "acls:\ntopics:").unwrap_err()[0].contains("not acls")
        );
    }

    #[test]
    fn each_example_is_valid_where_it_stands() {
        for words in ["group g", "settings", "acls", "quotas", "users", "links"] {
            let editable = Editable::parse(words).unwrap();
            assert_eq!(editable.to_string(), words);
            let draft = Draft::of(editable, Definition::default()).unwrap();
            assert_eq!(draft.edits(), Ok(Vec::new()), "{words}");
            let edits = edited(&draft, "# For example:\n#", "");
            assert_eq!(edits.as_ref().map(Vec::len), Ok(1), "{words}: {edits:?}");
        }
    }
}
