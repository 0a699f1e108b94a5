//! Checks the invariants of [`Schemas`].
//!
//! Every node applies the same commands, so an assertion that fails here stops the whole cluster.
//! That is why only those rules are checked which `change.rs` keeps for any command, whoever has
//! proposed it. Limits, compatibility and modes are not among them. Neither is "a live version
//! refers only to live ones", because an import can bring such a pair.

use std::{collections::BTreeSet, sync::Arc};

use super::{
    schema::{Schema, SchemaId, SubjectVersion},
    state::{Schemas, Version, settings_bytes, version_bytes},
};
use crate::map::Change;

/// Debug builds check the whole state after each change while it has at most this many versions.
/// Beyond that, an import would take a time that grows with the square of its size.
const CHECKED_WHOLE_MAX: usize = 256;

/// The error is the invariant that is broken.
type InvariantCheck = Result<(), &'static str>;

impl Schemas {
    /// Asserts the invariants for what has changed since `before`, at a cost that depends only on
    /// the changes. Debug builds check the whole state as well.
    ///
    /// # Panics
    /// When an invariant is broken.
    pub(super) fn check(&self, before: &Self) {
        let revision = self.revision;
        assert_eq!(self.verify_changes(before), Ok(()), "in revision {revision} of the schemas");
        if cfg!(debug_assertions) && self.versions.len() <= CHECKED_WHOLE_MAX {
            assert_eq!(self.verify(), Ok(()), "in revision {revision} of the schemas");
        }
    }

    /// Checks all invariants. A snapshot must pass this, so that [`Self::check`] can rely on them.
    pub(super) fn verify(&self) -> InvariantCheck {
        self.verify_revisions()?;
        for (place, version) in &self.versions {
            self.verify_version(place, version)?;
        }
        for (id, schema) in &self.schemas {
            self.verify_schema(id, schema)?;
        }
        for (id, _) in &self.spent {
            self.verify_given_out(id)?;
        }
        if self.settings.iter().any(|(_, settings)| settings.is_empty()) {
            return Err("a scope has an entry without settings");
        }
        self.verify_index_sizes()?;
        self.verify_bytes()
    }

    /// Checks the versions that were added, changed or removed since `before`, and their schemas.
    fn verify_changes(&self, before: &Self) -> InvariantCheck {
        self.verify_revisions()?;
        let mut changes = Vec::new();
        self.versions.diff(&before.versions, Version::eq, &mut |place, change| {
            changes.push((place, change));
        });
        // Many versions can share a schema with many references, which is checked only once.
        let mut ids = BTreeSet::new();
        for (place, change) in changes {
            match change {
                Change::Added(version) | Change::Changed { new: version, .. } => {
                    self.verify_version(place, version)?;
                    ids.insert(version.schema_id(place));
                }
                Change::Removed(version) => {
                    self.verify_removed_version(place, version)?;
                    ids.insert(version.schema_id(place));
                }
            }
        }
        for id in &ids {
            if let Some(schema) = self.get(id) {
                self.verify_schema(id, schema)?;
            }
        }
        Ok(())
    }

    fn verify_revisions(&self) -> InvariantCheck {
        if self.shared_revision > self.revision {
            return Err("the shared revision of the schemas is still to come");
        }
        Ok(())
    }

    fn verify_version(&self, place: &SubjectVersion, version: &Version) -> InvariantCheck {
        let id = version.schema_id(place);
        if self.get(&id).is_none() {
            return Err("a version has no schema");
        }
        if self.uses.get(&(id, place.clone())).is_none() {
            return Err("a version is not among the uses of its schema");
        }
        if version.revision > self.revision {
            return Err("the revision of a version is still to come");
        }
        Ok(())
    }

    fn verify_removed_version(&self, place: &SubjectVersion, version: &Version) -> InvariantCheck {
        if self.referrers(place).next().is_some() {
            return Err("a reference names no version");
        }
        if self.uses.get(&(version.schema_id(place), place.clone())).is_some() {
            return Err("an index of the schemas has an entry too many");
        }
        Ok(())
    }

    fn verify_schema(&self, id: &SchemaId, schema: &Arc<Schema>) -> InvariantCheck {
        if self.uses(id).next().is_none() {
            return Err("a schema has no version");
        }
        if self.spent.get(id).is_some() {
            return Err("the id of a schema counts as deleted");
        }
        self.verify_given_out(id)?;
        for target in schema.needs(&id.context) {
            if self.versions.get(&target).is_none() {
                return Err("a reference names no version");
            }
            if self.referrers.get(&(target, id.clone())).is_none() {
                return Err("a schema is not among the referrers of its reference");
            }
        }
        for digest in schema.digests() {
            if self.digests.get(&(digest, id.clone())).is_none() {
                return Err("a schema cannot be found by its digest");
            }
        }
        Ok(())
    }

    /// New ids follow the last one of their context, so a greater one would be given out again.
    fn verify_given_out(&self, id: &SchemaId) -> InvariantCheck {
        if self.last_ids.get(&id.context).is_none_or(|last| *last < id.number) {
            return Err("a schema id is above the last one of its context");
        }
        Ok(())
    }

    /// The indexes have every entry that they need. With the right sizes they have no other one.
    fn verify_index_sizes(&self) -> InvariantCheck {
        let mut references = 0;
        let mut digests = 0;
        for (id, schema) in &self.schemas {
            references += schema.needs(&id.context).collect::<BTreeSet<_>>().len();
            digests += BTreeSet::from(schema.digests()).len();
        }
        let are_right = self.uses.len() == self.versions.len()
            && self.referrers.len() == references
            && self.digests.len() == digests;
        if !are_right {
            return Err("an index of the schemas has an entry too many");
        }
        Ok(())
    }

    fn verify_bytes(&self) -> InvariantCheck {
        let schemas = self.schemas.iter().map(|(_, schema)| schema.bytes());
        let versions = self.versions.iter().map(|(place, _)| version_bytes(place));
        let settings =
            self.settings.iter().map(|(scope, settings)| settings_bytes(scope, settings));
        if schemas.chain(versions).chain(settings).sum::<usize>() != self.bytes {
            return Err("the bytes of the schemas were miscounted");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Command, ConfigResource, Metadata, SetConfigs, SnapshotError, features,
        map::Map,
        schemas::{Reference, SchemaChange, Settings},
    };

    /// How a state is broken, and the error for that.
    type Damage = (fn(&mut Schemas), &'static str);

    fn place(subject: &str) -> SubjectVersion {
        (subject.into(), 1)
    }

    fn id(number: i32) -> SchemaId {
        SchemaId::new("", number)
    }

    /// Registers a schema that refers to version 1 of each of `targets`.
    fn register(subject: &str, digest: u8, targets: &[&str]) -> SchemaChange {
        let reference = |target: &&str| Reference {
            name: (*target).to_owned(),
            subject: (*target).to_owned(),
            version: 1,
        };
        let references = targets.iter().map(reference).collect();
        let digest = [digest; 16];
        let schema = Schema { references, identity: digest, guid: digest, ..Schema::default() };
        SchemaChange::Register { subject: subject.into(), schema: schema.into(), normalizes: false }
    }

    /// The subject `part` has id 1, and `whole` has id 2, which refers to it.
    fn sound() -> Schemas {
        let changes = [register("part", 1, &[]), register("whole", 2, &["part"])];
        Schemas::default().changed(None, &changes).unwrap()
    }

    fn damaged(damage: fn(&mut Schemas)) -> Schemas {
        let mut state = sound();
        damage(&mut state);
        state
    }

    /// Damage to what the command of [`sound`] has added.
    const IN_CHANGES: [Damage; 9] = [
        (|state| state.schemas = Map::default(), "a version has no schema"),
        (|state| state.uses = Map::default(), "a version is not among the uses of its schema"),
        (|state| state.revision = 0, "the revision of a version is still to come"),
        (|state| state.shared_revision = 2, "the shared revision of the schemas is still to come"),
        (
            |state| state.spent = Map::from_iter([(id(2), [2; 16])]),
            "the id of a schema counts as deleted",
        ),
        (
            |state| state.last_ids = Map::from_iter([("".into(), 1)]),
            "a schema id is above the last one of its context",
        ),
        (|state| state.remove_version(&place("part")), "a reference names no version"),
        (
            |state| state.referrers = Map::default(),
            "a schema is not among the referrers of its reference",
        ),
        (|state| state.digests = Map::default(), "a schema cannot be found by its digest"),
    ];

    /// Damage that no changed version leads to.
    const ELSEWHERE: [Damage; 7] = [
        (
            |state| {
                state.schemas.insert(id(0), Arc::default());
            },
            "a schema has no version",
        ),
        (
            |state| state.spent = Map::from_iter([(id(3), [3; 16])]),
            "a schema id is above the last one of its context",
        ),
        (
            |state| state.settings = Map::from_iter([(String::new(), Arc::new(Settings::new()))]),
            "a scope has an entry without settings",
        ),
        (
            |state| {
                state.uses.insert((id(1), place("other")), ());
            },
            "an index of the schemas has an entry too many",
        ),
        (
            |state| {
                state.referrers.insert((place("whole"), id(1)), ());
            },
            "an index of the schemas has an entry too many",
        ),
        (
            |state| {
                state.digests.insert(([9; 16], id(1)), ());
            },
            "an index of the schemas has an entry too many",
        ),
        (|state| state.bytes += 1, "the bytes of the schemas were miscounted"),
    ];

    #[test]
    fn the_check_of_the_whole_state_finds_each_broken_invariant() {
        assert_eq!(sound().verify(), Ok(()));
        for (damage, expected) in IN_CHANGES.into_iter().chain(ELSEWHERE) {
            assert_eq!(damaged(damage).verify(), Err(expected));
        }
    }

    #[test]
    fn the_check_of_a_command_finds_what_is_broken_in_the_versions_that_it_has_added() {
        let before = Schemas::default();
        assert_eq!(sound().verify_changes(&before), Ok(()));
        for (damage, expected) in IN_CHANGES {
            assert_eq!(damaged(damage).verify_changes(&before), Err(expected));
        }
    }

    #[test]
    fn the_check_of_a_command_finds_what_a_removed_version_has_left_behind() {
        let cases: [Damage; 3] = [
            (|state| state.remove_version(&place("part")), "a reference names no version"),
            (
                |state| {
                    state.versions.remove(&place("whole"));
                },
                "an index of the schemas has an entry too many",
            ),
            (
                |state| {
                    state.versions.remove(&place("whole"));
                    state.uses.remove(&(id(2), place("whole")));
                },
                "a schema has no version",
            ),
        ];
        for (damage, expected) in cases {
            assert_eq!(damaged(damage).verify_changes(&sound()), Err(expected));
        }
    }

    #[test]
    #[should_panic(expected = "a schema cannot be found by its digest")]
    fn a_change_that_meets_a_broken_invariant_panics() {
        let state = damaged(|state| state.digests = Map::default());
        let versions = vec![1];
        let delete =
            SchemaChange::Delete { subject: "whole".into(), versions, is_permanent: false };
        drop(state.changed(None, &[delete]));
    }

    #[test]
    fn a_snapshot_that_breaks_an_invariant_is_an_error() {
        let decoded = |schemas: Schemas| {
            let mut metadata = Metadata::default();
            let changes = vec![(features::CONFIG.to_owned(), Some("3".to_owned()))];
            let upgrade = SetConfigs { resource: ConfigResource::Cluster, changes };
            metadata.apply(1, &Command::SetConfigs(vec![upgrade]));
            metadata.schemas = Arc::new(schemas);
            Metadata::decode(&metadata.encode()).map(|decoded| decoded.schemas().clone())
        };
        assert_eq!(decoded(sound()), Ok(sound()));
        let cases: [Damage; 4] = [
            (|state| state.schemas = Map::default(), "a version has no schema"),
            (|state| state.remove_version(&place("part")), "a reference names no version"),
            (
                |state| state.last_ids = Map::default(),
                "a schema id is above the last one of its context",
            ),
            (
                |state| state.shared_revision = 2,
                "the shared revision of the schemas is still to come",
            ),
        ];
        for (damage, expected) in cases {
            assert_eq!(decoded(damaged(damage)), Err(SnapshotError::Broken(expected)));
        }
    }
}
