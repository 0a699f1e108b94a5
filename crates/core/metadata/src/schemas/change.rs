//! The changes of the registry, and the rules that need no parser.

use std::{collections::BTreeSet, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_types::limits::CHANGES_PER_COMMAND_MAX;

use super::{
    schema::{Place, Schema, SchemaId, context_of},
    state::{Schemas, Settings, Version},
};
use crate::limits::{
    REGISTRY_BYTES_MAX, SCHEMA_BYTES_MAX, SCHEMA_CONTEXTS_MAX, SCHEMA_VERSIONS_MAX,
};

/// The ids that are left out when records may have ids that this registry does not know.
pub const ID_JUMP: i32 = 100_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SchemaChange {
    /// Adds the next version. It gets the id that the same schema has, or a new one.
    Register {
        subject: Arc<str>,
        schema: Arc<Schema>,
        normalizes: bool,
    },
    /// Adds a version as another registry has it. It can be repeated.
    Import {
        place: Place,
        id: i32,
        is_deleted: bool,
        schema: Arc<Schema>,
    },
    Delete {
        subject: Arc<str>,
        versions: Vec<i32>,
        is_permanent: bool,
    },
    Set(String, Settings),
    /// New ids are greater than this one.
    Skip(i32),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum SchemaRefusal {
    #[error("the registry has changed meanwhile; try again")]
    Stale,
    #[error("the id {0} belongs to another schema; import into another context")]
    IdTaken(SchemaId),
    #[error("version {} of {} has another schema", .0.1, .0.0)]
    VersionTaken(Place),
    #[error("it refers to version {} of {}, which does not exist; register that first", .0.1, .0.0)]
    NoReference(Place),
    #[error("schema {by} refers to version {} of {}; delete that schema first", .place.1, .place.0)]
    Referenced { place: Place, by: SchemaId },
    #[error("the registry allows {limit} {what} at most")]
    Limit { limit: u64, what: String },
}

impl SchemaChange {
    /// Cuts changes into lists that fit into a command.
    pub fn in_commands(changes: Vec<Self>) -> Vec<Vec<Self>> {
        let mut all = Vec::<Vec<Self>>::new();
        let mut bytes = 0;
        for change in changes {
            let more =
                postcard::to_stdvec(&change).expect("plain data can always be encoded").len();
            bytes += more;
            match all.last_mut() {
                Some(last) if bytes <= SCHEMA_BYTES_MAX && last.len() < CHANGES_PER_COMMAND_MAX => {
                    last.push(change);
                }
                Some(_) | None => {
                    all.push(vec![change]);
                    bytes = more;
                }
            }
        }
        all
    }
}

impl Schemas {
    /// The state after all changes. `seen` is the revision on which the proposer has decided them.
    pub fn changed(
        &self,
        seen: Option<u64>,
        changes: &[SchemaChange],
    ) -> Result<Self, SchemaRefusal> {
        let mut new = Self { revision: self.revision + 1, ..self.clone() };
        for change in changes {
            if seen.is_some_and(|seen| seen < self.revision_for(change)) {
                return Err(SchemaRefusal::Stale);
            }
            new.change(change)?;
        }
        within(new.bytes, REGISTRY_BYTES_MAX, "bytes")?;
        within(new.versions.len(), SCHEMA_VERSIONS_MAX, "versions")?;
        within(new.settings.len(), SCHEMA_VERSIONS_MAX, "configs")?;
        within(new.last_ids.len(), SCHEMA_CONTEXTS_MAX, "contexts")?;
        while new.spent.len() > SCHEMA_VERSIONS_MAX
            && let Some((least, _)) = new.spent.first()
        {
            new.spent.remove(&least.clone());
        }
        Ok(new)
    }

    /// The changes that add what `source` has: each version after those that it refers to.
    pub fn lacks(&self, source: &Self) -> Vec<SchemaChange> {
        let mut changes = Vec::new();
        let mut seen = BTreeSet::new();
        let mut left: Vec<_> =
            source.versions.iter().map(|(place, _)| (place.clone(), false)).collect();
        while let Some((place, has_references)) = left.pop() {
            let Some((Version { id, is_deleted, .. }, schema)) = source.at(&place) else {
                continue;
            };
            let ours = self.at(&place).map(|(it, schema)| (it.id, it.is_deleted, schema.identity));
            if has_references {
                changes.push(SchemaChange::Import {
                    place,
                    id,
                    is_deleted,
                    schema: Arc::clone(schema),
                });
            } else if ours != Some((id, is_deleted, schema.identity)) && seen.insert(place.clone())
            {
                left.push((place.clone(), true));
                left.extend(schema.needs(&place.0).map(|it| (it, false)));
            }
        }
        let settings =
            source.settings.iter().filter(|(scope, it)| self.settings.get(*scope) != Some(it));
        changes.extend(
            settings.map(|(scope, it)| SchemaChange::Set(scope.clone(), Settings::clone(it))),
        );
        changes
    }

    /// The changes that delete the versions that `source` does not have, the newest first.
    pub fn surplus(&self, source: &Self) -> Vec<SchemaChange> {
        let is_gone = |(place, ours): &(&Place, &Version)| {
            source.versions.get(*place).is_none_or(|it| it.id != ours.id)
        };
        let mut gone: Vec<_> = self.versions.iter().filter(is_gone).collect();
        gone.sort_by_key(|(_, it)| std::cmp::Reverse(it.id));
        let delete = |(subject, version): Place| SchemaChange::Delete {
            subject,
            versions: vec![version],
            is_permanent: true,
        };
        gone.into_iter().map(|(place, _)| delete(place.clone())).collect()
    }

    pub(crate) fn jump(&mut self) {
        (self.id_floor, self.revision) = (self.id_max().saturating_add(ID_JUMP), self.revision + 1);
        self.shared_revision = self.revision;
    }

    /// The last revision that bears on the decision for a change.
    fn revision_for(&self, change: &SchemaChange) -> u64 {
        let (SchemaChange::Register { subject, .. }
        | SchemaChange::Import { place: (subject, _), .. }
        | SchemaChange::Delete { subject, .. }) = change
        else {
            return self.shared_revision;
        };
        self.versions_of(subject).map(|(_, it)| it.revision).fold(self.shared_revision, u64::max)
    }

    fn change(&mut self, change: &SchemaChange) -> Result<(), SchemaRefusal> {
        match change {
            SchemaChange::Register { subject, schema, normalizes } => {
                let context = context_of(subject);
                let last =
                    self.last_ids.get(context).map_or(self.id_floor, |it| self.id_floor.max(*it));
                let id =
                    self.id_of(context, schema, *normalizes).map_or_else(|| after(last), Ok)?;
                let version =
                    after(self.versions_of(subject).next().map_or(0, |((_, it), _)| *it))?;
                return self.add((Arc::clone(subject), version), id, false, schema);
            }
            SchemaChange::Import { place, id, is_deleted, schema } => {
                return self.add(place.clone(), *id, *is_deleted, schema);
            }
            SchemaChange::Delete { subject, versions, is_permanent } => {
                // A version may refer to an older one of its subject.
                versions
                    .iter()
                    .rev()
                    .try_for_each(|it| self.delete(&(Arc::clone(subject), *it), *is_permanent))?;
            }
            SchemaChange::Set(scope, settings) => self.set(scope, settings),
            SchemaChange::Skip(id) => self.id_floor = self.id_floor.max(*id),
        }
        self.shared_revision = self.revision;
        Ok(())
    }

    fn add(
        &mut self,
        place: Place,
        number: i32,
        is_deleted: bool,
        schema: &Arc<Schema>,
    ) -> Result<(), SchemaRefusal> {
        within(schema.bytes(), SCHEMA_BYTES_MAX, "bytes in a schema")?;
        let id = SchemaId::new(&place.0, number);
        let was_another = self.spent.remove(&id).is_some_and(|it| it != schema.identity);
        if was_another || self.get(&id).is_some_and(|it| !it.is_same(schema, true)) {
            return Err(SchemaRefusal::IdTaken(id));
        }
        if self.versions.get(&place).is_some_and(|it| it.id != number) {
            return Err(SchemaRefusal::VersionTaken(place));
        }
        if let Some(missing) = schema.needs(&place.0).find(|it| self.versions.get(it).is_none()) {
            return Err(SchemaRefusal::NoReference(missing));
        }
        let last = self.last_ids.get(&id.context).map_or(number, |it| number.max(*it));
        self.last_ids.insert(id.context, last);
        self.insert(place, Version { id: number, is_deleted, revision: self.revision }, schema);
        Ok(())
    }

    fn delete(&mut self, place: &Place, is_permanent: bool) -> Result<(), SchemaRefusal> {
        let is_live = |id: &SchemaId| {
            self.uses(id).any(|it| self.versions.get(it).is_some_and(|it| !it.is_deleted))
        };
        if let Some(by) = self.referrers(place).find(|id| is_permanent || is_live(id)) {
            return Err(SchemaRefusal::Referenced { place: place.clone(), by: by.clone() });
        }
        if is_permanent {
            self.remove(place);
        } else if let Some(version) = self.versions.get_mut(place) {
            version.is_deleted = true;
        }
        Ok(())
    }
}

fn within(count: usize, limit: usize, what: &str) -> Result<(), SchemaRefusal> {
    if count <= limit {
        Ok(())
    } else {
        Err(SchemaRefusal::Limit { limit: limit as u64, what: what.to_owned() })
    }
}

fn after(number: i32) -> Result<i32, SchemaRefusal> {
    number.checked_add(1).ok_or_else(|| SchemaRefusal::Limit {
        limit: i32::MAX as u64,
        what: "as an id or a version".to_owned(),
    })
}
