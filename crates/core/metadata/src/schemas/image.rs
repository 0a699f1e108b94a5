//! The registry in a snapshot. Its indexes are left out, and are built again when it is read.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{
    schema::{Digest, Schema, SchemaId, SubjectVersion},
    state::{Schemas, Settings, Version},
};
use crate::map::Map;

/// The stored fields of [`Schemas`]. They are encoded in this order, so it must not change.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Image {
    schemas: Vec<(SchemaId, Arc<Schema>)>,
    versions: Vec<(SubjectVersion, Version)>,
    settings: Vec<(String, Arc<Settings>)>,
    spent: Vec<(SchemaId, Digest)>,
    last_ids: Vec<(Box<str>, i32)>,
    id_floor: i32,
    revision: u64,
    shared_revision: u64,
}

impl Schemas {
    pub(crate) fn image(&self) -> Image {
        Image {
            schemas: entries(&self.schemas),
            versions: entries(&self.versions),
            settings: entries(&self.settings),
            spent: entries(&self.spent),
            last_ids: entries(&self.last_ids),
            id_floor: self.id_floor,
            revision: self.revision,
            shared_revision: self.shared_revision,
        }
    }

    /// Builds the state from its stored form.
    ///
    /// # Errors
    /// The invariant that the image breaks.
    pub(crate) fn from_image(image: Image) -> Result<Self, &'static str> {
        let mut state = Self {
            spent: Map::from_iter(image.spent),
            last_ids: Map::from_iter(image.last_ids),
            id_floor: image.id_floor,
            revision: image.revision,
            shared_revision: image.shared_revision,
            ..Self::default()
        };
        let schemas = BTreeMap::from_iter(image.schemas);
        for (place, version) in image.versions {
            let schema =
                schemas.get(&version.schema_id(&place)).ok_or("a version has no schema")?;
            state.insert_version(place, version, schema);
        }
        for (scope, settings) in image.settings {
            state.replace_settings(&scope, &settings);
        }
        state.verify()?;
        Ok(state)
    }
}

fn entries<K: Clone, V: Clone>(map: &Map<K, V>) -> Vec<(K, V)> {
    map.iter().map(|(key, value)| (key.clone(), value.clone())).collect()
}
