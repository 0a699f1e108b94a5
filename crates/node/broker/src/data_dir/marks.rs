//! The file `marks`: how far a node has come, from feature level 5 on.
//!
//! Each directory that an operator can restore by itself has a copy: that of the node, that of each
//! disk's segments, and that of a write-ahead log on a device of its own. The newest copy says which
//! copy each of the others has had, so the directories are witnesses for each other (M22).

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use walrus_controller::history::{Mark, Past};
use walrus_types::{BrokerEpoch, ClusterId, ReplicaId, planted};

use super::{
    DataDirError,
    slots::{Found, SlotFile},
};

/// A slot has room for the copies on the greatest number of disks.
const FILE: SlotFile = SlotFile { name: "marks", slot_bytes: 8 << 10 };
/// The longest reason of a doubt that is saved.
const WHY_BYTES_MAX: usize = 1024;
/// A node skips this many broker epochs when it does not know which ones it has used.
pub(super) const BROKER_EPOCH_JUMP: u64 = 1_000;

/// A directory with a copy. The ids are those of disks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum MarkDirectory {
    Node,
    Segments(Uuid),
    Log(Uuid),
}

/// The contents of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    pub(crate) owner: ReplicaId,
    pub(crate) cluster: ClusterId,
    /// Rises with every write of the copies.
    pub(crate) sequence: u64,
    /// The sequence number that was durable in each place before this write.
    pub(crate) copies: BTreeMap<MarkDirectory, u64>,
    pub(crate) past: Past,
    /// The metadata log has had this entry.
    pub metadata_index: u64,
    /// Whether another node can send the metadata again.
    pub has_other_voters: bool,
    pub doubt: Doubt,
}

/// What a node has to prove, because its disk has gone back in time. The default is nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Doubt {
    /// The first evidence, for the operator.
    pub why: String,
    /// It may have forgotten votes and entries of the metadata log.
    pub metadata: bool,
    /// Its metadata log contradicts that of the others, and has to be set aside.
    pub is_forked: bool,
    /// Its replicas may lack records.
    pub records: bool,
    /// The greatest mark that a witness remembers and this disk has not passed. The next broker epoch
    /// that the cluster registers starts over behind it.
    pub(crate) abandoned: Option<Mark>,
}

impl Doubt {
    pub fn is_any(&self) -> bool {
        self.metadata || self.records || self.abandoned.is_some()
    }

    pub(crate) fn of_records(why: String) -> Self {
        Self { why, records: true, ..Self::default() }
    }

    pub(crate) fn of_metadata(why: String) -> Self {
        Self { why, metadata: true, ..Self::default() }
    }

    pub(crate) fn add(&mut self, new: Self) {
        if !self.is_any() {
            self.why = new.why;
            self.why.truncate(self.why.floor_char_boundary(WHY_BYTES_MAX));
        }
        self.metadata |= new.metadata;
        self.is_forked |= new.is_forked;
        self.records |= new.records;
        self.abandoned = self.abandoned.max(new.abandoned);
    }
}

impl Marks {
    pub(crate) fn new(owner: ReplicaId, cluster: ClusterId) -> Self {
        Self {
            owner,
            cluster,
            sequence: 0,
            copies: BTreeMap::new(),
            past: Past::default(),
            metadata_index: 0,
            has_other_voters: false,
            doubt: Doubt::default(),
        }
    }

    /// The newer one of the two copies in the directory of a node.
    pub fn of_node(dir: &Path) -> Option<Self> {
        Self::newest(copies_in(dir).map(|place| Self::read(&place)))
    }

    /// The same for a start. Without a copy that only could not be flushed, the node would take its
    /// directory for an old one.
    pub(super) fn for_start(dir: &Path) -> Result<Option<Self>, DataDirError> {
        let mut copies = Vec::new();
        for place in copies_in(dir) {
            let found = Self::read(&place);
            if let Found::NotFlushed(kind) = found {
                let path = place.join(FILE.name);
                return Err(DataDirError::Io { what: "flush", path, error: kind.into() });
            }
            copies.push(found);
        }
        Ok(Self::newest(copies))
    }

    fn newest(copies: impl IntoIterator<Item = Found<Self>>) -> Option<Self> {
        let mut newest: Option<Self> = None;
        for found in copies {
            let Found::Intact(_, copy) = found else { continue };
            let is_newer =
                |known: &Self| known.owner == copy.owner && known.sequence < copy.sequence;
            if newest.as_ref().is_none_or(is_newer) {
                newest = Some(copy);
            }
        }
        newest
    }

    /// Makes what a stopped node has the new truth, after `walrusd recover`. No witness can object to
    /// it any more, and the node uses none of the broker epochs up to `last` again.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn start_over(
        dir: &Path,
        owner: ReplicaId,
        cluster: ClusterId,
        last: BrokerEpoch,
    ) -> io::Result<()> {
        let old = Self::of_node(dir).filter(|old| old.owner == owner);
        let old = old.unwrap_or_else(|| Self::new(owner, cluster));
        let last = last.max(old.last_broker_epoch());
        let new = Self {
            // Copies on further disks may be newer than those here, and must not count any more.
            sequence: old.sequence.saturating_add(u32::MAX.into()),
            past: Past::starting_with(BrokerEpoch(last.0.saturating_add(BROKER_EPOCH_JUMP))),
            ..Self::new(owner, cluster)
        };
        new.write(dir)?;
        new.write(&dir.join("user_data"))
    }

    /// Gives a node that has lost all copies new ones, by which it is unproven. `last` is its broker
    /// epoch in its own metadata, which may be old.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn replace_lost(
        dir: &Path,
        owner: ReplicaId,
        cluster: ClusterId,
        last: BrokerEpoch,
        has_other_voters: bool,
    ) -> io::Result<()> {
        let why = "it has lost its marks together with its identity".to_owned();
        let new = Self {
            sequence: 1,
            past: Past::starting_with(BrokerEpoch(last.0.saturating_add(BROKER_EPOCH_JUMP))),
            has_other_voters,
            doubt: Doubt { metadata: has_other_voters, ..Doubt::of_records(why) },
            ..Self::new(owner, cluster)
        };
        new.write(dir)
    }

    /// The last broker epoch that the node is known to have registered.
    pub(crate) fn last_broker_epoch(&self) -> BrokerEpoch {
        let last = self.past.mark().max(self.doubt.abandoned);
        last.map_or(BrokerEpoch(0), |mark| mark.broker_epoch)
    }

    /// Whether a place lacks a copy that was durable there. The directory of the node has no
    /// records, and the metadata log is checked by its index.
    pub(crate) fn is_set_back(&self, place: MarkDirectory, found: &Found<Self>) -> bool {
        let Some(durable) = self.copies.get(&place) else { return false };
        match (place, found) {
            _ if planted::is("own-disks-no-witnesses") => false,
            // A log that has moved gets a new directory, and a missing log is noticed without this.
            (MarkDirectory::Node, _)
            | (_, Found::Damaged | Found::NotFlushed(_))
            | (MarkDirectory::Log(_), Found::Missing) => false,
            (_, Found::Missing) => true,
            (_, Found::Intact(sequence, _)) => sequence < durable,
        }
    }

    pub(crate) fn read(dir: &Path) -> Found<Self> {
        FILE.read(dir)
    }

    pub(crate) fn write(&self, dir: &Path) -> io::Result<()> {
        FILE.write(dir, self.sequence, self)
    }
}

fn copies_in(dir: &Path) -> [PathBuf; 2] {
    [dir.to_owned(), dir.join("user_data")]
}
