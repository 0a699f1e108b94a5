//! What the drives and the bucket have of a segment.
//!
//! This reads the simulated drives directly, so it takes no time and no node notices it. It does not
//! see batches that are only in the write-ahead log.

use std::{collections::BTreeMap, path::PathBuf, rc::Rc, sync::Arc};

use walrus_backup::{names::Object, object::Footer};
use walrus_machines::Drive;
use walrus_metadata::{Metadata, Segment};
use walrus_replication::ProducerTable;
use walrus_types::{NodeId, Offset, batch::crc32c};

use super::{batch::Batch, partition::View};
use crate::{node::Node, operator::drives, run::Run};

/// The intact part of one copy of a segment.
pub(super) struct Stored {
    /// A node or the bucket.
    pub(super) holder: String,
    /// They begin at the base of the segment, and have no gaps.
    pub(super) batches: Vec<Batch>,
    /// The producer state at the end of the sealed segment.
    pub(super) state: Option<ProducerTable>,
}

/// The files of one partition on some nodes.
pub(super) struct Files(Vec<Directory>);

struct Directory {
    node: NodeId,
    drive: Arc<Drive>,
    /// The key is the name of the file.
    paths: BTreeMap<String, PathBuf>,
}

/// The two parts of the URL of a cluster's bucket.
pub(super) struct BucketUrl {
    pub(super) name: String,
    pub(super) prefix: String,
}

impl Files {
    /// The files on the drives of the data directories. A further drive may be out of use.
    pub(super) fn in_data_directories(nodes: &[Rc<Node>], view: &View) -> Self {
        Self::list(nodes, view, 1)
    }

    pub(super) fn on_all_drives(nodes: &[Rc<Node>], view: &View) -> Self {
        Self::list(nodes, view, usize::MAX)
    }

    fn list(nodes: &[Rc<Node>], view: &View, drives_max: usize) -> Self {
        let ending = format!("{}/{}", view.id.topic.0.hyphenated(), view.id.partition.0);
        let mut directories = Vec::new();
        for node in nodes {
            for drive in drives::all_of(node).into_iter().take(drives_max) {
                let mut paths = BTreeMap::new();
                for (path, _bytes) in drive.files() {
                    if path.parent().is_some_and(|parent| parent.ends_with(&ending))
                        && let Some(name) = path.file_name()
                    {
                        let name = name.to_string_lossy().into_owned();
                        paths.insert(name, path);
                    }
                }
                directories.push(Directory { node: node.id, drive, paths });
            }
        }
        Self(directories)
    }

    /// The copies of a segment, also on nodes that the metadata does not list as its replicas.
    pub(super) fn of(&self, segment: Segment<'_>) -> Vec<Stored> {
        let key = segment.key();
        let mut stem = format!("{:020}.{}", key.base.0, key.epoch.0);
        if key.revision > 0 {
            stem = format!("{stem}.r{}", key.revision);
        }
        let mut copies = Vec::new();
        for directory in &self.0 {
            // A failed attempt of compaction may have left other batches under the same name.
            let is_listed = segment.replicas().iter().any(|replica| replica.node == directory.node);
            if key.revision > 0 && !is_listed {
                continue;
            }
            let Directory { drive, paths, .. } = directory;
            let path_of = |extension: &str| paths.get(&format!("{stem}.{extension}"));
            let log = path_of("log").and_then(|path| drive.content(path).ok());
            let Some(log) = log else { continue };
            let file = path_of("state").and_then(|path| drive.content(path).ok());
            copies.push(Stored {
                holder: directory.node.to_string(),
                batches: batches_of(segment, &log),
                state: file.and_then(|file| state_of(segment, payload(&file)?)),
            });
        }
        copies
    }
}

impl Stored {
    /// The object of a sealed segment, if the bucket has it.
    pub(super) fn in_bucket(run: &Run, view: &View, segment: Segment<'_>) -> Option<Self> {
        let BucketUrl { name, prefix } = BucketUrl::of(&view.metadata)?;
        let object = Object::of(&view.metadata, segment.key().of(view.id))?;
        if object.name.is_manifest() {
            return None;
        }
        let content = run.world.bucket(&name).content(&format!("{prefix}/{}", object.name))?;
        let footer = Footer::decode(object.name, &content).ok();
        Some(Self {
            holder: "the bucket".to_owned(),
            batches: batches_of(segment, &content),
            state: footer.and_then(|footer| state_of(segment, &footer.state)),
        })
    }

    pub(super) fn end(&self) -> Option<Offset> {
        self.batches.last().map(Batch::end)
    }
}

impl BucketUrl {
    pub(super) fn of(metadata: &Metadata) -> Option<Self> {
        let (name, prefix) = metadata.bucket()?.url.strip_prefix("s3://")?.split_once('/')?;
        Some(Self { name: name.to_owned(), prefix: prefix.to_owned() })
    }
}

/// No checksum covers the offset and the epoch of a batch, and a file may go on after the seal.
fn batches_of(segment: Segment<'_>, bytes: &[u8]) -> Vec<Batch> {
    let key = segment.key();
    let mut next = key.base;
    let mut batches = Vec::new();
    for batch in Batch::intact(bytes) {
        let is_beyond = segment.end().is_some_and(|end| batch.end() > end);
        if batch.base() != next || batch.header.epoch != key.epoch || is_beyond {
            break;
        }
        next = batch.end();
        batches.push(batch);
    }
    batches
}

/// The payload of a state file, unless it is damaged.
fn payload(file: &[u8]) -> Option<&[u8]> {
    let (header, payload) = file.split_at_checked(24)?;
    if header[16..20] == crc32c(payload).to_le_bytes() { Some(payload) } else { None }
}

/// A node does not use a state with another end either.
fn state_of(segment: Segment<'_>, payload: &[u8]) -> Option<ProducerTable> {
    ProducerTable::decode(payload).ok().filter(|table| Some(table.end()) == segment.end())
}
