//! This broker's access to the cluster's bucket, and reads of the segments in it.
//!
//! `read.rs` reads through the cache of `cache.rs`. `claims.rs` checks that the cluster may still
//! write. `unreadable.rs` keeps what is missing, and `tails.rs` finds the batches of open segments.
//! What writes is in `backup/`.

mod cache;
pub mod claims;
mod error;
mod manifests;
mod read;
mod tails;
mod unreadable;

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
};

use parking_lot::Mutex;
use tokio::sync::watch;
use walrus_admin_parts::bucket::{BucketView, Exposed};
use walrus_backup::names::ObjectName;
use walrus_bucket::{Access, Bucket, Counts, Url};
use walrus_config::Config;
use walrus_host::process;
use walrus_metadata::{Archived, Metadata};
use walrus_types::{Offset, SegmentId, TopicPartition};

use self::{cache::Cache, tails::Tails};
pub use self::{
    error::BucketFailure,
    manifests::{entry_at, read_manifest},
    read::{Reader, footer, read_end},
    tails::pieces,
    unreadable::Unreadable,
};

/// Takes the credentials from the environment of the process.
fn access(config: &Config) -> Access {
    let text = |word: std::ffi::OsString| word.into_string().ok();
    let environment = process::vars_os().filter_map(|(name, value)| text(name).zip(text(value)));
    Access::new(environment, config.bucket.instance_credentials)
}

/// A bucket without the caches of a node, for a tool.
///
/// # Errors
/// As [`ClusterBucket::open`].
pub fn open_uncached(config: &Config, url: &str) -> Result<Bucket, BucketFailure> {
    Ok(Bucket::open(url.parse()?, &access(config), Arc::default())?)
}

/// How much of an open segment the tails have.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sent {
    pub(crate) segment: SegmentId,
    pub(crate) end: Offset,
    pub(crate) bytes: u64,
    /// The bucket has lost some of these records, so the segment is sealed and uploaded whole.
    pub(crate) is_lost: bool,
}

/// Connects when the bucket is first used.
#[derive(Debug)]
pub struct ClusterBucket {
    metadata: watch::Receiver<Arc<Metadata>>,
    pub access: Access,
    counts: Arc<Counts>,
    opened: Mutex<Option<(String, Bucket)>>,
    unreadable: Mutex<BTreeMap<(TopicPartition, ObjectName), Unreadable>>,
    pub reader: Reader,
    pub(crate) tails: Tails,
    manifests: Cache<ObjectName, Arc<[Archived]>>,
    view: Mutex<BucketView>,
    /// Why each kind of write has failed, until it succeeds again.
    problems: Mutex<BTreeMap<&'static str, String>>,
    /// Whether this process has compared its metadata with the bucket's. Later snapshots are its own.
    pub(crate) is_compared: tokio::sync::Mutex<bool>,
    /// For each partition that this broker leads.
    pub(crate) sent: Mutex<BTreeMap<TopicPartition, Sent>>,
    /// The topic with the oldest record that the bucket lacks, while the backup is behind.
    pub(crate) behind: Mutex<Option<Exposed>>,
    /// For partitions of `__consumer_offsets`: where a rewritten state begins and ends. The log
    /// before it is deleted when the bucket has it.
    pub rewritten: Mutex<BTreeMap<TopicPartition, (Offset, Offset)>>,
}

impl ClusterBucket {
    pub fn new(config: &Config, metadata: watch::Receiver<Arc<Metadata>>) -> Arc<Self> {
        let cache: PathBuf = config.node.data_dir.join(format!(".bucket-cache-{}", config.node.id));
        Arc::new(Self {
            metadata,
            access: access(config),
            counts: Arc::default(),
            opened: Mutex::default(),
            reader: Reader::new(cache, config),
            manifests: Cache::new(manifests::CACHED_MAX * cache::BYTES_MIN),
            tails: Tails::default(),
            unreadable: Mutex::default(),
            view: Mutex::default(),
            problems: Mutex::default(),
            is_compared: tokio::sync::Mutex::default(),
            sent: Mutex::default(),
            behind: Mutex::default(),
            rewritten: Mutex::default(),
        })
    }

    /// Any bucket, with the credentials of this broker.
    ///
    /// # Errors
    /// The credentials or the folder are missing.
    pub fn open(&self, url: Url) -> Result<Bucket, BucketFailure> {
        Ok(Bucket::open(url, &self.access, Arc::clone(&self.counts))?)
    }

    /// The bucket of the cluster.
    ///
    /// # Errors
    /// It has none, or as [`ClusterBucket::open`].
    pub fn store(&self) -> Result<Bucket, BucketFailure> {
        let url = self.metadata.borrow().bucket().ok_or(BucketFailure::NoBucket)?.url.clone();
        if let Some((_, bucket)) = self.opened.lock().as_ref().filter(|(opened, _)| *opened == url)
        {
            return Ok(bucket.clone());
        }
        let bucket = self.open(url.parse()?)?;
        *self.opened.lock() = Some((url, bucket.clone()));
        Ok(bucket)
    }

    /// The bucket was replaced or removed.
    pub(crate) fn forget_writes(&self) {
        self.problems.lock().clear();
        self.sent.lock().clear();
        *self.behind.lock() = None;
    }

    pub fn count(&self, change: impl FnOnce(&mut BucketView)) {
        change(&mut self.view.lock());
    }

    /// Records how a kind of write has ended, and logs when it begins to fail or works again.
    pub fn report<T>(&self, what: &'static str, result: &Result<T, BucketFailure>) {
        let mut problems = self.problems.lock();
        match result {
            Ok(_) if problems.remove(what).is_some() => tracing::info!("{what} work again"),
            Ok(_) => {}
            Err(why) => {
                if problems.insert(what, why.to_string()).is_none() {
                    tracing::warn!(%why, "{what} fail; will retry");
                }
            }
        }
    }

    /// Why this broker cannot use the bucket now.
    pub fn problem(&self) -> Option<String> {
        self.problems.lock().values().next().cloned()
    }

    /// The topic whose backup is furthest behind, unless [`Self::problem`] explains that.
    pub fn behind(&self) -> Option<Exposed> {
        if self.problem().is_some() { None } else { self.behind.lock().clone() }
    }

    /// `None` if the cluster has no bucket.
    pub fn view(&self) -> Option<BucketView> {
        self.metadata.borrow().bucket()?;
        let (cache_hits, cache_misses) = self.reader.hits_and_misses();
        let view = self.view.lock().clone();
        Some(BucketView {
            requests: self.counts.requests.load(Ordering::Relaxed),
            errors: self.counts.errors.load(Ordering::Relaxed),
            cache_hits,
            cache_misses,
            problem: self.problem(),
            unreadable: self.unreadable_segments(),
            ..view
        })
    }
}
