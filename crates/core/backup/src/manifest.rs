//! A manifest: the object of a folded entry of a chain. It is only a footer (`footer.rs`), which
//! lists the entries. Its name has its digest, so it never changes.

use std::collections::BTreeMap;

use walrus_metadata::{Archived, Chain, Digest, FOLDED, Metadata, SegmentKey};
use walrus_types::{TopicPartition, hash::Hasher};

use crate::{
    footer::{self, Damage},
    names::{Object, ObjectName},
};

/// A manifest that is to be written.
#[derive(Debug)]
pub struct Manifest {
    /// The entry that replaces the listed ones in the chain.
    pub entry: Archived,
    pub name: ObjectName,
    pub bytes: Vec<u8>,
}

impl Manifest {
    /// The manifests by which a chain can be shortened.
    pub fn due(
        metadata: &Metadata,
        id: TopicPartition,
        chain: &Chain,
    ) -> impl Iterator<Item = Self> {
        chain.foldable().filter_map(move |listed| {
            let bytes = footer::encode(&listed);
            let entry = Archived::folded(&listed, digest(&bytes), metadata.bucket()?.own_number())?;
            let name = Object::in_chain(metadata, id, chain, entry.key, &entry.sealed())?.name;
            Some(Self { entry, name, bytes })
        })
    }
}

fn digest(bytes: &[u8]) -> Digest {
    let mut hasher = Hasher::default();
    hasher.write(bytes);
    hasher.finish().into()
}

/// What a manifest lists.
///
/// # Errors
/// The bytes are not those that its name says.
pub fn decode(name: ObjectName, bytes: &[u8]) -> Result<Vec<Archived>, Damage> {
    if digest(bytes) != name.digest {
        return Err(Damage("it has another digest"));
    }
    let listed: Vec<Archived> = footer::decode(bytes)?;
    if listed.len() != FOLDED {
        return Err(Damage("it is no manifest"));
    }
    Ok(listed)
}

/// The entries that should be unfolded now: the oldest one, or all if the topic's compaction or
/// retention has to see every segment.
pub fn to_unfold(chain: &Chain, needs_all: bool) -> impl Iterator<Item = SegmentKey> {
    let looked_at = chain.remote().take(if needs_all { usize::MAX } else { 1 });
    looked_at.filter(|(_, sealed)| sealed.is_folded()).map(|(key, _)| *key)
}

/// Manifests that were read, each with its entries and their objects.
#[derive(Debug, Default)]
pub struct Manifests(BTreeMap<ObjectName, Vec<(Archived, Object)>>);

impl Manifests {
    /// Adds a manifest of the partition `id`. Returns the names of the manifests that it lists.
    pub fn add(
        &mut self,
        metadata: &Metadata,
        id: TopicPartition,
        name: ObjectName,
        listed: &[Archived],
    ) -> Vec<ObjectName> {
        let with_object = |entry: &Archived| {
            let chain = metadata.partition(id)?;
            let object = Object::in_chain(metadata, id, chain, entry.key, &entry.sealed())?;
            Some((*entry, object))
        };
        let listed = self.0.entry(name).or_insert(listed.iter().filter_map(with_object).collect());
        listed.iter().map(|(_, object)| object.name).filter(ObjectName::is_manifest).collect()
    }

    /// The entries of a manifest, if it was read.
    pub fn listed(&self, name: &ObjectName) -> Option<Vec<Archived>> {
        Some(self.0.get(name)?.iter().map(|(entry, _)| *entry).collect())
    }

    /// `object`, and all that it lists, as far as the manifests were read.
    pub fn with_listed(&self, object: Object) -> impl Iterator<Item = Object> {
        let mut stack = vec![object];
        std::iter::from_fn(move || {
            let next = stack.pop()?;
            if let Some(listed) = self.0.get(&next.name) {
                // The oldest entry goes on top, so that objects come in the order of their offsets.
                stack.extend(listed.iter().rev().map(|(_, object)| *object));
            }
            Some(next)
        })
    }
}
