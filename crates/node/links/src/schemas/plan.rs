//! The changes that give this registry the subjects of a source.
//!
//! The source decides which schema a version number means. But records name ids, so an id matters
//! more than its number. A version that is in the way moves to the subject `SUBJECT.diverged`, where
//! its id still resolves. What cannot be solved like that is a conflict of that subject alone.

use std::collections::BTreeSet;

use walrus_admin_api::{
    edit::Edit,
    schema::{self, SchemaVersion, Subjects},
};
use walrus_frontend::schema_edits::{planned, subjects};
use walrus_link::settings::Patterns;
use walrus_metadata::schemas::{DIVERGED, SchemaChange, SchemaId, SchemaRefusal, Schemas};
use walrus_registry::settings;

use super::{Conflicts, moves};

/// What was read of the source.
#[derive(Debug, Default)]
pub(super) struct SourceSubjects {
    /// The subjects that may differ.
    pub subjects: Subjects,
    /// The subjects that the link may not read.
    pub denied: Conflicts,
    /// The subjects that must have no version here that the source lacks.
    pub surplus: BTreeSet<String>,
}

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
    /// `wanted` is the setting `subjects`.
    pub(super) fn of(state: Schemas, theirs: SourceSubjects, wanted: &Patterns) -> Self {
        let SourceSubjects { subjects: mut theirs, denied, surplus } = theirs;
        let mut plan =
            Self { state, changes: Vec::new(), conflicts: denied, replaced: BTreeSet::new() };
        for subject in surplus {
            // An alias hides the versions of its subject.
            let shown = theirs.get(&subject).filter(|shown| !shown.config.contains_key("alias"));
            if let Some(shown) = shown
                && let Err(why) = plan.make_room(&subject, &shown.versions, Vec::new())
            {
                plan.conflicts.insert(subject, why);
            }
        }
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
        version: SchemaVersion,
        theirs: &Subjects,
        wanted: &Patterns,
    ) -> Result<(), String> {
        let id = SchemaId::new(&subject, version.id.ok_or("a version has no id")?);
        // The other site keeps each id that was deleted here for good, but it must not come back.
        if subject.ends_with(DIVERGED) && self.state.is_spent(&id) {
            return Ok(());
        }
        for reference in &version.references {
            // The number in the reference may mean another schema here.
            let target = reference.subject_from(&subject);
            if self.conflicts.contains_key(&target) || !wanted.matches(&target) {
                return Err(format!("it refers to the subject {target}, which is not copied"));
            }
        }
        let edit = Edit::Schema { subject: subject.clone(), version };
        let (import, _) = planned(&self.state, &edit).map_err(|why| why.to_string())?;
        match self.apply(import.clone()) {
            // A subject whose ids collide is this cluster's own, and no older copy of the source's.
            Err(SchemaRefusal::VersionTaken(_)) if !self.conflicts.contains_key(&subject) => {
                let their_versions =
                    theirs.get(&subject).map_or(&[][..], |theirs| &theirs.versions);
                self.make_room(&subject, their_versions, import)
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

    /// Moves away all versions of a subject that the source does not have, and then makes `import`.
    fn make_room(
        &mut self,
        subject: &str,
        theirs: &[SchemaVersion],
        import: Vec<SchemaChange>,
    ) -> Result<(), String> {
        let mut only_ours = Vec::new();
        for (place, version) in self.state.versions_of(subject) {
            let is_same =
                |theirs: &SchemaVersion| theirs.version == place.1 && theirs.id == Some(version.id);
            if !theirs.iter().any(is_same) {
                only_ours.push(place.clone());
            }
        }
        let has_any = !only_ours.is_empty();
        let moves = moves::of(&self.state, only_ours);
        self.apply([moves, import].concat()).map_err(|why| explained(&why))?;
        if has_any {
            self.replaced.insert(subject.to_owned());
        }
        Ok(())
    }
}

/// The advice in the text of this refusal is meant for an import by hand.
fn explained(why: &SchemaRefusal) -> String {
    if let SchemaRefusal::IdTaken(id) = why {
        return format!(
            "the id {id} means another schema here, so records with that id are misread"
        );
    }
    why.to_string()
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::schema::SchemaReference;

    use super::*;

    /// A registry with these versions: a subject, an id, and a primitive type of Avro. A version
    /// whose type is `null` refers to the one before it.
    fn registry(versions: &[(&str, i32, &str)]) -> Schemas {
        let mut state = Schemas::default();
        let mut last = None;
        for (subject, id, primitive) in versions {
            let is_moved = subject.ends_with(DIVERGED);
            let next = i32::try_from(state.versions_of(subject).count()).unwrap() + 1;
            let number = if is_moved { *id } else { next };
            let version = SchemaVersion {
                version: number,
                id: Some(*id),
                format: "AVRO".to_owned(),
                schema: format!("\"{primitive}\""),
                references: last.take().filter(|_| *primitive == "null").into_iter().collect(),
                ..SchemaVersion::default()
            };
            let subject = (*subject).to_owned();
            let name = String::new();
            last = Some(SchemaReference { name, subject: subject.clone(), version: number });
            let edit = Edit::Schema { subject, version };
            state = state.changed(None, &planned(&state, &edit).unwrap().0).unwrap();
        }
        state
    }

    fn copy(ours: &Schemas, theirs: &Schemas) -> CopyPlan {
        let theirs = SourceSubjects { subjects: subjects(theirs), ..SourceSubjects::default() };
        CopyPlan::of(ours.clone(), theirs, &Patterns("*".to_owned()))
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
    fn a_schema_that_refers_to_a_replaced_version_keeps_its_meaning_at_both_sites() {
        let ours = registry(&[("common", 1, "int"), ("t", 2, "null")]);
        let theirs = registry(&[("common", 8, "long"), ("t", 9, "null")]);
        let plan = copy(&ours, &theirs);
        assert_eq!(plan.conflicts, Conflicts::new());
        let back = copy(&theirs, &plan.state);
        assert_eq!(back.conflicts, Conflicts::new());
        for state in [&plan.state, &back.state] {
            for (id, target) in [(2, 1), (9, 8)] {
                let place = state.get(&SchemaId::new("t", id)).unwrap().needs("t").next().unwrap();
                assert_eq!(state.at(&place).unwrap().0.id, target);
            }
        }
    }

    #[test]
    fn a_version_that_the_source_has_deleted_for_good_leaves_its_subject_and_never_returns() {
        let ours = registry(&[("t", 1, "int"), ("t", 2, "long")]);
        let deletion =
            SchemaChange::Delete { subject: "t".into(), versions: vec![2], is_permanent: true };
        let source = ours.changed(None, &[deletion]).unwrap();
        let surplus = BTreeSet::from(["t".to_owned()]);
        let theirs =
            SourceSubjects { subjects: subjects(&source), surplus, ..SourceSubjects::default() };
        let plan = CopyPlan::of(ours, theirs, &Patterns("*".to_owned()));
        assert_eq!((ids(&plan.state, "t"), ids(&plan.state, "t.diverged")), (vec![1], vec![2]));
        assert_eq!(copy(&source, &plan.state).changes, []);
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
