//! `walrusd --dev`: its temporary directory, its ports and its topics. The settings are in
//! `crates/net/config/src/dev_defaults.rs`.
//!
//! A temporary directory has a marker file, which its node keeps locked. A node that is killed
//! leaves the directory behind, and the next node with `--dev` removes it. A node whose settings
//! name such a directory removes the marker, and from then on nothing removes the directory.

use std::{
    io::{self, Write as _},
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, Result};
use tracing::warn;
use walrus_config::{Config, DevSurroundings, HostPort, Source};
use walrus_frontend::Frontend;
use walrus_host::{
    fs::{self, File, Lock},
    net::listen,
    process, random,
};

const PREFIX: &str = "walrus-dev-";
const MARKER: &str = "temporary";
const MARKER_TEXT: &str = "walrusd --dev removes this directory when no node uses it.\n";
/// After a second signal the node still creates files while its directory is removed.
const REMOVAL_ATTEMPTS: u32 = 5;
/// The node does not wait longer for the coordinator of groups. Clients would retry.
const COORDINATOR_MAX: Duration = Duration::from_secs(2);

/// A data directory that is removed when this value is dropped.
#[derive(Debug)]
pub(crate) struct TemporaryDir {
    path: PathBuf,
    _locked_marker: File,
}

impl TemporaryDir {
    fn create(parent: &Path) -> io::Result<Self> {
        let name = format!("{PREFIX}{:012x}", random::any::<u64>() >> 16);
        let path = fs::absolute(parent.join(name))?;
        fs::create_dir_with_mode(&path, 0o700)?;
        match mark(&path) {
            Ok(marker) => Ok(Self { path, _locked_marker: marker }),
            Err(why) => {
                drop(fs::remove_dir_all(&path));
                Err(why)
            }
        }
    }
}

impl Drop for TemporaryDir {
    fn drop(&mut self) {
        remove(&self.path);
    }
}

/// The marker is empty until it is locked, so that no other node takes it for an abandoned one.
fn mark(dir: &Path) -> io::Result<File> {
    let mut marker = File::create(dir.join(MARKER))?;
    marker.try_lock(Lock::Exclusive)?;
    marker.write_all(MARKER_TEXT.as_bytes())?;
    Ok(marker)
}

fn is_temporary(dir: &Path) -> bool {
    let has_prefix = dir.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX));
    has_prefix && has_marker(dir)
}

fn has_marker(dir: &Path) -> bool {
    let marker = dir.join(MARKER);
    // The size comes first, because reading something other than a file might never end.
    fs::metadata(&marker).is_ok_and(|found| found.bytes == MARKER_TEXT.len() as u64)
        && fs::read_to_string(&marker).is_ok_and(|text| text == MARKER_TEXT)
}

fn remove(dir: &Path) {
    if !is_temporary(dir) {
        return;
    }
    for attempt in 1..=REMOVAL_ATTEMPTS {
        match fs::remove_dir_all(dir) {
            Ok(()) => return,
            Err(why) if attempt == REMOVAL_ATTEMPTS => {
                warn!(%why, dir = %dir.display(), "cannot remove a temporary directory");
            }
            Err(_) => {}
        }
    }
}

/// Removes the directories of nodes that were killed.
fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let dir = entry.path();
        if is_temporary(&dir)
            && let Ok(marker) = File::open(dir.join(MARKER))
            && marker.try_lock(Lock::Exclusive).is_ok()
        {
            remove(&dir);
        }
    }
}

/// For a process that ends without running destructors.
pub(crate) fn remove_temporary_dir(config: &Config) {
    if let Some(dir) = config.dev.as_ref().and_then(|dev| dev.found.temporary_dir.as_ref()) {
        remove(dir);
    }
}

/// Completes the settings of a node with `--dev`. Needs the context of a runtime.
///
/// # Errors
/// The temporary directory cannot be created.
pub(crate) fn prepare(config: Config) -> Result<(Config, Option<TemporaryDir>)> {
    let data_dir = &config.node.data_dir;
    if has_marker(data_dir) {
        fs::remove_file(data_dir.join(MARKER))
            .with_context(|| format!("cannot mark {data_dir:?} as no longer temporary"))?;
    }
    if config.dev.is_none() {
        return Ok((config, None));
    }
    let mut temporary = None;
    if *config.source("node.data-dir") == Source::Default {
        let parent = process::var_os("TMPDIR").filter(|dir| !dir.is_empty());
        let parent = PathBuf::from(parent.unwrap_or_else(|| "/tmp".into()));
        remove_abandoned(&parent);
        let created = TemporaryDir::create(&parent).map_err(|why| {
            anyhow::anyhow!(
                "cannot create a temporary directory in {parent:?}: {why}\n  next: set TMPDIR to \
                 a writable directory, or give --data-dir"
            )
        })?;
        temporary = Some(created);
    }
    let found = DevSurroundings {
        temporary_dir: temporary.as_ref().map(|dir| dir.path.clone()),
        taken_ports: taken_ports(&config),
    };
    Ok((config.in_surroundings(found)?, temporary))
}

/// The ports that `--dev` has chosen for the registry and for operators, if they are in use. Many
/// programs use 8081, and a test that needs only Kafka should not fail because of that.
fn taken_ports(config: &Config) -> Vec<u16> {
    let ports = [
        ("registry.port", config.registry_listen().pop()),
        ("admin.port", Some(config.admin.listen())),
    ];
    let mut taken = Vec::new();
    for (key, address) in ports {
        if let Some(address) = address
            && *config.source(key) == Config::DEV
            && is_taken(&address)
        {
            warn!("port {} is in use, so {key} is a free port instead", address.port);
            taken.push(address.port);
        }
    }
    taken
}

fn is_taken(address: &HostPort) -> bool {
    let bound = address.resolve().and_then(|address| listen(address, 1));
    bound.is_err_and(|why| why.kind() == io::ErrorKind::AddrInUse)
}

/// Creates the topics of `--topic`, and loads the coordinator of groups, so that the first consumer
/// does not have to wait and retry.
///
/// # Errors
/// The temporary directory has no room for records, or a topic cannot be created.
pub(crate) async fn prepare_for_clients(frontend: &Frontend) -> Result<(), String> {
    let broker = &frontend.broker;
    let Some(dev) = &broker.config.dev else { return Ok(()) };
    // A node with older data starts on a full disk, so that its user can delete topics.
    if let Some(dir) = &dev.found.temporary_dir
        && broker.store.disk_full()
    {
        let storage = &broker.config.storage;
        return Err(format!(
            "the disk of {dir:?} has no room for records: the write-ahead log needs {} MiB, and \
             {} MiB must stay free\n  next: set TMPDIR to a directory on a disk with more free space",
            storage.wal_ring_bytes >> 20,
            storage.disk_reserve_bytes >> 20
        ));
    }
    for topic in &dev.topics {
        if let Err(refusal) = frontend.ensure_topic(&topic.name, topic.partitions).await {
            return Err(format!(
                "cannot create the topic {:?}: {}\n  next: correct --topic",
                topic.name, refusal.message
            ));
        }
    }
    // The first node of a larger cluster would have the only replica of the internal topic, and a
    // cluster that is to be restored must have no topics.
    if broker.config.cluster.expects_others() || broker.config.cluster.await_restore {
        return Ok(());
    }
    let load = async {
        frontend.groups.coordinator(broker, "").await?;
        frontend.groups.shard(broker, "").await
    };
    drop(tokio::time::timeout(COORDINATOR_MAX, Box::pin(load)).await);
    Ok(())
}
