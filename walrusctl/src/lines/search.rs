//! Which records `consume` shows.

use super::shape::Parts;
use std::collections::HashMap;

use walrus_kafka_client::{Filter, Page, Record};
use walrus_schema_client::{Part, unquoted};

/// The memory for the keys of `--latest`, and what each takes beside its bytes.
const KEYS_BYTES_MAX: usize = 1 << 30;
const ENTRY_BYTES: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Search {
    pub filter: Filter,
    pub newest: Option<Newest>,
}

/// The last offset of each key in each partition.
#[derive(Debug, Default)]
pub(crate) struct Newest {
    offsets: HashMap<i32, HashMap<Box<[u8]>, i64>>,
    bytes: usize,
}

impl Search {
    pub(crate) fn is_for_all(&self) -> bool {
        self.filter.is_empty() && self.newest.is_none()
    }

    pub(super) fn wants(&self, partition: i32, record: &Record<'_>, shown: &Parts) -> bool {
        let key = shown.key(record).map(|it| if shown.has_key() { unquoted(it) } else { it });
        let last = |newest: &Newest| newest.offsets.get(&partition)?.get(record.key?).copied();
        self.newest
            .as_ref()
            .is_none_or(|it| record.value.is_some() && last(it) == Some(record.offset.0))
            && self.filter.wants_parts(key, shown.value(record), || record.headers().flatten())
    }
}

impl Newest {
    /// Notes the keys of a page, or only one key. Returns false when there are too many.
    pub(crate) fn add(
        &mut self,
        page: &Page,
        only: Option<&str>,
    ) -> Result<bool, walrus_kafka_client::Error> {
        let offsets = self.offsets.entry(page.partition).or_default();
        page.visit(|record, _| {
            if let Some(key) = record.key.filter(|key| {
                only.is_none_or(|only| {
                    only.as_bytes() == *key
                        || Part::Key.split(key, record.headers().flatten()).is_some()
                })
            }) && offsets.insert(key.into(), record.offset.0).is_none()
            {
                self.bytes += key.len() + ENTRY_BYTES;
            }
            true
        })?;
        Ok(self.bytes <= KEYS_BYTES_MAX)
    }
}
