//! The edits that make a cluster equal to files. No I/O.
//!
//! `actual` is what the cluster has, and `declared` is what the files have.

use std::{cmp::Reverse, collections::BTreeMap};

use walrus_admin_api::{
    definition::{Definition, QuotaEntity, TopicDefinition},
    edit::{Edit, Values},
    schema::{self, Subjects},
};

use crate::{
    Configs,
    read::{Declaration, Section},
};

/// The order in which the sections are pruned.
const REMOVAL_ORDER: [Section; 8] = [
    Section::Schemas,
    Section::Settings,
    Section::Topics,
    Section::Groups,
    Section::Links,
    Section::Users,
    Section::Acls,
    Section::Quotas,
];

/// How a cluster differs from files. The two lists are apart because removals need `--prune`.
#[derive(Debug)]
pub struct Diff {
    /// These edits add or change what the files name.
    pub changes: Vec<Edit>,
    /// These edits remove what the files do not name, in the sections that they have.
    pub removals: Vec<Edit>,
}

impl Diff {
    pub fn of(actual: &Definition, declaration: &Declaration) -> Self {
        let declared = &declaration.definition;
        let mut removals = Vec::new();
        for section in REMOVAL_ORDER {
            if declaration.sections.contains(&section) {
                removals.extend(removals_in(section, actual, declared));
            }
        }
        Self { changes: changes(actual, declared), removals }
    }
}

fn changes(actual: &Definition, declared: &Definition) -> Vec<Edit> {
    let no_configs = Configs::new();
    let mut edits = Vec::new();

    // A setting that the files lack is a removal, and so it is no part of this edit.
    let values = changed_values(&actual.settings, &declared.settings);
    if !values.is_empty() {
        edits.push(Edit::Settings { node: None, values });
    }
    for (topic, definition) in &declared.topics {
        match actual.topics.get(topic) {
            Some(actual) => edits.extend(topic_changes(topic, actual, definition)),
            None => edits
                .push(Edit::CreateTopic { topic: topic.clone(), definition: definition.clone() }),
        }
    }
    for (group, configs) in &declared.groups {
        let values = replacement(actual.groups.get(group).unwrap_or(&no_configs), configs);
        if !values.is_empty() {
            edits.push(Edit::GroupConfigs { group: group.clone(), values });
        }
    }
    edits.extend(schema::edits(&declared.schemas, &actual.schemas));
    for (link, settings) in &declared.links {
        if actual.links.get(link) != Some(settings) {
            edits.push(Edit::Link { link: link.clone(), settings: settings.clone() });
        }
    }
    for (user, definition) in &declared.users {
        if actual.users.get(user) != Some(definition) {
            edits.push(Edit::User { user: user.clone(), definition: definition.clone() });
        }
    }
    for rule in declared.acls.difference(&actual.acls) {
        edits.push(Edit::AddAcl { rule: rule.clone() });
    }
    let actual_quotas = quotas_by_entity(actual);
    for quota in &declared.quotas {
        let actual_limits = actual_quotas.get(&quota.entity).unwrap_or(&no_configs);
        let values = replacement(actual_limits, &quota.limits);
        if !values.is_empty() {
            edits.push(Edit::Quotas { entity: quota.entity.clone(), values });
        }
    }
    edits
}

/// A number that the files leave out stays as it is.
fn topic_changes(topic: &str, actual: &TopicDefinition, declared: &TopicDefinition) -> Vec<Edit> {
    let mut edits = Vec::new();
    let values = replacement(&actual.config, &declared.config);
    if !values.is_empty() {
        edits.push(Edit::TopicConfigs { topic: topic.to_owned(), values });
    }
    if let Some(to) = declared.partitions
        && actual.partitions != Some(to)
    {
        edits.push(Edit::Partitions { topic: topic.to_owned(), to });
    }
    if let Some(to) = declared.replication_factor
        && actual.replication_factor != Some(to)
    {
        edits.push(Edit::ReplicationFactor { topic: topic.to_owned(), to });
    }
    edits
}

/// The edits that remove from one section what the files do not name.
fn removals_in(section: Section, actual: &Definition, declared: &Definition) -> Vec<Edit> {
    let unset_all = |configs: &Configs| removed_keys(configs, &Configs::new());
    match section {
        Section::Settings => {
            let values = removed_keys(&actual.settings, &declared.settings);
            if values.is_empty() { Vec::new() } else { vec![Edit::Settings { node: None, values }] }
        }
        Section::Topics => undeclared(&actual.topics, &declared.topics)
            .map(|(topic, _)| Edit::DeleteTopic { topic, id: None })
            .collect(),
        Section::Groups => undeclared(&actual.groups, &declared.groups)
            .map(|(group, configs)| Edit::GroupConfigs { group, values: unset_all(configs) })
            .collect(),
        Section::Users => undeclared(&actual.users, &declared.users)
            .map(|(user, _)| Edit::DeleteUser { user })
            .collect(),
        Section::Acls => {
            let rules = actual.acls.difference(&declared.acls);
            rules.map(|rule| Edit::RemoveAcl { rule: rule.clone() }).collect()
        }
        Section::Quotas => undeclared(&quotas_by_entity(actual), &quotas_by_entity(declared))
            .map(|(entity, limits)| Edit::Quotas { entity, values: unset_all(limits) })
            .collect(),
        Section::Links => undeclared(&actual.links, &declared.links)
            .map(|(link, _)| Edit::DeleteLink { link })
            .collect(),
        Section::Schemas => subject_removals(&actual.schemas, &declared.schemas),
    }
}

fn subject_removals(actual: &Subjects, declared: &Subjects) -> Vec<Edit> {
    let mut subjects: Vec<_> = undeclared(actual, declared).collect();
    // The newest subject goes first, because a schema refers only to older ones.
    subjects.sort_by_key(|(_, subject)| Reverse(subject.versions.first().map(|first| first.id)));
    let mut edits = Vec::new();
    for (name, subject) in subjects {
        if subject.versions.iter().any(|version| !version.deleted) {
            edits.push(Edit::DeleteSubject { subject: name });
        } else if !subject.config.is_empty() {
            edits.push(Edit::SchemaConfig { subject: name, config: Configs::new() });
        }
    }
    edits
}

/// The values of an edit that makes `actual` equal to `declared`. Empty if they are equal.
fn replacement(actual: &Configs, declared: &Configs) -> Values {
    let mut values = removed_keys(actual, declared);
    values.extend(changed_values(actual, declared));
    values
}

/// The values of an edit that sets each declared key which is missing or has another value.
fn changed_values(actual: &Configs, declared: &Configs) -> Values {
    let changed = declared.iter().filter(|(key, value)| actual.get(*key) != Some(*value));
    changed.map(|(key, value)| (key.clone(), Some(value.clone()))).collect()
}

/// The values of an edit that removes each key which is not declared.
fn removed_keys(actual: &Configs, declared: &Configs) -> Values {
    undeclared(actual, declared).map(|(key, _)| (key, None)).collect()
}

/// The entries of `actual` whose keys `declared` lacks.
fn undeclared<'a, K: Ord + Clone, V>(
    actual: &'a BTreeMap<K, V>,
    declared: &'a BTreeMap<K, V>,
) -> impl Iterator<Item = (K, &'a V)> {
    let entries = actual.iter().filter(|(key, _)| !declared.contains_key(*key));
    entries.map(|(key, value)| (key.clone(), value))
}

fn quotas_by_entity(definition: &Definition) -> BTreeMap<QuotaEntity, Configs> {
    definition.quotas.iter().map(|quota| (quota.entity.clone(), quota.limits.clone())).collect()
}
