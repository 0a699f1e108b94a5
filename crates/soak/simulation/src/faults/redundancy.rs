//! Whether all segments have their replicas, by the metadata and by the files on the drives.
//!
//! The metadata alone is not enough: it also lists a replica that still copies its segment.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use walrus_machines::Drive;
use walrus_metadata::Metadata;
use walrus_types::{SegmentId, batch};

use crate::{
    census,
    cluster::Cluster,
    node::Node,
    operator::{
        act::{eventually, metadata, some_metadata},
        drives,
        nodes::is_active,
    },
    outcome::{Failure, Rule},
    run::Run,
    scenario::faults::FileKind,
};

/// The files on the drives of a node at one moment, by the last three parts of their paths.
pub(super) struct Files(BTreeMap<PathBuf, File>);

pub(super) struct File {
    pub(super) drive: Arc<Drive>,
    pub(super) path: PathBuf,
    pub(super) bytes: u64,
}

/// Which bytes of a log count.
#[derive(Clone, Copy)]
enum Measure {
    Length,
    IntactBatches,
}

impl Files {
    pub(super) fn of(node: &Node) -> Self {
        let mut files = BTreeMap::new();
        for drive in drives::all_of(node) {
            if drive.faults().is_broken {
                continue;
            }
            for (path, bytes) in drive.files() {
                if census::is_in_quarantine(&path) {
                    continue;
                }
                files.insert(name_of(&path), File { drive: Arc::clone(&drive), path, bytes });
            }
        }
        Self(files)
    }

    pub(super) fn get(&self, id: SegmentId, kind: FileKind) -> Option<&File> {
        let extension = match kind {
            FileKind::Log => "log",
            FileKind::Index => "index",
            FileKind::State => "state",
        };
        self.named(&segment_file(id, extension))
    }

    pub(super) fn named(&self, name: &Path) -> Option<&File> {
        self.0.get(name)
    }
}

/// The last three parts of a path, which are the same for all replicas of a segment.
pub(super) fn name_of(path: &Path) -> PathBuf {
    path.iter().skip(path.iter().count().saturating_sub(3)).collect()
}

/// The last three parts of the path. The names are those of `storage/src/store/segment/path.rs`.
pub(crate) fn segment_file(id: SegmentId, extension: &str) -> PathBuf {
    let revision = if id.revision > 0 { format!(".r{}", id.revision) } else { String::new() };
    let directory = format!("{}/{}", id.partition.topic.0, id.partition.partition.0);
    format!("{directory}/{:020}.{}{revision}.{extension}", id.base.0, id.epoch.0).into()
}

impl File {
    pub(super) fn content(&self) -> Option<Vec<u8>> {
        self.drive.content(&self.path).ok()
    }

    fn measure(&self, measure: Measure) -> u64 {
        match measure {
            Measure::Length => self.bytes,
            Measure::IntactBatches => intact_bytes(&self.content().unwrap_or_default()) as u64,
        }
    }
}

/// The length of a log up to its first hole or damaged batch.
pub(super) fn intact_bytes(log: &[u8]) -> usize {
    let mut end = 0;
    while let Ok(header) = batch::check_crc(&log[end..]) {
        end += header.batch_bytes;
    }
    end
}

/// Waits until all nodes are active and all segments have their replicas. Returns that metadata.
pub(super) async fn complete(run: &Run) -> Result<Arc<Metadata>, Failure> {
    let earlier = some_metadata(run).await?;
    let attempt = async || {
        let metadata = metadata(run).await?;
        check_metadata(&run.cluster, &metadata)?;
        check_files(&run.cluster, &metadata, &earlier, Measure::Length)?;
        Ok(metadata)
    };
    eventually(run, Rule::Recovery, "all segments have their replicas", attempt).await
}

/// Waits until each node has the records of all sealed segments for which the metadata lists it.
/// Clients notice an incomplete replica only when the other ones are lost.
pub(crate) async fn replicas_have_their_files(run: &Run) -> Result<(), Failure> {
    let earlier = some_metadata(run).await?;
    // A flipped bit may leave damage that only a read or the next scrub finds.
    let measure = if run.was_damaged() { Measure::Length } else { Measure::IntactBatches };
    let attempt = async || {
        let metadata = metadata(run).await?;
        check_files(&run.cluster, &metadata, &earlier, measure)
    };
    eventually(run, Rule::Recovery, "all listed replicas are complete", attempt).await
}

/// Whether each node has all sealed segments that it had to have `earlier`, with intact batches.
pub(crate) async fn check_intact(cluster: &Cluster, earlier: &Metadata) -> Result<(), String> {
    let metadata = cluster.metadata().await.ok_or("no node serves")?;
    check_files(cluster, &metadata, earlier, Measure::IntactBatches)
}

fn check_metadata(cluster: &Cluster, metadata: &Metadata) -> Result<(), String> {
    let nodes = cluster.nodes();
    if let Some(node) = nodes.iter().find(|node| !is_active(metadata, node.id)) {
        return Err(format!("{} is not active", node.id));
    }
    for topic in metadata.topics() {
        let wanted = usize::from(topic.replicas_target).min(nodes.len());
        for (index, chain) in topic.partitions() {
            let mut replicas = vec![chain.open().replicas.len()];
            for (_, sealed) in chain.sealed() {
                if sealed.bytes > 0 && sealed.folder == 0 {
                    replicas.push(sealed.replicas.len());
                }
            }
            if let Some(count) = replicas.iter().find(|count| **count < wanted) {
                return Err(format!("a segment of {}/{index} has {count} replicas", topic.name));
            }
        }
    }
    Ok(())
}

/// Only segments that were sealed `earlier` count, because some file always lags while clients write.
fn check_files(
    cluster: &Cluster,
    metadata: &Metadata,
    earlier: &Metadata,
    measure: Measure,
) -> Result<(), String> {
    for node in cluster.nodes() {
        let files = Files::of(&node);
        for (partition, chain) in metadata.partitions() {
            let Some(earlier) = earlier.partition(partition) else { continue };
            for (key, sealed) in chain.sealed() {
                let is_due = sealed.replicas.iter().any(|replica| replica.node == node.id)
                    && earlier.sealed().get(key).is_some()
                    && chain.gaps().get(key).is_none();
                let id = key.of(partition);
                let bytes = files.get(id, FileKind::Log).map_or(0, |file| file.measure(measure));
                if is_due && bytes < sealed.bytes {
                    return Err(format!(
                        "{} has {bytes} of {} bytes of {id}",
                        node.id, sealed.bytes
                    ));
                }
            }
        }
    }
    Ok(())
}
