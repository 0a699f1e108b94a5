//! Parsed schemas. An id never changes its meaning, so no entry is ever outdated.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use walrus_metadata::schemas::{SchemaId, Schemas};
use walrus_schema::Parsed;

/// The limit for the texts of the cached schemas, with their imports. A full cache is emptied.
const BYTES_MAX: usize = 8 << 20;
/// An entry counts as at least this size, which also limits the number of entries.
const ENTRY_BYTES_MIN: usize = 8 << 10;

/// A schema, or why it cannot be used. A failure is cached too, or each record would repeat it.
type Entry = Result<Arc<Parsed>, String>;

/// The parsed schemas that all topics share.
#[derive(Debug, Default)]
pub(super) struct Cache(Mutex<Contents>);

#[derive(Debug, Default)]
struct Contents {
    entries: BTreeMap<SchemaId, Entry>,
    /// The sum of the sizes with which the entries count.
    bytes: usize,
}

impl Cache {
    /// Returns a schema, and parses it if it is not cached. An error continues a sentence that
    /// begins with "the key" or "the value".
    pub(super) fn get(&self, schemas: &Schemas, id: &SchemaId) -> Entry {
        if let Some(entry) = self.0.lock().entries.get(id) {
            return entry.clone();
        }
        // This failure is not cached, because the schema may be registered later.
        let Some(schema) = schemas.get(id) else {
            return Err(format!("has schema {id}, which does not exist"));
        };
        let entry = walrus_registry::parsed(schemas, &id.context, schema)
            .map(Arc::new)
            .map_err(|why| format!("has schema {id}, which cannot be used: {why}"));
        self.insert(id, &entry);
        entry
    }

    fn insert(&self, id: &SchemaId, entry: &Entry) {
        let mut contents = self.0.lock();
        if contents.bytes > BYTES_MAX {
            *contents = Contents::default();
        }
        contents.bytes += entry.as_ref().map_or(0, |parsed| parsed.bytes).max(ENTRY_BYTES_MIN);
        contents.entries.insert(id.clone(), entry.clone());
    }
}
