//! The changes that make one registry a copy of another, for a restore or a read-only cluster.

use std::{collections::BTreeSet, sync::Arc};

use super::{
    change::SchemaChange,
    schema::SubjectVersion,
    state::{Schemas, Settings},
};

/// A step of the search of [`ordered`]. It needs no recursion, because nothing here limits the
/// length of a chain of references.
enum Step {
    /// Find out which versions must come before this one.
    Visit(SubjectVersion),
    /// All of those are listed, so this one can follow.
    List(SubjectVersion),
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
    /// another id. A version cannot be deleted while a schema refers to it, so all versions of that
    /// schema are deleted first. If `source` has one of those, a later [`Self::lacks`] adds it again.
    pub fn surplus(&self, source: &Self) -> Vec<SchemaChange> {
        let mut surplus = Vec::new();
        for (place, version) in &self.versions {
            if source.versions.get(place).is_none_or(|theirs| theirs.id != version.id) {
                surplus.push(place.clone());
            }
        }
        let referring = |place: &SubjectVersion| -> Vec<SubjectVersion> {
            self.referrers(place).flat_map(|id| self.uses(id)).cloned().collect()
        };
        let deletions = ordered(surplus, referring).into_iter().map(|(subject, number)| {
            SchemaChange::Delete { subject, versions: vec![number], is_permanent: true }
        });
        deletions.collect()
    }

    fn missing_versions(&self, source: &Self) -> Vec<SchemaChange> {
        let is_missing = |place: &SubjectVersion| !self.agrees_at(place, source);
        let missing_targets = |place: &SubjectVersion| -> Vec<SubjectVersion> {
            let Some((_, schema)) = source.at(place) else { return Vec::new() };
            let (subject, _) = place;
            schema.needs(subject).filter(is_missing).collect()
        };
        let all = source.versions.iter().map(|(place, _)| place.clone());
        let mut imports = Vec::new();
        for place in ordered(all.filter(is_missing).collect(), missing_targets) {
            let Some((version, schema)) = source.at(&place) else { continue };
            imports.push(SchemaChange::Import {
                place,
                id: version.id,
                is_deleted: version.is_deleted,
                schema: Arc::clone(schema),
            });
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

/// Lists `places`, each after the versions that `earlier` names for it. Those are listed too.
fn ordered(
    places: Vec<SubjectVersion>,
    earlier: impl Fn(&SubjectVersion) -> Vec<SubjectVersion>,
) -> Vec<SubjectVersion> {
    let mut listed = Vec::new();
    let mut visited = BTreeSet::new();
    let mut stack: Vec<Step> = places.into_iter().map(Step::Visit).collect();
    while let Some(step) = stack.pop() {
        match step {
            Step::Visit(place) => {
                if visited.insert(place.clone()) {
                    let first = earlier(&place);
                    stack.push(Step::List(place));
                    stack.extend(first.into_iter().map(Step::Visit));
                }
            }
            Step::List(place) => listed.push(place),
        }
    }
    listed
}
