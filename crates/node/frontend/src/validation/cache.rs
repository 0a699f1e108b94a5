//! Parsed schemas. An id never changes its meaning, so no entry is ever outdated.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use walrus_metadata::schemas::{SchemaId, Schemas};
use walrus_schema::Parsed;

/// Of the texts, with their imports. A full cache starts again.
const BYTES_MAX: usize = 8 << 20;
const ENTRY_BYTES_MIN: usize = 8 << 10;

/// A failure is kept too, or each record would repeat it.
type Entry = Result<Arc<Parsed>, String>;

#[derive(Debug, Default)]
pub(super) struct Cache(Mutex<(usize, BTreeMap<SchemaId, Entry>)>);

impl Cache {
    pub(super) fn get(&self, schemas: &Schemas, id: &SchemaId) -> Entry {
        if let Some(known) = self.0.lock().1.get(id) {
            return known.clone();
        }
        let schema =
            schemas.get(id).ok_or_else(|| format!("has schema {id}, which does not exist"))?;
        let entry = walrus_registry::parsed(schemas, &id.context, schema).map(Arc::new);
        let entry = entry.map_err(|why| format!("has schema {id}, which cannot be used: {why}"));
        let (bytes, all) = &mut *self.0.lock();
        if *bytes > BYTES_MAX {
            (*bytes, *all) = Default::default();
        }
        *bytes += entry.as_ref().map_or(0, |it| it.bytes).max(ENTRY_BYTES_MIN);
        all.insert(id.clone(), entry.clone());
        entry
    }
}
