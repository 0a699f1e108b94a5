//! The segment files of the nodes of a cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use walrus_testing::{process, wait::eventually};

use crate::cluster::Cluster;

/// A segment file: its partition's directory, base and epoch.
pub type Segment = (PathBuf, u64, u32);

/// The segment files of a node, and how long each is.
pub fn files(cluster: &Cluster, id: i32) -> BTreeMap<Segment, u64> {
    fn walk(folder: &Path, found: &mut BTreeMap<Segment, u64>, root: &Path) {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                walk(&path, found, root);
            } else if let Some((base, epoch)) = segment_of(&path) {
                let partition = folder.strip_prefix(root).expect("it was found there").to_owned();
                let bytes = entry.metadata().map_or(0, |file| file.len());
                found.insert((partition, base, epoch), bytes);
            }
        }
    }
    let mut found = BTreeMap::new();
    let root = user_data(cluster, id);
    walk(&root, &mut found, &root);
    found
}

/// Base and epoch of `<base>.<epoch>.log`.
fn segment_of(path: &Path) -> Option<(u64, u32)> {
    let (base, epoch) = path.file_name()?.to_str()?.strip_suffix(".log")?.split_once('.')?;
    Some((base.parse().ok()?, epoch.parse().ok()?))
}

/// The segments of each node that hold something of their partition. One that was sealed with
/// nothing in it is in no chain, whatever was written to it: the next one begins where it did.
fn segments(cluster: &Cluster) -> Vec<BTreeMap<Segment, u64>> {
    let mut all: Vec<_> = cluster.ids().into_iter().map(|id| files(cluster, id)).collect();
    let known: BTreeSet<Segment> = all.iter().flat_map(|files| files.keys().cloned()).collect();
    let replaced = |segment: &Segment| {
        let (partition, base, epoch) = segment;
        let later = (partition.clone(), *base, epoch + 1)..=(partition.clone(), *base, u32::MAX);
        known.range(later).next().is_some()
    };
    for files in &mut all {
        files.retain(|segment, bytes| *bytes > 0 && !replaced(segment));
    }
    all
}

fn user_data(cluster: &Cluster, id: i32) -> PathBuf {
    cluster.node(id).data_dir().join(format!("node_{id}")).join("user_data")
}

/// What is in a node's copy of a segment.
///
/// # Errors
/// When it has none.
pub fn content(cluster: &Cluster, id: i32, segment: &Segment) -> Result<Vec<u8>> {
    Ok(fs::read(path(cluster, id, segment))?)
}

/// The file of a node's copy of a segment.
pub fn path(cluster: &Cluster, id: i32, (partition, base, epoch): &Segment) -> PathBuf {
    user_data(cluster, id).join(partition).join(format!("{base:020}.{epoch}.log"))
}

/// The files below a directory that contain a text.
///
/// # Errors
/// When they cannot be searched.
pub fn files_with(dir: &Path, value: &str) -> Result<Vec<PathBuf>> {
    let mut grep = Command::new("grep");
    let found = process::run(grep.args(["-rlaF", value]).arg(dir).env("LC_ALL", "C"))?;
    // The node renames and deletes files meanwhile. Then the search has not seen them all.
    if found.err.contains("No such file") && dir.is_dir() {
        return files_with(dir, value);
    }
    ensure!(found.err.is_empty(), "{found:?}");
    Ok(found.out.lines().map(PathBuf::from).collect())
}

/// The segments of a node that are sealed for sure: all but the last of each partition.
pub fn sealed(cluster: &Cluster, id: i32) -> BTreeMap<Segment, u64> {
    let all = files(cluster, id);
    let is_last = |segment: &Segment| {
        let (partition, ..) = segment;
        let last = all.range(..=(partition.clone(), u64::MAX, u32::MAX)).next_back();
        last.is_some_and(|(last, _)| last == segment)
    };
    let bytes = |(segment, bytes): (&Segment, &u64)| (segment.clone(), *bytes);
    all.iter().filter(|(segment, _)| !is_last(segment)).map(bytes).collect()
}

/// Waits until every node has every segment, while nobody writes, and compares them byte by byte.
///
/// # Errors
/// When one lacks something, or has something else.
pub fn the_same_on_all(cluster: &Cluster) -> Result<Duration> {
    let began = Instant::now();
    let all = eventually("the same segments on all nodes", || {
        let all = segments(cluster);
        let differences = differences(&all);
        ensure!(differences.is_empty(), "their bytes on each node: {differences:#?}");
        ensure!(!all[0].is_empty(), "there is no segment");
        Ok(all)
    })?;
    let took = began.elapsed();
    for segment in all[0].keys() {
        let read = |id: i32| content(cluster, id, segment);
        let copies: BTreeSet<Vec<u8>> =
            cluster.ids().into_iter().map(read).collect::<Result<_, _>>()?;
        // The files of an open segment are written after the acknowledgement, and may still grow.
        let longest = copies.iter().max_by_key(|copy| copy.len()).map_or(&[][..], Vec::as_slice);
        let is_same = copies.iter().all(|copy| longest.starts_with(copy));
        ensure!(is_same, "{segment:?} has {} contents", copies.len());
    }
    Ok(took)
}

/// The segments whose length is not the same on all nodes, with the length on each.
fn differences(all: &[BTreeMap<Segment, u64>]) -> BTreeMap<Segment, Vec<Option<u64>>> {
    let mut differences = BTreeMap::new();
    for segment in all.iter().flat_map(BTreeMap::keys) {
        let lengths: Vec<_> = all.iter().map(|files| files.get(segment).copied()).collect();
        if lengths.windows(2).any(|pair| pair[0] != pair[1]) {
            differences.insert(segment.clone(), lengths);
        }
    }
    differences
}
