//! The edits that make a cluster equal to files. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::{
    definition::{Definition, Quota, TopicDefinition},
    edit::{Edit, Values},
    schema::{self, Subjects},
};

use super::read::Wanted;

#[derive(Debug, Default)]
pub(crate) struct Diff {
    pub changes: Vec<Edit>,
    /// Of what the files lack, in the sections that they have.
    pub removals: Vec<Edit>,
}

/// `None` if they are equal.
fn between(old: BTreeMap<String, String>, new: BTreeMap<String, String>) -> Option<Values> {
    let mut values: Values =
        old.keys().filter(|key| !new.contains_key(*key)).map(|key| (key.clone(), None)).collect();
    values.extend(
        new.into_iter()
            .filter(|(key, it)| old.get(key) != Some(it))
            .map(|(key, it)| (key, Some(it))),
    );
    Some(values).filter(|values| !values.is_empty())
}

impl Diff {
    pub(crate) fn of(mut has: Definition, Wanted { definition: wanted, sections }: Wanted) -> Self {
        // What the files name is taken out of `has`.
        let mut changes = Vec::new();
        let named =
            has.settings.extract_if(.., |key, _| wanted.settings.contains_key(key)).collect();
        changes.extend(
            between(named, wanted.settings).map(|values| Edit::Settings { node: None, values }),
        );
        for (topic, definition) in wanted.topics {
            match has.topics.remove(&topic) {
                Some(old) => {
                    changes.extend(of_topic(&topic, old, definition).into_iter().flatten());
                }
                None => changes.push(Edit::CreateTopic { topic, definition }),
            }
        }
        for (group, new) in wanted.groups {
            let old = has.groups.remove(&group).unwrap_or_default();
            changes.extend(between(old, new).map(|values| Edit::GroupConfigs { group, values }));
        }
        changes.extend(schema::edits(&wanted.schemas, &has.schemas));
        has.schemas.retain(|subject, _| !wanted.schemas.contains_key(subject));
        for (link, settings) in wanted.links {
            if has.links.remove(&link).as_ref() != Some(&settings) {
                changes.push(Edit::Link { link, settings });
            }
        }
        for (user, definition) in wanted.users {
            if has.users.remove(&user).as_ref() != Some(&definition) {
                changes.push(Edit::User { user, definition });
            }
        }
        changes.extend(
            wanted
                .acls
                .into_iter()
                .filter(|rule| !has.acls.remove(rule))
                .map(|rule| Edit::AddAcl { rule }),
        );
        let mut quotas: BTreeMap<_, _> =
            has.quotas.into_iter().map(|it| (it.entity, it.limits)).collect();
        for new in wanted.quotas {
            let old = quotas.remove(&new.entity).unwrap_or_default();
            changes.extend(
                between(old, new.limits).map(|values| Edit::Quotas { entity: new.entity, values }),
            );
        }
        has.quotas = quotas.into_iter().map(|(entity, limits)| Quota { entity, limits }).collect();
        Self { changes, removals: removals(has, &sections) }
    }
}

/// Removes all that `has` has in these sections.
fn removals(has: Definition, sections: &BTreeSet<&str>) -> Vec<Edit> {
    let none = |old| between(old, BTreeMap::new()).unwrap_or_default();
    let settings = between(has.settings, BTreeMap::new());
    let left: [(&str, Vec<Edit>); 8] = [
        ("schemas", subject_removals(has.schemas)),
        (
            "settings",
            settings.into_iter().map(|values| Edit::Settings { node: None, values }).collect(),
        ),
        (
            "topics",
            has.topics.into_keys().map(|topic| Edit::DeleteTopic { topic, id: None }).collect(),
        ),
        (
            "groups",
            has.groups
                .into_iter()
                .map(|(group, old)| Edit::GroupConfigs { group, values: none(old) })
                .collect(),
        ),
        ("links", has.links.into_keys().map(|link| Edit::DeleteLink { link }).collect()),
        ("users", has.users.into_keys().map(|user| Edit::DeleteUser { user }).collect()),
        ("acls", has.acls.into_iter().map(|rule| Edit::RemoveAcl { rule }).collect()),
        (
            "quotas",
            has.quotas
                .into_iter()
                .map(|Quota { entity, limits: old }| Edit::Quotas { entity, values: none(old) })
                .collect(),
        ),
    ];
    let removals =
        left.into_iter().filter(|(name, _)| sections.contains(name)).flat_map(|(_, edits)| edits);
    removals.collect()
}

fn of_topic(name: &str, old: TopicDefinition, new: TopicDefinition) -> [Option<Edit>; 3] {
    let partitions = new.partitions.filter(|_| new.partitions != old.partitions);
    let factor =
        new.replication_factor.filter(|_| new.replication_factor != old.replication_factor);
    [
        between(old.config, new.config)
            .map(|values| Edit::TopicConfigs { topic: name.into(), values }),
        partitions.map(|to| Edit::Partitions { topic: name.into(), to }),
        factor.map(|to| Edit::ReplicationFactor { topic: name.into(), to }),
    ]
}

/// The newest first, because a schema refers only to older ones.
fn subject_removals(has: Subjects) -> Vec<Edit> {
    let mut all = Vec::from_iter(has);
    all.sort_by_key(|(_, it)| std::cmp::Reverse(it.versions.first().map(|it| it.id)));
    let removals = all.into_iter().filter_map(|(subject, it)| {
        if it.versions.iter().any(|it| !it.deleted) {
            Some(Edit::DeleteSubject { subject })
        } else {
            (!it.config.is_empty()).then(|| Edit::SchemaConfig { subject, config: BTreeMap::new() })
        }
    });
    removals.collect()
}
