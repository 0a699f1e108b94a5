//! The names in a bucket. Each cluster has a folder:
//!
//! ```text
//!  <cluster id>/claims/<number>            who may write and delete here; the highest one counts
//!  <cluster id>/alive                      written again every minute
//!  <cluster id>/meta/<metadata index>      a snapshot of the metadata
//!  <cluster id>/seg/<topic id>/<partition>/<base>.<epoch>.<revision>.<digest>
//!                                          with revision 4294967295: a manifest
//!  <cluster id>/tails/<time>.<node>.<random>
//!  <cluster id>/purged/<topic id>          the objects of this deleted topic must go now
//! ```
//!
//! The name of a segment determines its records, so any replica may upload it, twice or late.

use std::{collections::BTreeSet, fmt};

use walrus_metadata::{Chain, Digest, Metadata, Sealed, Segment as Link, SegmentKey};
use walrus_types::{
    ClusterId, Epoch, Offset, PartitionIndex, SegmentId, TopicId, TopicPartition, planted,
};

/// The revision in the name of a manifest. The rest of that name is like that of its first segment.
const MANIFEST_REVISION: u32 = u32::MAX;

/// The parts of a cluster's folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Area {
    Claims,
    Snapshots,
    Segments,
    Tails,
    Purged,
}

impl Area {
    /// The start of the names in this area of a cluster's folder.
    pub fn of(self, folder: ClusterId) -> String {
        let name = match self {
            Self::Claims => "claims",
            Self::Snapshots => "meta",
            Self::Segments => "seg",
            Self::Tails => "tails",
            Self::Purged => "purged",
        };
        format!("{folder}/{name}")
    }

    /// The name of a claim or a snapshot. Names sort as their numbers do.
    pub fn numbered(self, folder: ClusterId, number: u64) -> String {
        format!("{}/{number:020}", self.of(folder))
    }
}

/// The object whose time shows that a cluster runs.
pub fn alive(folder: ClusterId) -> String {
    format!("{folder}/alive")
}

/// The folders in which the objects of a chain can be.
pub fn folders_of(metadata: &Metadata, id: TopicPartition, chain: &Chain) -> BTreeSet<String> {
    let mut folders = BTreeSet::new();
    let Some(bucket) = metadata.bucket() else { return folders };
    for cluster in &bucket.folders {
        let area = Area::Segments.of(*cluster);
        for topic in owners(id, chain) {
            folders.insert(format!("{area}/{topic}/{}", id.partition));
        }
    }
    folders
}

/// The topics under whose ids the objects of a chain can be: its earlier owners, and its own.
pub(crate) fn owners(id: TopicPartition, chain: &Chain) -> impl Iterator<Item = TopicId> {
    chain.inherited().iter().map(|inherited| inherited.topic).chain([id.topic])
}

/// The part of a name after its last slash.
pub fn last_part(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or(name)
}

/// The name of a segment's object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectName {
    /// The cluster that uploaded it.
    pub folder: ClusterId,
    /// The segment, with the id of the topic that owned it at the upload.
    pub segment: SegmentId,
    pub digest: Digest,
}

impl ObjectName {
    pub const fn is_manifest(&self) -> bool {
        self.segment.revision == MANIFEST_REVISION
    }

    /// The least name for a segment from `base` on.
    pub(crate) fn first(folder: ClusterId, id: TopicPartition, base: Offset) -> Self {
        Self { folder, segment: SegmentId::original(id, base, Epoch(i32::MIN)), digest: 0.into() }
    }

    /// Whether the chain of its own partition has it, or may have it in a manifest.
    pub fn is_recorded_in(&self, metadata: &Metadata) -> bool {
        let SegmentId { partition: id, base, .. } = self.segment;
        let Some(chain) = metadata.partition(id) else { return false };
        match chain.segment_at(base) {
            Some(Link::Sealed(_, sealed)) if sealed.is_folded() => self.may_be_listed(id, chain),
            _ => Object::of(metadata, self.segment).is_some_and(|object| object.name == *self),
        }
    }

    /// Whether a manifest of this chain, with these offsets, can list the name.
    pub(crate) fn may_be_listed(&self, id: TopicPartition, chain: &Chain) -> bool {
        let SegmentId { partition, base, epoch, revision } = self.segment;
        let owner = chain.earlier_owner(SegmentKey::original(base, epoch)).unwrap_or(id.topic);
        owner == partition.topic && (revision == 0 || self.is_manifest())
    }

    /// `None` for every name that Walrus would not write.
    pub fn parse(name: &str) -> Option<Self> {
        let parts: Vec<&str> = name.splitn(9, ['/', '.']).collect();
        let [folder, _, topic, partition, base, epoch, revision, digest] = parts[..] else {
            return None;
        };
        let partition = TopicPartition {
            topic: TopicId::parse(topic)?,
            partition: PartitionIndex(partition.parse().ok()?),
        };
        let base = Offset(base.parse().ok()?);
        let epoch = Epoch(epoch.parse().ok()?);
        let segment = SegmentId { partition, base, epoch, revision: revision.parse().ok()? };
        let digest = u128::from_str_radix(digest, 16).ok()?.into();
        let parsed = Self { folder: ClusterId::parse(folder)?, segment, digest };
        (parsed.to_string() == name).then_some(parsed)
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SegmentId { partition: TopicPartition { topic, partition }, base, epoch, revision } =
            self.segment;
        let area = Area::Segments.of(self.folder);
        let base = base.0;
        let digest = self.digest;
        let digest = if planted::is("digest-not-in-name") { 0.into() } else { digest };
        write!(f, "{area}/{topic}/{partition}/{base:020}.{}.{revision}.{digest}", epoch.0)
    }
}

/// A segment or a manifest in the bucket, as the metadata records it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Object {
    pub name: ObjectName,
    pub end: Offset,
    /// The length of its batches, or of those that it lists.
    pub bytes: u64,
}

impl Object {
    /// `None` if the segment is not in the chain, or not in the bucket.
    pub fn of(metadata: &Metadata, id: SegmentId) -> Option<Self> {
        let chain = metadata.partition(id.partition)?;
        let key = id.into();
        Self::in_chain(metadata, id.partition, chain, key, chain.sealed().get(&key)?)
    }

    /// The object that an upload of the segment would have, if the metadata records none. The bucket
    /// may have it all the same: an object that was missing may have been put back.
    pub fn unrecorded(metadata: &Metadata, id: SegmentId) -> Option<Self> {
        let chain = metadata.partition(id.partition)?;
        let key = id.into();
        let sealed = chain.sealed().get(&key)?;
        if sealed.folder > 0 {
            return None;
        }
        let uploaded = Sealed { folder: metadata.bucket()?.own_number(), ..sealed.clone() };
        Self::in_chain(metadata, id.partition, chain, key, &uploaded)
    }

    /// The object of the entry that has `offset`.
    pub fn at(
        metadata: &Metadata,
        id: TopicPartition,
        chain: &Chain,
        offset: Offset,
    ) -> Option<Self> {
        let Link::Sealed(key, sealed) = chain.segment_at(offset)? else { return None };
        Self::in_chain(metadata, id, chain, key, sealed)
    }

    /// The object of an entry of `chain`. `None` if the entry is not in the bucket.
    pub fn in_chain(
        metadata: &Metadata,
        id: TopicPartition,
        chain: &Chain,
        key: SegmentKey,
        sealed: &Sealed,
    ) -> Option<Self> {
        let folder = metadata.bucket()?.folder(sealed.folder)?;
        let topic = chain.earlier_owner(key).unwrap_or(id.topic);
        let revision = if sealed.is_folded() { MANIFEST_REVISION } else { key.revision };
        let segment = SegmentKey { revision, ..key }.of(TopicPartition { topic, ..id });
        let name = ObjectName { folder, segment, digest: sealed.digest? };
        Some(Self { name, end: sealed.end, bytes: sealed.bytes })
    }

    /// All objects that the metadata records, each with the segment that names it.
    pub fn all(metadata: &Metadata) -> impl Iterator<Item = (SegmentId, Self)> {
        metadata.partitions().flat_map(|(id, chain)| Self::all_in(metadata, id, chain))
    }

    /// The objects that one chain records, each with the segment that names it.
    pub fn all_in(
        metadata: &Metadata,
        id: TopicPartition,
        chain: &Chain,
    ) -> impl Iterator<Item = (SegmentId, Self)> {
        chain.sealed().iter().filter_map(move |(key, sealed)| {
            Some((key.of(id), Self::in_chain(metadata, id, chain, *key, sealed)?))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_walrus_writes_are_segments() {
        let good = "AAAAAAAAAAAAAAAAAAAAAA/seg/_-7u7u7u7u7u7u7u7u7u7g/3/00000000000000000042.7.0.\
                    000000000000000000000000000000ff";
        let name = ObjectName::parse(good).unwrap();
        assert_eq!((name.segment.base, name.segment.epoch), (Offset(42), Epoch(7)));
        for (from, to) in [("seg", "meta"), ("/3/", "/03/"), ("ff", "ff#1"), ("7g/", "7h/")] {
            assert_eq!(ObjectName::parse(&good.replace(from, to)), None, "{to}");
        }
    }
}
