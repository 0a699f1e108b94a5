//! The state of the registry and its queries, and the steps that keep its indexes up to date.
//! `change.rs` decides whether a step is allowed.

use std::{borrow::Borrow, collections::BTreeMap, iter::successors, ops::Range, sync::Arc};

use serde::{Deserialize, Serialize};

use super::schema::{Digest, Schema, SchemaId, SubjectVersion};
use crate::map::Map;

/// The config and the mode of a scope: of a subject, a context or the registry.
pub type Settings = BTreeMap<String, String>;

/// All that the registry stores. Clones share what has not changed.
///
/// Invariants, which `check.rs` checks:
/// - Each version has its schema, and each schema has a version.
/// - Each reference names a version, which may be soft-deleted.
/// - No id is both in `schemas` and in `spent`, and none is above the last id of its context.
/// - No revision is above `revision`.
/// - No scope has empty settings.
/// - The derived fields agree with the others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Schemas {
    pub(super) schemas: Map<SchemaId, Arc<Schema>>,
    /// Soft-deleted versions are included.
    pub(super) versions: Map<SubjectVersion, Version>,
    /// By scope. A context has its prefix as its name, and the registry has the empty name.
    pub(super) settings: Map<String, Arc<Settings>>,
    /// The identities that permanently deleted ids had. Records may still name such an id, so no
    /// import may give it another schema.
    pub(super) spent: Map<SchemaId, Digest>,
    /// The greatest id that each context has had.
    pub(super) last_ids: Map<Box<str>, i32>,
    /// New ids are greater than this one, in every context.
    pub(super) id_floor: i32,
    /// The unused ids of the range of this cluster, if it has one: see `ranges.rs`. All contexts take
    /// their new ids from it. Snapshots have it at their end.
    pub(crate) own_ids: Option<Range<i32>>,
    /// Counts the commands that have changed this state. A proposer names the revision that it has
    /// seen, so that a decision which is out of date is rejected.
    pub(super) revision: u64,
    /// The revision of the last change that can affect a decision about any subject: a deletion, a
    /// setting, or a jump of the ids.
    pub(super) shared_revision: u64,

    // The other fields are derived, and are not part of a snapshot. The maps are used as sets.
    /// Each id with each version that has it.
    pub(super) uses: Map<(SchemaId, SubjectVersion), ()>,
    /// Each version with each schema that refers to it.
    pub(super) referrers: Map<(SubjectVersion, SchemaId), ()>,
    /// Each of [`Schema::digests`] with each schema that has it.
    pub(super) digests: Map<(Digest, SchemaId), ()>,
    /// See [`Schemas::bytes`].
    pub(super) bytes: usize,
}

/// One version of a subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// The number of its schema's id, in the context of the subject.
    pub id: i32,
    /// Whether it is soft-deleted. Its id still resolves.
    pub is_deleted: bool,
    /// The revision that has added it, or imported it again.
    pub(super) revision: u64,
}

impl Schemas {
    /// A number that grows with each change.
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// The size of the schemas, of the subject's name in each version, and of the settings.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn get(&self, id: &SchemaId) -> Option<&Arc<Schema>> {
        self.schemas.get(id)
    }

    /// The version at `place`, with its schema.
    pub fn at(&self, place: &SubjectVersion) -> Option<(Version, &Arc<Schema>)> {
        let version = *self.versions.get(place)?;
        Some((version, self.get(&version.schema_id(place))?))
    }

    /// All versions, by subject and then by number. Soft-deleted ones are included.
    pub const fn versions(&self) -> &Map<SubjectVersion, Version> {
        &self.versions
    }

    /// The versions of a subject, the newest first. Soft-deleted ones are included.
    pub fn versions_of<'a>(
        &'a self,
        subject: &'a str,
    ) -> impl Iterator<Item = (&'a SubjectVersion, &'a Version)> {
        entries_under(&self.versions, subject)
    }

    /// Whether the schema with this id was deleted permanently.
    pub fn is_spent(&self, id: &SchemaId) -> bool {
        self.spent.get(id).is_some()
    }

    /// The settings of each scope that has any.
    pub const fn settings(&self) -> &Map<String, Arc<Settings>> {
        &self.settings
    }

    /// The versions that have this schema.
    pub fn uses<'a>(&'a self, id: &'a SchemaId) -> impl Iterator<Item = &'a SubjectVersion> {
        entries_under(&self.uses, id).map(|((_, place), ())| place)
    }

    /// The number of the newest version of `subject` that has this schema.
    pub fn version_with(&self, subject: &str, id: &SchemaId) -> Option<i32> {
        // Thousands of subjects can share an id, so this searches instead of going through `uses`.
        let wanted = (id, subject);
        let ((found_id, (found_subject, number)), ()) =
            self.uses.last_where(|(id, (subject, _))| (id, &**subject) <= wanted)?;
        ((found_id, &**found_subject) == wanted).then_some(*number)
    }

    /// The schemas that refer to the version at `place`.
    pub fn referrers<'a>(
        &'a self,
        place: &'a SubjectVersion,
    ) -> impl Iterator<Item = &'a SchemaId> {
        entries_under(&self.referrers, place).map(|((_, id), ())| id)
    }

    /// The schemas with this GUID, in all contexts.
    pub fn with_guid<'a>(&'a self, guid: &'a Digest) -> impl Iterator<Item = &'a SchemaId> {
        self.with_digest(guid).filter(|id| self.get(id).is_some_and(|schema| schema.guid == *guid))
    }

    /// The greatest id that each context has had.
    pub const fn last_ids(&self) -> &Map<Box<str>, i32> {
        &self.last_ids
    }

    /// No context has given out an id that is greater than this one.
    pub fn id_max(&self) -> i32 {
        self.last_ids.iter().map(|(_, id)| *id).fold(self.id_floor, i32::max)
    }

    /// The id that the same schema has in `context`. Of several, it is the least.
    pub(super) fn id_of(&self, context: &str, schema: &Schema, normalizes: bool) -> Option<i32> {
        let is_match = |id: &&SchemaId| {
            *id.context == *context
                && self.get(id).is_some_and(|known| known.is_same(schema, normalizes))
        };
        self.with_digest(&schema.search_digest()).filter(is_match).map(|id| id.number).min()
    }

    fn with_digest<'a>(&'a self, digest: &'a Digest) -> impl Iterator<Item = &'a SchemaId> {
        entries_under(&self.digests, digest).map(|((_, id), ())| id)
    }

    /// Adds a version, or replaces one with the same id. If the id has a schema, that one stays.
    pub(super) fn insert_version(
        &mut self,
        place: SubjectVersion,
        version: Version,
        schema: &Arc<Schema>,
    ) {
        let id = version.schema_id(&place);
        if self.get(&id).is_none() {
            self.insert_schema(&id, schema);
        }
        if self.versions.insert(place.clone(), version).is_none() {
            self.bytes += version_bytes(&place);
        }
        self.uses.insert((id, place), ());
    }

    /// Removes a version if it exists, and its schema if no other version has that.
    pub(super) fn remove_version(&mut self, place: &SubjectVersion) {
        let Some(version) = self.versions.remove(place) else { return };
        let id = version.schema_id(place);
        self.bytes -= version_bytes(place);
        self.uses.remove(&(id.clone(), place.clone()));
        if self.uses(&id).next().is_none() {
            self.remove_schema(id);
        }
    }

    fn insert_schema(&mut self, id: &SchemaId, schema: &Arc<Schema>) {
        self.bytes += schema.bytes();
        for target in schema.needs(&id.context) {
            self.referrers.insert((target, id.clone()), ());
        }
        for digest in schema.digests() {
            self.digests.insert((digest, id.clone()), ());
        }
        self.schemas.insert(id.clone(), Arc::clone(schema));
    }

    fn remove_schema(&mut self, id: SchemaId) {
        let Some(schema) = self.schemas.remove(&id) else { return };
        self.bytes -= schema.bytes();
        for target in schema.needs(&id.context) {
            self.referrers.remove(&(target, id.clone()));
        }
        for digest in schema.digests() {
            self.digests.remove(&(digest, id.clone()));
        }
        self.spent.insert(id, schema.identity);
    }

    /// Replaces all settings of a scope. A scope without any has no entry.
    pub(super) fn replace_settings(&mut self, scope: &str, settings: &Settings) {
        if let Some(old) = self.settings.remove(scope) {
            self.bytes -= settings_bytes(scope, &old);
        }
        if !settings.is_empty() {
            self.bytes += settings_bytes(scope, settings);
            self.settings.insert(scope.to_owned(), Arc::new(settings.clone()));
        }
    }
}

impl Version {
    /// The id of its schema, if it stands at `place`.
    pub(super) fn schema_id(&self, (subject, _): &SubjectVersion) -> SchemaId {
        SchemaId::new(subject, self.id)
    }
}

/// What a version adds to [`Schemas::bytes`], beside its schema.
pub(super) fn version_bytes((subject, _): &SubjectVersion) -> usize {
    subject.len()
}

/// What the settings of a scope add to [`Schemas::bytes`].
pub(super) fn settings_bytes(scope: &str, settings: &Settings) -> usize {
    scope.len() + settings.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>()
}

/// The entries whose keys have `first` as their first half, the last one first. The map has no
/// ranges, so each entry is found as the last one before the previous.
fn entries_under<'a, Q: Ord + ?Sized, A: Ord + Borrow<Q>, B: Ord, V>(
    map: &'a Map<(A, B), V>,
    first: &'a Q,
) -> impl Iterator<Item = (&'a (A, B), &'a V)> {
    let last = map.last_where(|(first_half, _)| first_half.borrow() <= first);
    let backwards = successors(last, |(previous, _)| map.last_where(|key| key < *previous));
    backwards.take_while(move |((first_half, _), _)| first_half.borrow() == first)
}
