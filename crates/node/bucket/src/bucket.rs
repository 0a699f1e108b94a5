//! The requests to a bucket.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, future::BoxFuture, stream};
use object_store::{
    Error, GetOptions, GetRange, MultipartUpload, ObjectMeta, ObjectStore as _,
    ObjectStoreExt as _, PutMode, PutPayload, path::Path,
};
use tokio::runtime::Runtime;
use walrus_host::{PerProcess, fs};
use walrus_types::TimestampMs;

use crate::{
    Access, BucketError, Url, error::is_not_implemented, http::READ_BYTES_MAX, prefix::Prefixed,
};

/// The most objects of one list.
const LISTED_MAX: usize = 8 << 20;
/// The size of a part of an upload. Some stores need parts of one size.
const PART_BYTES: usize = 16 << 20;
/// Attempts to create an object, if the store says that it exists and does not have it.
const CREATE_ATTEMPTS: usize = 3;

/// Starts with the first request.
static THREADS: PerProcess<std::io::Result<Runtime>> = PerProcess::new(|| {
    walrus_host::runtime().worker_threads(2).thread_name("walrus-bucket").build()
});

/// The requests of a process, without their retries.
#[derive(Debug, Default)]
pub struct Counts {
    pub requests: AtomicU64,
    pub errors: AtomicU64,
}

/// An object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    pub name: String,
    pub bytes: u64,
    /// When it was written, by the clock of the store.
    pub at: TimestampMs,
}

impl From<ObjectMeta> for Listed {
    fn from(meta: ObjectMeta) -> Self {
        let at = TimestampMs(meta.last_modified.timestamp_millis());
        Self { name: meta.location.into(), bytes: meta.size, at }
    }
}

/// What is read of an object.
#[derive(Debug, Clone)]
pub enum Part {
    Whole,
    /// Exactly these bytes.
    Range(Range<u64>),
    /// All from this position on.
    From(u64),
}

/// Clones share their connections.
#[derive(Debug, Clone)]
pub struct Bucket {
    url: Arc<Url>,
    store: Arc<Prefixed>,
    counts: Arc<Counts>,
}

/// A request that has begun. It continues if this is dropped.
type Begun<T> = BoxFuture<'static, Result<T, BucketError>>;

#[expect(clippy::missing_errors_doc, reason = "each request fails with the error of the store")]
impl Bucket {
    /// Sends no request. A folder must exist.
    pub fn open(url: Url, access: &Access, counts: Arc<Counts>) -> Result<Self, BucketError> {
        Ok(Self { store: access.open(&url)?, url: Arc::new(url), counts })
    }

    /// Creates the folder of a `file://` URL. Other buckets must exist.
    pub fn create_folder(url: &Url) -> Result<(), BucketError> {
        if !url.is_folder() {
            return Ok(());
        }
        let created = fs::create_dir_all(format!("/{}", url.prefix));
        created.map_err(|why| BucketError::Setup(format!("{url} cannot be created: {why}")))
    }

    pub fn url(&self) -> &Url {
        &self.url
    }

    fn begin<T: Send + 'static>(&self, request: BoxFuture<'static, Result<T, Error>>) -> Begun<T> {
        let counts = Arc::clone(&self.counts);
        counts.requests.fetch_add(1, Ordering::Relaxed);
        let task = THREADS.as_ref().map(|threads| threads.spawn(request));
        let task = task.map_err(|why| format!("its threads cannot start: {why}"));
        Box::pin(async move {
            let ended = task.map_err(BucketError::Failed)?.await;
            let ended = ended.map_err(|_panicked| BucketError::Setup("no request can be made with the store's variables in the environment of walrusd: check them for spaces and line ends".into()))?;
            counts.errors.fetch_add(u64::from(ended.is_err()), Ordering::Relaxed);
            Ok(ended?)
        })
    }

    fn at(&self, name: &str) -> (Arc<Prefixed>, Path) {
        (Arc::clone(&self.store), Path::from(name))
    }

    /// Writes an object, and replaces one of that name.
    pub fn put(&self, name: &str, bytes: Vec<Bytes>) -> Begun<()> {
        let (store, path) = self.at(name);
        let payload = PutPayload::from_iter(bytes);
        self.begin(async move { store.get().await?.put(&path, payload).await.map(drop) }.boxed())
    }

    /// Writes an object unless one of that name exists. Returns what the object has then.
    pub async fn create(&self, name: &str, bytes: Bytes) -> Result<Bytes, BucketError> {
        let mut attempts = 1;
        loop {
            let (store, path) = self.at(name);
            let payload = PutPayload::from(bytes.clone());
            let created = async move {
                match store
                    .get()
                    .await?
                    .put_opts(&path, payload.clone(), PutMode::Create.into())
                    .await
                {
                    // Also if an earlier attempt was stored and answered with an error.
                    Ok(_) | Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => Ok(()),
                    Err(why) if is_not_implemented(&why) => {
                        match store.get().await?.head(&path).await {
                            Err(Error::NotFound { .. }) => {
                                store.get().await?.put(&path, payload).await.map(drop)
                            }
                            found => found.map(drop),
                        }
                    }
                    Err(other) => Err(other),
                }
            };
            self.begin(created.boxed()).await?;
            match self.get(name, Part::Whole).await {
                Err(BucketError::NotFound(_)) if attempts < CREATE_ATTEMPTS => attempts += 1,
                read => return read,
            }
        }
    }

    /// Whether the store refuses to create an object that exists. If not, it may be replaced.
    pub fn has_conditions(&self, existing: &str) -> Begun<bool> {
        let (store, path) = self.at(existing);
        self.begin(Box::pin(async move {
            match store.get().await?.put_opts(&path, "other".into(), PutMode::Create.into()).await {
                Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => Ok(true),
                Err(why) if !is_not_implemented(&why) => Err(why),
                Ok(_) | Err(_) => Ok(false),
            }
        }))
    }

    pub fn get(&self, name: &str, part: Part) -> Begun<Bytes> {
        let (store, path) = self.at(name);
        let (range, length) = match part {
            Part::Whole => (None, None),
            Part::Range(range) => (Some(range.clone().into()), Some(range.end - range.start)),
            Part::From(start) => (Some(GetRange::Offset(start)), None),
        };
        self.begin(Box::pin(async move {
            let got = store
                .get()
                .await?
                .get_opts(&path, GetOptions { range, ..GetOptions::default() })
                .await?;
            let found = got.range.end - got.range.start;
            if found > READ_BYTES_MAX as u64 || length.is_some_and(|length| length != found) {
                return Err(unfit(format!("{path} has an unexpected size")));
            }
            got.bytes().await
        }))
    }

    pub fn head(&self, name: &str) -> Begun<Listed> {
        let (store, path) = self.at(name);
        self.begin(async move { store.get().await?.head(&path).await.map(Listed::from) }.boxed())
    }

    /// All objects below a folder, by name.
    pub fn list(&self, folder: &str) -> Begun<Vec<Listed>> {
        self.list_where(folder, |_| true)
    }

    /// The same, with memory only for those that are wanted.
    pub fn list_where(
        &self,
        folder: &str,
        is_wanted: impl Fn(&Listed) -> bool + Send + 'static,
    ) -> Begun<Vec<Listed>> {
        let (store, path) = self.at(folder);
        self.begin(Box::pin(async move {
            let all = store.get().await?.list(Some(&path)).map_ok(Listed::from);
            let all = all
                .try_filter(move |object| std::future::ready(is_wanted(object)))
                .take(LISTED_MAX + 1);
            let mut all: Vec<_> = all.try_collect().await?;
            if all.len() > LISTED_MAX {
                return Err(unfit(format!("{path} has more than {LISTED_MAX} objects")));
            }
            all.sort_unstable_by(|a, b| a.name.cmp(&b.name));
            Ok(all)
        }))
    }

    /// The names of the folders at the top.
    pub fn folders(&self) -> Begun<Vec<String>> {
        let store = Arc::clone(&self.store);
        self.begin(Box::pin(async move {
            let listed = store.get().await?.list_with_delimiter(None).await?;
            Ok(listed.common_prefixes.into_iter().map(String::from).collect())
        }))
    }

    /// Deletes objects. One that does not exist is no error.
    pub fn delete(&self, names: Vec<String>) -> Begun<()> {
        let paths = stream::iter(names).map(|name| Ok(Path::from(name))).boxed();
        let store = Arc::clone(&self.store);
        self.begin(Box::pin(async move {
            let mut deleted = store.get().await?.delete_stream(paths);
            while let Some(outcome) = deleted.next().await {
                match outcome {
                    Ok(_) | Err(Error::NotFound { .. }) => {}
                    Err(other) => return Err(other),
                }
            }
            Ok(())
        }))
    }

    /// Begins an object of any size. Nobody sees it before [`Upload::complete`].
    pub fn upload(&self, name: String) -> Upload {
        let bucket = self.clone();
        let waiting = Vec::new();
        Upload { bucket, name, waiting, bytes: 0, parts: None, in_flight: None }
    }
}

fn unfit(why: String) -> Error {
    Error::Generic { store: "bucket", source: why.into() }
}

/// An object that is being written. Dropping it discards its parts.
pub struct Upload {
    bucket: Bucket,
    name: String,
    /// The bytes of the next part.
    waiting: Vec<Bytes>,
    bytes: usize,
    /// Set from the first whole part on.
    parts: Option<Box<dyn MultipartUpload>>,
    in_flight: Option<Begun<()>>,
}

impl Upload {
    /// Adds bytes. One part is sent while the next one fills.
    ///
    /// # Errors
    /// That of the store.
    pub async fn write(&mut self, mut bytes: Bytes) -> Result<(), BucketError> {
        while !bytes.is_empty() {
            let room = PART_BYTES - self.bytes % PART_BYTES;
            let piece = bytes.split_to(room.min(bytes.len()));
            self.bytes += piece.len();
            self.waiting.push(piece);
            if self.bytes.is_multiple_of(PART_BYTES) {
                self.send_part().await?;
            }
        }
        Ok(())
    }

    async fn send_part(&mut self) -> Result<(), BucketError> {
        if let Some(before) = self.in_flight.take() {
            before.await?;
        }
        let parts = match &mut self.parts {
            Some(parts) => parts,
            none => {
                let (store, path) = self.bucket.at(&self.name);
                let begun = async move { store.get().await?.put_multipart(&path).await };
                none.insert(self.bucket.begin(begun.boxed()).await?)
            }
        };
        let payload = self.waiting.drain(..).collect();
        self.in_flight = Some(self.bucket.begin(parts.put_part(payload)));
        Ok(())
    }

    /// Makes the object visible, and checks that the store has all of it.
    ///
    /// # Errors
    /// That of the store.
    pub async fn complete(mut self) -> Result<(), BucketError> {
        if self.parts.is_none() {
            self.bucket.put(&self.name, std::mem::take(&mut self.waiting)).await?;
        } else if !self.waiting.is_empty() {
            self.send_part().await?;
        }
        if let Some(last) = self.in_flight.take() {
            last.await?;
        }
        if let Some(mut parts) = self.parts.take() {
            self.bucket.begin(async move { parts.complete().await.map(drop) }.boxed()).await?;
        }
        let stored = self.bucket.head(&self.name).await?.bytes;
        if stored == self.bytes as u64 {
            return Ok(());
        }
        Err(BucketError::Failed(format!("{} has {stored} bytes, not {}", self.name, self.bytes)))
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let Some(mut parts) = self.parts.take() {
            // If this fails, the bucket's rule for incomplete uploads removes the parts.
            drop(self.bucket.begin(async move { parts.abort().await }.boxed()));
        }
    }
}
