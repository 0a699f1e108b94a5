//! The changes that give this registry the subjects of a source.
//!
//! The source decides which schema a version number means. But records name ids, so an id matters
//! more than its number. A version that is in the way moves to the subject `SUBJECT.diverged`, where
//! its id still resolves. What cannot be solved like that is a conflict of that subject alone.

use std::{collections::BTreeSet, sync::Arc};

use walrus_admin_api::{
    edit::Edit,
    schema::{self, SchemaVersion, Subjects},
};
use walrus_frontend::schema_edits::{planned, subjects};
use walrus_link::settings::Patterns;
use walrus_metadata::schemas::{DIVERGED, SchemaChange, SchemaId, SchemaRefusal, Schemas};
use walrus_registry::settings;
use walrus_types::planted;

use super::Conflicts;

#[derive(Debug)]
pub(super) struct CopyPlan {
    /// The registry after the changes so far.
    state: Schemas,
    pub changes: Vec<SchemaChange>,
    pub conflicts: Conflicts,
    /// The subjects of which versions have moved.
    pub replaced: BTreeSet<String>,
}

impl CopyPlan {
    /// `theirs` has the subjects that may differ, and `wanted` is the setting `subjects`.
    pub(super) fn of(state: Schemas, mut theirs: Subjects, wanted: &Patterns) -> Self {
        let mut plan = Self {
            state,
            changes: Vec::new(),
            conflicts: Conflicts::new(),
            replaced: BTreeSet::new(),
        };
        for subject in theirs.values_mut() {
            subject.config.retain(|key, _| settings::is_known(key));
        }
        for edit in schema::edits(&theirs, &subjects(&plan.state)) {
            let subject = edit.subject();
            let added = match edit {
                Edit::Schema { subject, version } => {
                    plan.add_version(subject, version, &theirs, wanted)
                }
                other => plan.add(&other),
            };
            if let Err(why) = added {
                plan.conflicts.entry(subject).or_insert(why);
            }
        }
        plan
    }

    fn add_version(
        &mut self,
        subject: String,
        mut version: SchemaVersion,
        theirs: &Subjects,
        wanted: &Patterns,
    ) -> Result<(), String> {
        for reference in &version.references {
            // The number in the reference may mean another schema here.
            let target = reference.subject_from(&subject);
            if self.conflicts.contains_key(&target) || !wanted.matches(&target) {
                return Err(format!("it refers to the subject {target}, which is not copied"));
            }
        }
        let id = version.id.ok_or("a version has no id")?;
        if subject.ends_with(DIVERGED) {
            let known = self.state.version_with(&subject, &SchemaId::new(&subject, id));
            version.version = known.unwrap_or_else(|| next_version(&self.state, &subject));
        }
        let edit = Edit::Schema { subject: subject.clone(), version };
        let (import, _) = planned(&self.state, &edit).map_err(|why| why.to_string())?;
        match self.apply(import.clone()) {
            // A subject whose ids collide is this cluster's own, and no older copy of the source's.
            Err(SchemaRefusal::VersionTaken(_)) if !self.conflicts.contains_key(&subject) => {
                let their_versions =
                    theirs.get(&subject).map_or(&[][..], |theirs| &theirs.versions);
                let moves = self.moves(&subject, their_versions);
                self.apply([moves, import].concat()).map_err(|why| explained(&why))?;
                self.replaced.insert(subject);
                Ok(())
            }
            other => other.map_err(|why| explained(&why)),
        }
    }

    fn add(&mut self, edit: &Edit) -> Result<(), String> {
        let (changes, _) = planned(&self.state, edit).map_err(|why| why.to_string())?;
        self.apply(changes).map_err(|why| why.to_string())
    }

    /// Adds all these changes, or none.
    fn apply(&mut self, changes: Vec<SchemaChange>) -> Result<(), SchemaRefusal> {
        if !changes.is_empty() {
            self.state = self.state.changed(None, &changes)?;
            self.changes.extend(changes);
        }
        Ok(())
    }

    /// The changes that move away all versions of a subject that the source does not have. Each id
    /// gets its new version before it loses the old one, so the changes may be split anywhere.
    fn moves(&self, subject: &str, theirs: &[SchemaVersion]) -> Vec<SchemaChange> {
        let diverged: Arc<str> = format!("{subject}{DIVERGED}").into();
        let mut number = next_version(&self.state, &diverged);
        let mut changes = Vec::new();
        let mut removed = Vec::new();
        let mut ours: Vec<_> = self.state.versions_of(subject).collect();
        ours.reverse();
        for (place, version) in ours {
            let id = SchemaId::new(subject, version.id);
            let is_shared = theirs
                .iter()
                .any(|theirs| theirs.version == place.1 && theirs.id == Some(version.id));
            let Some(schema) = self.state.get(&id).filter(|_| !is_shared) else { continue };
            removed.push(place.1);
            if self.state.version_with(&diverged, &id).is_none() && !planted::is("replaced-id-lost")
            {
                changes.push(SchemaChange::Import {
                    place: (Arc::clone(&diverged), number),
                    id: version.id,
                    is_deleted: true,
                    schema: Arc::clone(schema),
                });
                number = number.saturating_add(1);
            }
        }
        changes.push(SchemaChange::Delete {
            subject: subject.into(),
            versions: removed,
            is_permanent: true,
        });
        changes
    }
}

fn next_version(state: &Schemas, subject: &str) -> i32 {
    let newest = state.versions_of(subject).next();
    newest.map_or(1, |((_, number), _)| number.saturating_add(1))
}

/// The advice in the texts of these refusals is meant for an import by hand.
fn explained(why: &SchemaRefusal) -> String {
    match why {
        SchemaRefusal::IdTaken(id) => {
            format!("the id {id} means another schema here, so records with that id are misread")
        }
        SchemaRefusal::Referenced { place: (subject, number), by } => format!(
            "version {number} of {subject} is another schema here, and schema {by} refers to it"
        ),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A registry with these versions: a subject, an id, and a primitive type of Avro.
    fn registry(versions: &[(&str, i32, &str)]) -> Schemas {
        let mut state = Schemas::default();
        for (subject, id, primitive) in versions {
            let version = SchemaVersion {
                version: next_version(&state, subject),
                id: Some(*id),
                format: "AVRO".to_owned(),
                schema: format!("\"{primitive}\""),
                ..SchemaVersion::default()
            };
            let edit = Edit::Schema { subject: (*subject).to_owned(), version };
            state = state.changed(None, &planned(&state, &edit).unwrap().0).unwrap();
        }
        state
    }

    fn copy(ours: &Schemas, theirs: &Schemas) -> CopyPlan {
        CopyPlan::of(ours.clone(), subjects(theirs), &Patterns("*".to_owned()))
    }

    fn ids(state: &Schemas, subject: &str) -> Vec<i32> {
        let mut ids: Vec<i32> = state.versions_of(subject).map(|(_, version)| version.id).collect();
        ids.reverse();
        ids
    }

    #[test]
    fn versions_that_a_failover_has_left_behind_make_room_and_keep_their_ids() {
        let ours = registry(&[("t", 1, "int"), ("t", 2, "long"), ("t", 3, "float")]);
        let theirs = registry(&[("t", 1, "int"), ("t", 9, "long")]);
        let plan = copy(&ours, &theirs);
        assert_eq!(plan.conflicts, Conflicts::new());
        assert_eq!(ids(&plan.state, "t"), [1, 9]);
        assert_eq!(ids(&plan.state, "t.diverged"), [2, 3]);
        assert_eq!(copy(&plan.state, &theirs).changes, []);
    }

    #[test]
    fn the_diverged_versions_of_both_sites_are_joined() {
        let ours = registry(&[("t.diverged", 2, "long")]);
        let plan = copy(&ours, &registry(&[("t.diverged", 9, "float"), ("t.diverged", 2, "long")]));
        assert_eq!((ids(&plan.state, "t.diverged"), plan.replaced.len()), (vec![2, 9], 0));
    }

    #[test]
    fn an_id_that_collides_holds_up_only_its_subject_and_replaces_nothing() {
        let ours = registry(&[("a", 1, "int"), ("a", 5, "bytes")]);
        let theirs = registry(&[("a", 1, "string"), ("a", 2, "long"), ("b", 3, "float")]);
        let plan = copy(&ours, &theirs);
        assert_eq!(Vec::from_iter(plan.conflicts.keys()), ["a"]);
        assert_eq!((ids(&plan.state, "a"), ids(&plan.state, "b")), (vec![1, 5], vec![3]));
    }
}
