//! Parsed schemas. An id never changes its meaning, so no entry is ever outdated.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use walrus_metadata::schemas::{SchemaId, Schemas};
use walrus_schema::Parsed;

/// The limit for the memory of the cached schemas on a large machine.
pub(super) const MEMORY_BYTES_MAX: u64 = 128 << 20;
/// An entry counts as at least this size, which also limits the number of entries.
const ENTRY_BYTES_MIN: usize = 32 << 10;

/// A schema, or why it cannot be used. A failure is cached too, or each record would repeat it.
type Entry = Result<Arc<Parsed>, String>;

/// The parsed schemas that all topics share. Those that were used longest ago make room.
#[derive(Debug)]
pub(super) struct Cache {
    contents: Mutex<Contents>,
    /// A thread holds this while it parses, because a large schema takes much memory for that.
    parsing: Mutex<()>,
}

#[derive(Debug, Default)]
struct Contents {
    slots: BTreeMap<SchemaId, Slot>,
    /// The sum of the sizes of the slots.
    bytes: usize,
    bytes_max: usize,
    /// Counts the uses of all slots.
    uses: u64,
}

#[derive(Debug)]
struct Slot {
    entry: Entry,
    bytes: usize,
    last_use: u64,
}

impl Cache {
    pub(super) fn new(bytes_max: u64) -> Self {
        let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        let contents = Contents { bytes_max, ..Contents::default() };
        Self { contents: Mutex::new(contents), parsing: Mutex::default() }
    }

    pub(super) fn bytes(&self) -> usize {
        self.contents.lock().bytes
    }

    /// Returns a schema, and parses it if it is not cached, which blocks. An error continues a
    /// sentence that begins with "the key" or "the value".
    pub(super) fn get(&self, schemas: &Schemas, id: &SchemaId) -> Entry {
        if let Some(entry) = self.contents.lock().get(id) {
            return entry;
        }
        // This failure is not cached, because the schema may be registered later.
        let Some(schema) = schemas.get(id) else {
            return Err(format!("has schema {id}, which does not exist"));
        };
        let _turn = self.parsing.lock();
        // The thread that had the turn before may have parsed the same schema.
        if let Some(entry) = self.contents.lock().get(id) {
            return entry;
        }
        let entry = walrus_registry::parsed(schemas, &id.context, schema)
            .map(Arc::new)
            .map_err(|why| format!("has schema {id}, which cannot be used: {why}"));
        let bytes = entry.as_ref().map_or(0, |parsed| parsed.memory_bytes());
        let evicted = self.contents.lock().insert(id.clone(), entry.clone(), bytes);
        // Freeing a large schema takes time, for which the other threads need not wait.
        drop(evicted);
        entry
    }
}

impl Contents {
    fn get(&mut self, id: &SchemaId) -> Option<Entry> {
        let slot = self.slots.get_mut(id)?;
        self.uses += 1;
        slot.last_use = self.uses;
        Some(slot.entry.clone())
    }

    /// Adds an id that is absent, and returns the slots that have made room. An entry beyond the
    /// limit stays alone, because otherwise each batch would parse it again.
    fn insert(&mut self, id: SchemaId, entry: Entry, bytes: usize) -> Vec<Slot> {
        let bytes = bytes.max(ENTRY_BYTES_MIN);
        let mut evicted = Vec::new();
        while self.bytes + bytes > self.bytes_max
            && let Some(slot) = self.remove_oldest()
        {
            evicted.push(slot);
        }
        self.uses += 1;
        self.bytes += bytes;
        self.slots.insert(id, Slot { entry, bytes, last_use: self.uses });
        evicted
    }

    fn remove_oldest(&mut self) -> Option<Slot> {
        let (oldest, _) = self.slots.iter().min_by_key(|(_, slot)| slot.last_use)?;
        let oldest = oldest.clone();
        let slot = self.slots.remove(&oldest)?;
        self.bytes -= slot.bytes;
        Some(slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_schemas_that_were_used_longest_ago_make_room() {
        let id = |number| SchemaId::new("", number);
        let cached = |contents: &Contents| -> Vec<i32> {
            contents.slots.keys().map(|id| id.number).collect()
        };
        let bytes_max = 1 << 20;
        let mut contents = Contents { bytes_max, ..Contents::default() };
        for number in 1..=2 {
            contents.insert(id(number), Err(String::new()), bytes_max / 2);
        }
        assert!(contents.get(&id(1)).is_some());
        contents.insert(id(3), Err(String::new()), 0);
        assert_eq!(cached(&contents), [1, 3]);
        contents.insert(id(4), Err(String::new()), bytes_max + 1);
        assert_eq!(cached(&contents), [4]);
        contents.insert(id(5), Err(String::new()), 0);
        assert_eq!((cached(&contents), contents.bytes), (vec![5], ENTRY_BYTES_MIN));
    }
}
