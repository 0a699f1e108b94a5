//! The state of the registry, its queries, and its form in a snapshot.

use std::{borrow::Borrow, collections::BTreeMap, iter::successors, sync::Arc};

use serde::{Deserialize, Serialize};

use super::schema::{Digest, Place, Schema, SchemaId};
use crate::map::Map;

/// The config and the mode of a subject, a context or the registry.
pub type Settings = BTreeMap<String, String>;

/// Invariants: each version has its schema, and each schema a version; each reference names a version.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Schemas {
    pub(super) schemas: Map<SchemaId, Arc<Schema>>,
    pub(super) versions: Map<Place, Version>,
    /// By subject. A context has its prefix as its name, and the registry the empty name.
    pub(super) settings: Map<String, Arc<Settings>>,
    /// The identities that deleted ids had, so that no import gives them another.
    pub(super) spent: Map<SchemaId, Digest>,
    /// The greatest id that each context has had.
    pub(super) last_ids: Map<Box<str>, i32>,
    /// New ids are greater, in every context.
    pub(super) id_floor: i32,
    /// Counts the changes.
    pub(super) revision: u64,
    /// The last change that can concern every subject.
    pub(super) shared_revision: u64,
    // The rest is derived.
    pub(super) uses: Map<(SchemaId, Place), ()>,
    pub(super) referrers: Map<(Place, SchemaId), ()>,
    pub(super) digests: Map<(Digest, SchemaId), ()>,
    pub(super) bytes: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    pub id: i32,
    pub is_deleted: bool,
    pub(super) revision: u64,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Image {
    schemas: Vec<(SchemaId, Arc<Schema>)>,
    versions: Vec<(Place, Version)>,
    settings: Vec<(String, Arc<Settings>)>,
    spent: Vec<(SchemaId, Digest)>,
    last_ids: Vec<(Box<str>, i32)>,
    id_floor: i32,
    revisions: (u64, u64),
}

impl Schemas {
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// Of the schemas, the subjects and the settings.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn get(&self, id: &SchemaId) -> Option<&Arc<Schema>> {
        self.schemas.get(id)
    }

    pub fn at(&self, place: &Place) -> Option<(Version, &Arc<Schema>)> {
        let version = *self.versions.get(place)?;
        Some((version, self.get(&SchemaId::new(&place.0, version.id))?))
    }

    pub const fn versions(&self) -> &Map<Place, Version> {
        &self.versions
    }

    /// The newest first, with the soft-deleted ones.
    pub fn versions_of<'a>(
        &'a self,
        subject: &'a str,
    ) -> impl Iterator<Item = (&'a Place, &'a Version)> {
        group(&self.versions, subject)
    }

    pub const fn settings(&self) -> &Map<String, Arc<Settings>> {
        &self.settings
    }

    /// The versions that have this schema.
    pub fn uses<'a>(&'a self, id: &'a SchemaId) -> impl Iterator<Item = &'a Place> {
        group(&self.uses, id).map(|((_, place), ())| place)
    }

    /// The newest version of a subject that has this schema.
    pub fn version_with(&self, subject: &str, id: &SchemaId) -> Option<i32> {
        let ((found, (of, version)), ()) =
            self.uses.last_where(|(it, (of, _))| (it, &**of) <= (id, subject))?;
        (found == id && **of == *subject).then_some(*version)
    }

    pub fn referrers<'a>(&'a self, place: &'a Place) -> impl Iterator<Item = &'a SchemaId> {
        group(&self.referrers, place).map(|((_, id), ())| id)
    }

    pub fn with_guid<'a>(&'a self, guid: &'a Digest) -> impl Iterator<Item = &'a SchemaId> {
        let all = group(&self.digests, guid).map(|((_, id), ())| id);
        all.filter(|id| self.get(id).is_some_and(|it| it.guid == *guid))
    }

    /// The least id of the same schema in a context.
    pub(super) fn id_of(&self, context: &str, schema: &Schema, normalizes: bool) -> Option<i32> {
        let [digest, _] = schema.digests();
        let all = group(&self.digests, &digest)
            .map(|((_, id), ())| id)
            .filter(|id| *id.context == *context);
        all.filter(|id| self.get(id).is_some_and(|it| it.is_same(schema, normalizes)))
            .map(|id| id.number)
            .min()
    }

    /// The greatest id that each context has had.
    pub const fn last_ids(&self) -> &Map<Box<str>, i32> {
        &self.last_ids
    }

    /// No context has given out a greater id.
    pub fn id_max(&self) -> i32 {
        self.last_ids.iter().map(|(_, id)| *id).fold(self.id_floor, i32::max)
    }

    pub(super) fn insert(&mut self, place: Place, version: Version, schema: &Arc<Schema>) {
        let id = SchemaId::new(&place.0, version.id);
        if self.get(&id).is_none() {
            self.bytes += schema.bytes();
            for needed in schema.needs(&place.0) {
                self.referrers.insert((needed, id.clone()), ());
            }
            for digest in schema.digests() {
                self.digests.insert((digest, id.clone()), ());
            }
            self.schemas.insert(id.clone(), Arc::clone(schema));
        }
        if self.versions.insert(place.clone(), version).is_none() {
            self.bytes += place.0.len();
        }
        self.uses.insert((id, place), ());
    }

    pub(super) fn remove(&mut self, place: &Place) {
        let Some(version) = self.versions.remove(place) else { return };
        let id = SchemaId::new(&place.0, version.id);
        self.bytes -= place.0.len();
        self.uses.remove(&(id.clone(), place.clone()));
        let is_unused = self.uses(&id).next().is_none();
        if is_unused && let Some(schema) = self.schemas.remove(&id) {
            self.bytes -= schema.bytes();
            for needed in schema.needs(&place.0) {
                self.referrers.remove(&(needed, id.clone()));
            }
            for digest in schema.digests() {
                self.digests.remove(&(digest, id.clone()));
            }
            self.spent.insert(id, schema.identity);
        }
    }

    pub(super) fn set(&mut self, scope: &str, settings: &Settings) {
        let bytes = |of: &Settings| {
            scope.len() + of.iter().map(|(key, it)| key.len() + it.len()).sum::<usize>()
        };
        self.bytes -= self.settings.remove(scope).map_or(0, |old| bytes(&old));
        if !settings.is_empty() {
            self.bytes += bytes(settings);
            self.settings.insert(scope.to_owned(), Arc::new(settings.clone()));
        }
    }

    pub(crate) fn image(&self) -> Image {
        fn all<K: Clone, V: Clone>(of: &Map<K, V>) -> Vec<(K, V)> {
            of.iter().map(|(key, it)| (key.clone(), it.clone())).collect()
        }
        Image {
            schemas: all(&self.schemas),
            versions: all(&self.versions),
            settings: all(&self.settings),
            spent: all(&self.spent),
            last_ids: all(&self.last_ids),
            id_floor: self.id_floor,
            revisions: (self.revision, self.shared_revision),
        }
    }

    /// `None` if a version has no schema.
    pub(crate) fn of(image: Image) -> Option<Self> {
        let Image {
            schemas,
            versions,
            settings,
            spent,
            last_ids,
            id_floor,
            revisions: (revision, shared_revision),
        } = image;
        let spent = Map::from_iter(spent);
        let last_ids = Map::from_iter(last_ids);
        let schemas = BTreeMap::from_iter(schemas);
        let mut state =
            Self { spent, last_ids, id_floor, revision, shared_revision, ..Self::default() };
        for (place, version) in versions {
            let schema = schemas.get(&SchemaId::new(&place.0, version.id))?;
            state.insert(place, version, schema);
        }
        for (scope, settings) in settings {
            state.set(&scope, &settings);
        }
        Some(state)
    }
}

/// The entries whose keys begin with `first`, the last one first.
fn group<'a, Q: Ord + ?Sized, A: Ord + Borrow<Q>, B: Ord, V>(
    map: &'a Map<(A, B), V>,
    first: &'a Q,
) -> impl Iterator<Item = (&'a (A, B), &'a V)> {
    let last = map.last_where(|(it, _)| it.borrow() <= first);
    successors(last, |(after, _)| map.last_where(|it| it < *after))
        .take_while(move |((it, _), _)| it.borrow() == first)
}
