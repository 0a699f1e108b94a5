//! Reads segments from the bucket, in chunks that are kept as files. Every batch is checked on every
//! read. While the disk is full, a few chunks are kept in memory instead.

use std::{
    io,
    ops::Range,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use futures::FutureExt as _;
use tokio::{sync::Semaphore, time::Instant};
use walrus_backup::{
    footer::{self as format, Damage},
    names::{Object, ObjectName},
    object::{self, Footer, INDEX_INTERVAL_BYTES, Index, Located},
};
use walrus_bucket::{Bucket, Part};
use walrus_config::Config;
use walrus_host::{fs, random, spawn_blocking};
use walrus_storage::segment::{CHUNK_BYTES_MAX, Chunk};
use walrus_types::{Offset, TimestampMs, TopicId, planted};

use super::{
    BucketFailure,
    cache::{Cache, Wanted},
};

/// Concurrent downloads of a node.
const DOWNLOADS_MAX: usize = 16;
/// The chunks after the one that is read. They are requested while downloads are free.
const AHEAD_MAX: usize = 4;
const INDEXES_BYTES_MAX: u64 = 32 << 20;
const IN_MEMORY_BYTES_MAX: u64 = 64 << 20;
/// Most footers fit into this.
const END_BYTES: u64 = 64 << 10;

/// An object, and the position of a chunk in it.
type ChunkKey = (ObjectName, u64);

/// A downloaded chunk.
#[derive(Debug)]
enum CachedChunk {
    File(PathBuf),
    Memory(Bytes),
}

impl CachedChunk {
    /// May block on the disk.
    fn read(&self, part: Range<usize>) -> io::Result<Bytes> {
        match self {
            Self::Memory(bytes) => Ok(bytes.slice(part)),
            Self::File(path) => {
                let mut bytes = vec![0; part.len()];
                fs::File::open(path)?.read_exact_at(&mut bytes, part.start as u64)?;
                Ok(bytes.into())
            }
        }
    }
}

impl Drop for CachedChunk {
    fn drop(&mut self) {
        if let Self::File(path) = self {
            // The next start deletes what is left.
            drop(fs::remove_file(path));
        }
    }
}

#[derive(Debug)]
pub struct Reader {
    folder: PathBuf,
    indexes: Cache<ObjectName, Arc<Index>>,
    on_disk: Cache<ChunkKey, Arc<CachedChunk>>,
    in_memory: Cache<ChunkKey, Arc<CachedChunk>>,
    is_disk_full: AtomicBool,
    downloads: Arc<Semaphore>,
    hits: AtomicU64,
    misses: AtomicU64,
}

impl Reader {
    /// Deletes the files of an earlier process.
    pub(super) fn new(folder: PathBuf, config: &Config) -> Self {
        if let Err(why) = fs::remove_dir_all(&folder)
            && why.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(folder = %folder.display(), %why, "cannot empty the cache of the bucket");
        }
        Self {
            folder,
            indexes: Cache::new(config.cache_bytes(INDEXES_BYTES_MAX)),
            on_disk: Cache::new(config.bucket.cache_bytes),
            in_memory: Cache::new(config.cache_bytes(IN_MEMORY_BYTES_MAX)),
            is_disk_full: false.into(),
            downloads: Arc::new(Semaphore::new(DOWNLOADS_MAX)),
            hits: 0.into(),
            misses: 0.into(),
        }
    }

    /// What its caches take of the memory.
    pub fn memory_bytes(&self) -> u64 {
        self.indexes.bytes() + self.in_memory.bytes()
    }

    pub(super) fn hits_and_misses(&self) -> (u64, u64) {
        (self.hits.load(Ordering::Relaxed), self.misses.load(Ordering::Relaxed))
    }

    /// The cache gives way to producers. May block on the disk.
    pub fn set_disk_full(&self, is_full: bool) {
        self.is_disk_full.store(is_full, Ordering::Relaxed);
        if is_full { self.on_disk.clear() } else { self.in_memory.clear() }
    }

    /// Deletes the chunks of a deleted topic. May block on the disk.
    pub(crate) fn forget_topic(&self, topic: TopicId) {
        for cache in [&self.on_disk, &self.in_memory] {
            cache.forget_where(|(object, _)| object.segment.partition.topic == topic);
        }
    }

    /// Reads at least one batch of `offsets`; `None` if it has not arrived at `until`.
    ///
    /// # Errors
    /// The store has failed, or the batch is damaged there.
    pub async fn read(
        &self,
        bucket: &Bucket,
        object: Object,
        offsets: Range<Offset>,
        bytes_max: usize,
        until: Option<Instant>,
    ) -> Result<Option<Chunk>, BucketFailure> {
        let index = match self.index(bucket, object, until).await {
            Err(_) if planted::is("store-error-is-no-data") => None,
            index => index?,
        };
        let Some(index) = index else { return Ok(None) };
        let name = object.name;
        let bytes_max = bytes_max.min(CHUNK_BYTES_MAX);
        let Located { chunk, part, offset } = index.locate(offsets.start, bytes_max as u64);
        let is_disk_full = self.is_disk_full.load(Ordering::Relaxed);
        let cache = if is_disk_full { &self.in_memory } else { &self.on_disk };
        let wanted = self.want(bucket, name, chunk.clone(), is_disk_full);
        let count = if wanted.is_loaded { &self.hits } else { &self.misses };
        count.fetch_add(1, Ordering::Relaxed);
        let mut ahead = chunk.clone();
        for _ in 0..AHEAD_MAX.min(self.downloads.available_permits()) {
            ahead = index.chunk_at(ahead.end);
            if !ahead.is_empty() && !is_disk_full {
                drop(self.want(bucket, name, ahead.clone(), false));
            }
        }
        let key = (name, chunk.start);
        let Some(kept) = cache.wait(key, wanted, until).await? else { return Ok(None) };
        let within = |at: u64| usize::try_from(at - chunk.start).expect("the index is checked");
        let part = within(part.start)..within(part.end);
        let read = spawn_blocking(move || {
            let bytes = kept.read(part).map_err(|why| cache_error(&why))?;
            let selected = object::select(&bytes, offset, name.segment.epoch, offsets, bytes_max);
            let (taken, next) = selected.map_err(BucketFailure::of(&name))?;
            Ok(Chunk { total: taken.len(), bytes: vec![bytes.slice(taken)], next })
        });
        // The damage may be in the cache only.
        read.await.map_err(BucketFailure::local)?.map(Some).inspect_err(|_| cache.forget(key))
    }

    /// An offset of the segment before which no record has the timestamp `at` or a later one.
    ///
    /// # Errors
    /// The index cannot be read.
    pub async fn before_time(
        &self,
        bucket: &Bucket,
        object: Object,
        at: TimestampMs,
    ) -> Result<Offset, BucketFailure> {
        let index = self.index(bucket, object, None).await?;
        Ok(index.map_or(object.name.segment.base, |index| index.before_time(at)))
    }

    async fn index(
        &self,
        bucket: &Bucket,
        object: Object,
        until: Option<Instant>,
    ) -> Result<Option<Arc<Index>>, BucketFailure> {
        let bytes = object.bytes / INDEX_INTERVAL_BYTES * 24;
        let wanted = self.indexes.want(object.name, bytes, || {
            let bucket = bucket.clone();
            let downloads = Arc::clone(&self.downloads);
            Box::pin(async move {
                let _turn = downloads.acquire().await;
                Ok(Arc::new(footer(&bucket, object).await?.index))
            })
        });
        self.indexes.wait(object.name, wanted, until).await
    }

    fn want(
        &self,
        bucket: &Bucket,
        name: ObjectName,
        chunk: Range<u64>,
        in_memory: bool,
    ) -> Wanted<Arc<CachedChunk>> {
        let cache = if in_memory { &self.in_memory } else { &self.on_disk };
        cache.want((name, chunk.start), chunk.end - chunk.start, || {
            let bucket = bucket.clone();
            let downloads = Arc::clone(&self.downloads);
            let folder = self.folder.clone();
            async move {
                let _turn = downloads.acquire().await;
                let bytes = bucket.get(&name.to_string(), Part::Range(chunk)).await?;
                if in_memory {
                    return Ok(Arc::new(CachedChunk::Memory(bytes)));
                }
                let written = spawn_blocking(move || {
                    let path = folder.join(format!("{:016x}", random::any::<u64>()));
                    let kept = Arc::new(CachedChunk::File(path.clone()));
                    fs::create_dir_all(folder).and_then(|()| fs::write(path, bytes)).map(|()| kept)
                });
                written.await.map_err(BucketFailure::local)?.map_err(|why| cache_error(&why))
            }
            .boxed()
        })
    }
}

fn cache_error(why: &io::Error) -> BucketFailure {
    BucketFailure::local(format_args!("the cache of the bucket in node.data-dir has failed: {why}"))
}

/// The footer of a segment that the metadata records.
///
/// # Errors
/// It cannot be read, or is damaged.
pub async fn footer(
    bucket: &Bucket,
    Object { name, end, bytes }: Object,
) -> Result<Footer, BucketFailure> {
    let read = bucket.get(&name.to_string(), Part::From(bytes)).await?;
    let footer = Footer::decode(name, &read).map_err(BucketFailure::of(&name))?;
    let is_same = (footer.segment.end, footer.segment.bytes) == (end, bytes);
    is_same
        .then_some(footer)
        .ok_or_else(|| BucketFailure::of(&name)(Damage("it has another length")))
}

/// The last bytes of an object of this `size`, with all of its footer.
///
/// # Errors
/// They cannot be read, or are no footer.
pub async fn read_end(bucket: &Bucket, name: &str, size: u64) -> Result<Bytes, BucketFailure> {
    let last = |bytes: u64| bucket.get(name, Part::Range(size.saturating_sub(bytes)..size));
    let end = if size == 0 { Bytes::new() } else { last(END_BYTES).await? };
    let length = format::length(&end).map_err(BucketFailure::of(&name))?;
    Ok(if length <= end.len() { end } else { last(length as u64).await? })
}
