//! A bucket: its objects, its faults, and the requests of `object_store` to it.
//!
//! Processes share it, and each of them can be killed in any wait. So no lock is held across one.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use async_trait::async_trait;
use bytes::Bytes;
use chrono::{DateTime, Utc};
use futures::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use object_store::{
    Attributes, CopyOptions, Error, Extensions, GetOptions, GetResult, GetResultPayload,
    ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMode, PutMultipartOptions, PutOptions,
    PutPayload, PutResult, Result, UploadPart, path::Path,
};
use parking_lot::Mutex;
use tokio::time::sleep;
use walrus_types::chance::Chance;

use crate::timeline::Timeline;

/// A request takes a time in this range, in milliseconds, and so does its response.
const ONE_WAY_MS: (u64, u64) = (1, 15);
/// A delayed request reads the faults this often, so that a hang can end.
const WAIT_MAX: Duration = Duration::from_millis(100);
/// S3 deletes this many objects with one request.
const DELETED_MAX: usize = 1000;

/// The faults of a bucket. Shares are between 0.0 and 1.0.
#[derive(Debug, Default, Clone, Copy, PartialEq)]
pub struct BucketFaults {
    /// This is added to each request before it takes effect, also to those that wait already.
    pub delay: Duration,
    /// The share of requests that fail without an effect.
    pub fails: f64,
    /// The share of requests that take effect, and return an error.
    pub loses_answers: f64,
}

/// A simulated bucket. Its public methods take no time, never fail by a fault, and are not traced.
pub struct Bucket {
    timeline: &'static Timeline,
    random: Mutex<Chance>,
    faults: Mutex<BucketFaults>,
    objects: Mutex<BTreeMap<String, Object>>,
}

#[derive(Clone)]
struct Object {
    bytes: Bytes,
    meta: ObjectMeta,
}

impl Bucket {
    pub(crate) fn new(timeline: &'static Timeline, random: Chance) -> Self {
        Self {
            timeline,
            random: Mutex::new(random),
            faults: Mutex::default(),
            objects: Mutex::default(),
        }
    }

    pub(crate) fn store(self: &Arc<Self>) -> Arc<dyn ObjectStore> {
        Arc::new(Store(Arc::clone(self)))
    }

    pub fn set_faults(&self, faults: BucketFaults) {
        *self.faults.lock() = faults;
    }

    pub fn faults(&self) -> BucketFaults {
        *self.faults.lock()
    }

    /// The names of all objects in their order, each with its length.
    pub fn objects(&self) -> Vec<(String, u64)> {
        self.objects.lock().iter().map(|(name, object)| (name.clone(), object.meta.size)).collect()
    }

    pub fn content(&self, name: &str) -> Option<Bytes> {
        self.objects.lock().get(name).map(|object| object.bytes.clone())
    }

    /// Creates or replaces an object.
    pub fn insert(&self, name: &str, bytes: Bytes) {
        self.keep(&Path::from(name), bytes);
    }

    /// Returns whether the object existed.
    pub fn remove(&self, name: &str) -> bool {
        self.objects.lock().remove(name).is_some()
    }

    /// Flips the bits `mask` of a byte, and returns whether that byte exists.
    pub fn flip(&self, name: &str, at: u64, mask: u8) -> bool {
        let mut objects = self.objects.lock();
        let Some(object) = objects.get_mut(name) else { return false };
        if at >= object.meta.size {
            return false;
        }
        let mut bytes = object.bytes.to_vec();
        bytes[index(at)] ^= mask;
        object.bytes = bytes.into();
        true
    }

    /// Replaces all objects of `other` with those of this bucket, including their times.
    pub fn copy_to(&self, other: &Self) {
        let objects = self.objects.lock().clone();
        *other.objects.lock() = objects;
    }

    /// Runs `effect` when the request arrives, unless a fault prevents that.
    async fn request<T: Send>(&self, effect: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        sleep(self.one_way()).await;
        let arrived = self.timeline.now();
        loop {
            let left =
                arrived.saturating_add(self.faults().delay).saturating_sub(self.timeline.now());
            if left.is_zero() {
                break;
            }
            sleep(left.min(WAIT_MAX)).await;
        }
        let result = self.serve(effect);
        sleep(self.one_way()).await;
        result
    }

    fn one_way(&self) -> Duration {
        let (least, most) = ONE_WAY_MS;
        Duration::from_millis(self.random.lock().between(least, most))
    }

    fn serve<T>(&self, effect: impl FnOnce() -> Result<T>) -> Result<T> {
        let faults = self.faults();
        if self.random.lock().share(faults.fails) {
            return Err(failure("the simulated store is unavailable"));
        }
        let result = effect();
        if self.random.lock().share(faults.loses_answers) {
            return Err(failure("the response of the simulated store was lost"));
        }
        result
    }

    fn put(&self, location: &Path, bytes: Bytes) -> PutResult {
        self.timeline.trace(location.to_string().as_bytes());
        self.timeline.trace(&bytes);
        self.keep(location, bytes);
        PutResult { e_tag: None, version: None, extensions: Extensions::default() }
    }

    fn keep(&self, location: &Path, bytes: Bytes) {
        let meta = ObjectMeta {
            location: location.clone(),
            last_modified: DateTime::<Utc>::from(UNIX_EPOCH + self.timeline.wall_clock()),
            size: bytes.len() as u64,
            e_tag: None,
            version: None,
        };
        self.objects.lock().insert(location.to_string(), Object { bytes, meta });
    }

    fn get(&self, location: &Path, options: &GetOptions) -> Result<GetResult> {
        let name = location.to_string();
        let found = self.objects.lock().get(&name).cloned();
        let Some(Object { bytes, meta }) = found else {
            return Err(Error::NotFound { path: name, source: "there is no such object".into() });
        };
        options.check_preconditions(&meta)?;
        let range = match &options.range {
            // The node recognises the library's own words for a read past the end.
            Some(range) => range
                .as_range(meta.size)
                .map_err(|why| failure(&format!("Requested range was invalid: {why}")))?,
            None => 0..meta.size,
        };
        let part = bytes.slice(index(range.start)..index(range.end));
        Ok(GetResult {
            payload: GetResultPayload::Stream(stream::iter([Ok(part)]).boxed()),
            meta,
            range,
            attributes: Attributes::default(),
            extensions: Extensions::default(),
        })
    }

    /// The objects whose names begin with `prefix`.
    fn list(&self, prefix: &str) -> Vec<ObjectMeta> {
        let objects = self.objects.lock();
        let following = objects.range(prefix.to_owned()..);
        let below = following.take_while(|(name, _)| name.starts_with(prefix));
        below.map(|(_, object)| object.meta.clone()).collect()
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bucket").field("faults", &self.faults()).finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct Store(Arc<Bucket>);

#[async_trait]
impl ObjectStore for Store {
    async fn put_opts(
        &self,
        location: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        let bucket = &self.0;
        let put = move || match options.mode {
            PutMode::Create if bucket.content(location.as_ref()).is_some() => {
                let path = location.to_string();
                Err(Error::AlreadyExists { path, source: "the object exists".into() })
            }
            PutMode::Create | PutMode::Overwrite => Ok(bucket.put(location, payload.into())),
            PutMode::Update(_) => Err(unsupported("conditional updates")),
        };
        bucket.request(put).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        _options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.0.request(|| Ok(())).await?;
        let bucket = Arc::clone(&self.0);
        Ok(Box::new(Upload { bucket, location: location.clone(), parts: Vec::new() }))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.0.request(|| self.0.get(location, &options)).await
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let bucket = Arc::clone(&self.0);
        let requests = locations.chunks(DELETED_MAX);
        let responses = requests.then(move |locations| delete(Arc::clone(&bucket), locations));
        responses.map_ok(|deleted| stream::iter(deleted).map(Ok::<_, Error>)).try_flatten().boxed()
    }

    fn list(&self, dir: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let bucket = Arc::clone(&self.0);
        let prefix = prefix_of(dir);
        let response =
            stream::once(async move { bucket.request(|| Ok(bucket.list(&prefix))).await });
        response.map_ok(|listed| stream::iter(listed).map(Ok::<_, Error>)).try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, dir: Option<&Path>) -> Result<ListResult> {
        let prefix = prefix_of(dir);
        let listed = self.0.request(|| Ok(self.0.list(&prefix))).await?;
        let mut dirs = BTreeSet::new();
        let mut objects = Vec::new();
        for meta in listed {
            let name = meta.location.to_string();
            if let Some((inner, _)) = name[prefix.len()..].split_once('/') {
                dirs.insert(Path::parse(format!("{prefix}{inner}"))?);
            } else {
                objects.push(meta);
            }
        }
        let common_prefixes = dirs.into_iter().collect();
        Ok(ListResult { common_prefixes, objects, extensions: Extensions::default() })
    }

    async fn copy_opts(&self, _from: &Path, _to: &Path, _options: CopyOptions) -> Result<()> {
        Err(unsupported("copies"))
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("simulated bucket")
    }
}

#[derive(Debug)]
struct Upload {
    bucket: Arc<Bucket>,
    location: Path,
    /// Each is `None` until it has arrived.
    parts: Vec<Arc<Mutex<Option<Bytes>>>>,
}

#[async_trait]
impl MultipartUpload for Upload {
    fn put_part(&mut self, payload: PutPayload) -> UploadPart {
        let bucket = Arc::clone(&self.bucket);
        let part = Arc::new(Mutex::new(None));
        self.parts.push(Arc::clone(&part));
        let arrive = move || {
            *part.lock() = Some(Bytes::from(payload));
            Ok(())
        };
        Box::pin(async move { bucket.request(arrive).await })
    }

    async fn complete(&mut self) -> Result<PutResult> {
        let join = || {
            let parts: Option<Vec<_>> = self.parts.iter().map(|part| part.lock().clone()).collect();
            let parts = parts.ok_or_else(|| failure("a part of the upload has not arrived"))?;
            Ok(self.bucket.put(&self.location, PutPayload::from_iter(parts).into()))
        };
        self.bucket.request(join).await
    }

    async fn abort(&mut self) -> Result<()> {
        self.bucket.request(|| Ok(())).await
    }
}

async fn delete(bucket: Arc<Bucket>, locations: Vec<Result<Path>>) -> Result<Vec<Path>> {
    let locations = locations.into_iter().collect::<Result<Vec<_>>>()?;
    let remove = || {
        for location in &locations {
            bucket.remove(location.as_ref());
        }
        Ok(())
    };
    bucket.request(remove).await?;
    Ok(locations)
}

/// The beginning of the names of all objects below a directory.
fn prefix_of(dir: Option<&Path>) -> String {
    let dir = dir.map(Path::to_string).unwrap_or_default();
    if dir.is_empty() { dir } else { format!("{dir}/") }
}

fn index(at: u64) -> usize {
    usize::try_from(at).expect("an object fits in memory")
}

fn failure(why: &str) -> Error {
    Error::Generic { store: "simulated", source: why.into() }
}

fn unsupported(what: &str) -> Error {
    Error::NotSupported { source: format!("the simulated store has no {what}").into() }
}
