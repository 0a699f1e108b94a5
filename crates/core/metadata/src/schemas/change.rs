//! The changes of the registry, and the rules for them that need no parser.
//!
//! The proposer of a change has checked compatibility and modes, but on a state that may be out of
//! date when the change is applied. So a command names the revision that its proposer has seen.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use walrus_types::limits::CHANGES_PER_COMMAND_MAX;

use super::{
    schema::{Schema, SchemaId, SubjectVersion, context_of},
    state::{Schemas, Settings, Version},
};
use crate::limits::{
    REGISTRY_BYTES_MAX, SCHEMA_BYTES_MAX, SCHEMA_CONTEXTS_MAX, SCHEMA_VERSIONS_MAX,
};

/// The number of ids that are skipped when records may have ids that this registry does not know.
pub const ID_JUMP: i32 = 100_000;

/// One change of the registry. Add new variants at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SchemaChange {
    /// Adds the next version of a subject. It gets the id that the same schema has, or a new one.
    Register {
        subject: Arc<str>,
        schema: Arc<Schema>,
        /// See [`Schema::is_same`].
        normalizes: bool,
    },
    /// Adds a version as another registry has it. It can be repeated.
    Import { place: SubjectVersion, id: i32, is_deleted: bool, schema: Arc<Schema> },
    /// Marks versions as soft-deleted, or removes them. A version that does not exist is ignored.
    Delete {
        subject: Arc<str>,
        /// The numbers of the versions to delete, the oldest first.
        versions: Vec<i32>,
        is_permanent: bool,
    },
    /// Replaces all settings of a scope.
    Set(String, Settings),
    /// Makes all new ids greater than this one.
    Skip(i32),
}

/// Why none of the changes of a command was made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum SchemaRefusal {
    #[error("the registry has changed meanwhile; try again")]
    Stale,
    #[error(
        "the id {0} belongs to another schema, so records with that id would be misread here; \
         import into a cluster that has not used the id"
    )]
    IdTaken(SchemaId),
    #[error("version {} of {} has another schema", .0.1, .0.0)]
    VersionTaken(SubjectVersion),
    #[error("it refers to version {} of {}, which does not exist; register that first", .0.1, .0.0)]
    NoReference(SubjectVersion),
    #[error("schema {by} refers to version {} of {}; delete that schema first", .place.1, .place.0)]
    Referenced { place: SubjectVersion, by: SchemaId },
    #[error("the registry allows {limit} {what} at most")]
    Limit { limit: u64, what: String },
}

impl SchemaChange {
    /// Splits changes into lists that each fit into a command, and keeps their order.
    pub fn in_commands(changes: Vec<Self>) -> Vec<Vec<Self>> {
        let mut commands = Vec::new();
        let mut current = Vec::new();
        let mut current_bytes = 0;
        for change in changes {
            let encoded = postcard::to_vec(&change).expect("plain data can always be encoded");
            let fits = current_bytes + encoded.len() <= SCHEMA_BYTES_MAX
                && current.len() < CHANGES_PER_COMMAND_MAX;
            if !fits && !current.is_empty() {
                commands.push(std::mem::take(&mut current));
                current_bytes = 0;
            }
            current.push(change);
            current_bytes += encoded.len();
        }
        if !current.is_empty() {
            commands.push(current);
        }
        commands
    }

    /// The subject whose versions it changes.
    fn subject(&self) -> Option<&str> {
        match self {
            Self::Register { subject, .. }
            | Self::Import { place: (subject, _), .. }
            | Self::Delete { subject, .. } => Some(subject),
            Self::Set(..) | Self::Skip(_) => None,
        }
    }
}

impl Schemas {
    /// The state after all `changes`. `seen` is the revision on which the proposer has decided them.
    /// It is `None` for changes that depend on nothing but the rules here.
    pub fn changed(
        &self,
        seen: Option<u64>,
        changes: &[SchemaChange],
    ) -> Result<Self, SchemaRefusal> {
        let mut new = Self { revision: self.revision + 1, ..self.clone() };
        for change in changes {
            if seen.is_some_and(|seen| seen < self.last_revision_affecting(change)) {
                return Err(SchemaRefusal::Stale);
            }
            new.apply(change)?;
        }
        require_at_most(new.bytes, REGISTRY_BYTES_MAX, "bytes")?;
        require_at_most(new.versions.len(), SCHEMA_VERSIONS_MAX, "versions")?;
        require_at_most(new.settings.len(), SCHEMA_VERSIONS_MAX, "configs")?;
        require_at_most(new.last_ids.len(), SCHEMA_CONTEXTS_MAX, "contexts")?;
        new.limit_spent_ids();
        new.check(self);
        Ok(new)
    }

    /// Skips [`ID_JUMP`] ids. A record with an id that this registry has missed then has an unknown
    /// schema, and never a wrong one.
    pub(crate) fn jump_ids(&mut self) {
        self.id_floor = self.id_max().saturating_add(ID_JUMP);
        self.own_ids = None;
        self.revision += 1;
        self.shared_revision = self.revision;
    }

    /// The last revision that bears on the decision for `change`. New versions of other subjects do
    /// not, so that producers which start together do not make each other try again.
    fn last_revision_affecting(&self, change: &SchemaChange) -> u64 {
        let Some(subject) = change.subject() else { return self.shared_revision };
        let of_subject = self.versions_of(subject).map(|(_, version)| version.revision);
        of_subject.fold(self.shared_revision, u64::max)
    }

    fn apply(&mut self, change: &SchemaChange) -> Result<(), SchemaRefusal> {
        match change {
            SchemaChange::Register { subject, schema, normalizes } => {
                let id = self.id_for(context_of(subject), schema, *normalizes)?;
                let place = (Arc::clone(subject), self.next_version(subject)?);
                let version = Version { id, is_deleted: false, revision: self.revision };
                self.add(place, version, schema)?;
            }
            SchemaChange::Import { place, id, is_deleted, schema } => {
                let version = Version { id: *id, is_deleted: *is_deleted, revision: self.revision };
                self.add(place.clone(), version, schema)?;
            }
            SchemaChange::Delete { subject, versions, is_permanent } => {
                // The newest goes first, because it may refer to an older one of its subject.
                for number in versions.iter().rev() {
                    let place = (Arc::clone(subject), *number);
                    if *is_permanent {
                        self.delete_permanently(&place)?;
                    } else {
                        self.delete_softly(&place)?;
                    }
                }
                self.shared_revision = self.revision;
            }
            SchemaChange::Set(scope, settings) => {
                self.replace_settings(scope, settings);
                self.shared_revision = self.revision;
            }
            SchemaChange::Skip(id) => {
                self.id_floor = self.id_floor.max(*id);
                self.own_ids.take_if(|ids| ids.start <= *id);
                self.shared_revision = self.revision;
            }
        }
        Ok(())
    }

    /// The id that the same schema has in `context`, or else the next unused one.
    fn id_for(
        &self,
        context: &str,
        schema: &Schema,
        normalizes: bool,
    ) -> Result<i32, SchemaRefusal> {
        if let Some(known) = self.id_of(context, schema, normalizes) {
            return Ok(known);
        }
        if let Some(ids) = self.own_ids.as_ref().filter(|ids| !ids.is_empty()) {
            return Ok(ids.start);
        }
        let last = self.last_ids.get(context).copied().unwrap_or(self.id_floor);
        successor(last.max(self.id_floor))
    }

    fn next_version(&self, subject: &str) -> Result<i32, SchemaRefusal> {
        let newest = self.versions_of(subject).next();
        successor(newest.map_or(0, |((_, number), _)| *number))
    }

    /// Adds a version, or changes whether an imported one is soft-deleted.
    fn add(
        &mut self,
        place: SubjectVersion,
        version: Version,
        schema: &Arc<Schema>,
    ) -> Result<(), SchemaRefusal> {
        require_at_most(schema.bytes(), SCHEMA_BYTES_MAX, "bytes in a schema")?;
        let id = version.schema_id(&place);
        if self.means_another_schema(&id, schema) {
            return Err(SchemaRefusal::IdTaken(id));
        }
        if self.versions.get(&place).is_some_and(|known| known.id != version.id) {
            return Err(SchemaRefusal::VersionTaken(place));
        }
        for target in schema.needs(&id.context) {
            if self.versions.get(&target).is_none() {
                return Err(SchemaRefusal::NoReference(target));
            }
        }
        self.spent.remove(&id);
        self.pass_own_id(id.number);
        let last = self.last_ids.get(&id.context).map_or(id.number, |last| id.number.max(*last));
        self.last_ids.insert(id.context, last);
        self.insert_version(place, version, schema);
        Ok(())
    }

    /// Whether `id` has another schema than `schema`, or had one before it was deleted.
    fn means_another_schema(&self, id: &SchemaId, schema: &Schema) -> bool {
        let had_another = self.spent.get(id).is_some_and(|identity| *identity != schema.identity);
        let has_another = self.get(id).is_some_and(|known| !known.is_same(schema, true));
        had_another || has_another
    }

    /// A schema whose versions are all soft-deleted does not prevent this.
    fn delete_softly(&mut self, place: &SubjectVersion) -> Result<(), SchemaRefusal> {
        if let Some(by) = self.referrers(place).find(|id| self.has_live_version(id)) {
            return Err(SchemaRefusal::Referenced { place: place.clone(), by: by.clone() });
        }
        if let Some(version) = self.versions.get_mut(place) {
            version.is_deleted = true;
        }
        Ok(())
    }

    /// Any schema with a reference prevents this, because even a soft-deleted one must stay readable.
    fn delete_permanently(&mut self, place: &SubjectVersion) -> Result<(), SchemaRefusal> {
        if let Some(by) = self.referrers(place).next() {
            return Err(SchemaRefusal::Referenced { place: place.clone(), by: by.clone() });
        }
        self.remove_version(place);
        Ok(())
    }

    fn has_live_version(&self, id: &SchemaId) -> bool {
        self.uses(id)
            .filter_map(|place| self.versions.get(place))
            .any(|version| !version.is_deleted)
    }

    /// Forgets the least deleted ids beyond the limit. Only an import could use one of them again.
    fn limit_spent_ids(&mut self) {
        while self.spent.len() > SCHEMA_VERSIONS_MAX
            && let Some((least, _)) = self.spent.first()
        {
            let least = least.clone();
            self.spent.remove(&least);
        }
    }
}

fn require_at_most(count: usize, limit: usize, what: &str) -> Result<(), SchemaRefusal> {
    if count > limit {
        return Err(SchemaRefusal::Limit { limit: limit as u64, what: what.to_owned() });
    }
    Ok(())
}

/// The id or version after `number`. An import can bring the greatest one that there is.
fn successor(number: i32) -> Result<i32, SchemaRefusal> {
    number.checked_add(1).ok_or_else(|| SchemaRefusal::Limit {
        limit: i32::MAX as u64,
        what: "as an id or a version".to_owned(),
    })
}
