//! Says in a plan which rules of schemas the validation of payloads cannot check. Pure.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::edit::{Edit, EditPlan};
use walrus_config::topic::{TopicConfig, validation::Depth};
use walrus_metadata::{
    Metadata,
    schemas::{Schemas, SubjectVersion},
};
use walrus_registry::{SubjectName, parsed};

/// The number of versions that are parsed for one plan.
const VERSIONS_MAX: usize = 100;
/// The number of rules that a plan names for one version.
const RULES_MAX: usize = 3;

/// The versions whose unchecked rules a plan must name.
#[derive(Debug, Default)]
pub(super) struct Concerned {
    versions: BTreeSet<SubjectVersion>,
    /// The topics whose subjects are named after the types of records, so any may be meant.
    open_topics: BTreeSet<String>,
}

impl Concerned {
    /// Finds the versions that `edits` register, and those of the topics for which they turn the
    /// validation of payloads on.
    pub(super) fn by(
        edits: &[Edit],
        [before, after]: [&Metadata; 2],
        defaults: &TopicConfig,
    ) -> Self {
        let config_in = |metadata: &Metadata, name: &str| {
            let unset = BTreeMap::new();
            defaults.with(metadata.topic_named(name).map_or(&unset, |topic| topic.configs()))
        };
        let mut concerned = Self::default();
        for edit in edits {
            if let Edit::Schema { subject, version } = edit {
                if version.id.is_none() {
                    concerned.versions.insert((subject.as_str().into(), version.version));
                }
            } else if let Edit::TopicConfigs { topic, .. } = edit {
                let configs = [&config_in(before, topic), &config_in(after, topic)];
                concerned.add_topic(after.schemas(), topic, configs);
            } else if let Edit::CreateTopic { topic, definition } = edit {
                let configs = [defaults, &defaults.with(&definition.config)];
                concerned.add_topic(after.schemas(), topic, configs);
            }
        }
        concerned
    }

    pub(super) fn is_empty(&self) -> bool {
        self.versions.is_empty() && self.open_topics.is_empty()
    }

    fn add_topic(&mut self, schemas: &Schemas, topic: &str, [old, new]: [&TopicConfig; 2]) {
        for (part, old, new) in [
            ("key", old.key_validation, new.key_validation),
            ("value", old.value_validation, new.value_validation),
        ] {
            if new.counts() != Depth::Payload || new == old {
                continue;
            }
            if new.record_prefix(topic).is_some() {
                self.open_topics.insert(topic.to_owned());
                continue;
            }
            for subject in SubjectName::new(schemas, &format!("{topic}-{part}")).homes() {
                for (place, version) in schemas.versions_of(subject) {
                    if !version.is_deleted {
                        self.versions.insert(place.clone());
                    }
                }
            }
        }
    }

    /// Parses the versions, the newest of a subject first, and adds what it finds to `plan`.
    pub(super) fn explain(&self, schemas: &Schemas, plan: &mut EditPlan) {
        for place @ (subject, number) in self.versions.iter().rev().take(VERSIONS_MAX) {
            let Some((_, schema)) = schemas.at(place) else { continue };
            let name = format!("{subject}@{number}");
            let unchecked = match parsed(schemas, subject, schema) {
                Ok(parsed) => parsed.unchecked,
                Err(why) => {
                    plan.effects
                        .push(format!("{name}: all its records fail the validation: {why}"));
                    continue;
                }
            };
            for rule in unchecked.iter().take(RULES_MAX) {
                plan.effects.push(format!("{name} cannot be validated in full: {rule}"));
            }
            if unchecked.len() > RULES_MAX {
                plan.effects.push(format!("{name} has {} such rules in all", unchecked.len()));
            }
        }
        let question = "whether validation can check all rules";
        if self.versions.len() > VERSIONS_MAX {
            let count = self.versions.len();
            plan.unknown.push(format!("{question}: {VERSIONS_MAX} of {count} schemas were read"));
        }
        for topic in &self.open_topics {
            plan.unknown
                .push(format!("{topic}: {question}, because its records choose the subjects"));
        }
    }
}
