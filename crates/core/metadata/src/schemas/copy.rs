//! The changes that make one registry a copy of another, for a restore or a read-only cluster.

use std::{cmp::Reverse, collections::BTreeSet, sync::Arc};

use super::{
    change::SchemaChange,
    schema::SubjectVersion,
    state::{Schemas, Settings},
};

/// A step of the search that orders the versions. It needs no recursion, because nothing here
/// limits the length of a chain of references.
enum Step {
    /// Find out whether the version is missing, and what it refers to.
    Visit(SubjectVersion),
    /// All that the version refers to is imported, so it can follow.
    Import(SubjectVersion),
}

impl Schemas {
    /// The changes that add what `source` has and this state lacks. Each version comes after those
    /// that it refers to.
    pub fn lacks(&self, source: &Self) -> Vec<SchemaChange> {
        let mut changes = self.missing_versions(source);
        for (scope, settings) in &source.settings {
            if self.settings.get(scope) != Some(settings) {
                changes.push(SchemaChange::Set(scope.clone(), Settings::clone(settings)));
            }
        }
        changes
    }

    /// The changes that permanently delete the versions which `source` does not have, or has with
    /// another id.
    pub fn surplus(&self, source: &Self) -> Vec<SchemaChange> {
        let mut surplus = Vec::new();
        for (place, version) in &self.versions {
            if source.versions.get(place).is_none_or(|theirs| theirs.id != version.id) {
                surplus.push((place, version.id));
            }
        }
        // A version cannot be deleted while a schema refers to it. That schema was registered later,
        // so within one context it has the greater id.
        surplus.sort_by_key(|(_, id)| Reverse(*id));
        let deletions = surplus.into_iter().map(|((subject, number), _)| SchemaChange::Delete {
            subject: Arc::clone(subject),
            versions: vec![*number],
            is_permanent: true,
        });
        deletions.collect()
    }

    fn missing_versions(&self, source: &Self) -> Vec<SchemaChange> {
        let mut imports = Vec::new();
        let mut visited = BTreeSet::new();
        let mut stack: Vec<Step> =
            source.versions.iter().map(|(place, _)| Step::Visit(place.clone())).collect();
        while let Some(step) = stack.pop() {
            match step {
                Step::Visit(place) => {
                    let Some((_, schema)) = source.at(&place) else { continue };
                    if self.agrees_at(&place, source) || !visited.insert(place.clone()) {
                        continue;
                    }
                    stack.push(Step::Import(place.clone()));
                    let (subject, _) = &place;
                    stack.extend(schema.needs(subject).map(Step::Visit));
                }
                Step::Import(place) => {
                    let Some((version, schema)) = source.at(&place) else { continue };
                    imports.push(SchemaChange::Import {
                        place,
                        id: version.id,
                        is_deleted: version.is_deleted,
                        schema: Arc::clone(schema),
                    });
                }
            }
        }
        imports
    }

    /// Whether both states have the same version at `place`. Revisions are not compared.
    fn agrees_at(&self, place: &SubjectVersion, source: &Self) -> bool {
        let Some((ours, our_schema)) = self.at(place) else { return false };
        let Some((theirs, their_schema)) = source.at(place) else { return false };
        ours.id == theirs.id
            && ours.is_deleted == theirs.is_deleted
            && our_schema.identity == their_schema.identity
    }
}
