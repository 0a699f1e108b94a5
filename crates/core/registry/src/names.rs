//! What the name of a subject stands for, and which schema the id in a record of that subject means.
//!
//! Each context counts its ids from 1, and a record has only the number. So the subject decides in
//! which context an id is meant. The REST API, validation and `topic describe` all ask here.

use std::cell::OnceCell;

use walrus_metadata::schemas::{SchemaId, Schemas, SubjectVersion, context_of, qualified};
use walrus_schema::wire::Tag;

use crate::settings::Key;

/// The name of a subject, as a client or a topic gives it.
#[derive(Debug)]
pub struct SubjectName<'a> {
    state: &'a Schemas,
    /// The subject after its alias.
    subject: String,
    /// Finding these takes a step for each context, and most ids are found without them.
    namesakes: OnceCell<Vec<String>>,
}

/// The schema that an id or a GUID means for a subject.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Meaning {
    /// The subject, or a subject of its name in another context, has the schema at this place.
    Version(SubjectVersion, SchemaId),
    /// These subjects of that name in other contexts have the id, but for different schemas.
    Ambiguous(Vec<SubjectVersion>),
    /// No subject of that name has the schema, and nothing suggests another context than this id's.
    /// That is normal for a dead letter, and for subjects that are named after types of records.
    Unrelated(SchemaId),
    Unknown,
}

impl<'a> SubjectName<'a> {
    /// `name` has its stored form. It may also be a context, or be empty for the default context.
    pub fn new(state: &'a Schemas, name: &str) -> Self {
        Self { state, subject: after_alias(state, name), namesakes: OnceCell::new() }
    }

    /// The name of a client that has given its context, so that no other context is searched.
    pub(crate) fn in_own_context(self) -> Self {
        Self { namesakes: OnceCell::from(Vec::new()), ..self }
    }

    /// The subject that is meant: the one that the setting `alias` names, or else the name itself.
    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// The subjects that have the versions of this name: the subject itself if it has any, and
    /// otherwise the subjects of its name in other contexts.
    pub fn homes(&self) -> &[String] {
        if has_versions(self.state, &self.subject) {
            return std::slice::from_ref(&self.subject);
        }
        self.namesakes()
    }

    /// Which schema a record of this subject means by `tag`.
    pub fn meaning(&self, tag: Tag) -> Meaning {
        if let Some((place, id)) = self.version_in(&self.subject, tag) {
            return Meaning::Version(place, id);
        }
        let found: Vec<_> =
            self.namesakes().iter().filter_map(|subject| self.version_in(subject, tag)).collect();
        let Some(((place, id), others)) = found.split_first() else { return self.unrelated(tag) };
        if matches!(tag, Tag::Guid(_)) || others.iter().all(|(_, other)| self.are_alike(id, other))
        {
            return Meaning::Version(place.clone(), id.clone());
        }
        Meaning::Ambiguous(found.into_iter().map(|(place, _)| place).collect())
    }

    /// The subjects of this name in the other contexts. A name with a context has none.
    fn namesakes(&self) -> &[String] {
        self.namesakes.get_or_init(|| {
            let mut namesakes = Vec::new();
            if self.subject.is_empty() || !context_of(&self.subject).is_empty() {
                return namesakes;
            }
            for (context, _) in self.state.last_ids() {
                let namesake = after_alias(self.state, &qualified(context, &self.subject));
                if !context.is_empty() && has_versions(self.state, &namesake) {
                    namesakes.push(namesake);
                }
            }
            namesakes
        })
    }

    /// The newest version of `subject` that has the schema of `tag`.
    fn version_in(&self, subject: &str, tag: Tag) -> Option<(SubjectVersion, SchemaId)> {
        let version_with = |id: SchemaId| {
            let number = self.state.version_with(subject, &id)?;
            Some(((subject.into(), number), id))
        };
        match tag {
            Tag::Id(number) => version_with(SchemaId::new(subject, number)),
            Tag::Guid(guid) => {
                self.state.with_guid(guid.as_bytes()).cloned().find_map(version_with)
            }
        }
    }

    /// The meaning of a tag that no subject of this name has.
    fn unrelated(&self, tag: Tag) -> Meaning {
        let number = match tag {
            Tag::Id(number) => number,
            Tag::Guid(guid) => {
                let first = self.state.with_guid(guid.as_bytes()).min();
                return first.cloned().map_or(Meaning::Unknown, Meaning::Unrelated);
            }
        };
        let context = context_of(&self.subject);
        // As in Confluent's registry, a subject with a context must have the id itself. A subject
        // that exists only in other contexts does not mean an id of the default one either.
        let is_meant = self.subject == context
            || (context.is_empty() && self.homes().iter().all(|home| *home == self.subject));
        let id = SchemaId::new(context, number);
        if is_meant && self.state.get(&id).is_some() {
            return Meaning::Unrelated(id);
        }
        Meaning::Unknown
    }

    /// Equal references do not make two schemas alike, because each names a version of its context.
    fn are_alike(&self, first: &SchemaId, second: &SchemaId) -> bool {
        let both = self.state.get(first).zip(self.state.get(second));
        first == second
            || both.is_some_and(|(first, second)| {
                first.is_same(second, true) && first.references.is_empty()
            })
    }
}

/// The alias of an alias is not followed, so aliases cannot form a circle.
fn after_alias(state: &Schemas, name: &str) -> String {
    let context = context_of(name);
    match state.settings().get(name).and_then(|settings| settings.get(Key::Alias.name())) {
        Some(alias) if name != context => qualified(context, alias),
        Some(_) | None => name.to_owned(),
    }
}

fn has_versions(state: &Schemas, subject: &str) -> bool {
    state.versions_of(subject).next().is_some()
}
