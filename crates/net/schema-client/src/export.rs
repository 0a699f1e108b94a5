//! Reads all that a registry has, for an import or a link.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicUsize, Ordering},
};

use futures::{StreamExt as _, stream};
use serde_json::{Value, json};
use walrus_admin_api::{
    escape,
    schema::{SchemaVersion, SubjectDefinition, Subjects},
};

use crate::registry::{Error, Registry};

/// The number of subjects that are read at the same time.
const CONCURRENT_SUBJECTS: usize = 8;
/// The size of a whole registry, all of which is held in memory.
const REGISTRY_BYTES_MAX: usize = 256 << 20;
/// Each subject and version counts as this much more, so that tiny ones are limited too.
const ENTRY_BYTES: usize = 512;

const HTTP_FORBIDDEN: u16 = 403;

/// The subjects that were read, and the error for each one that the user may not read.
#[derive(Debug, Default)]
pub struct Readable {
    pub subjects: Subjects,
    pub denied: BTreeMap<String, Error>,
}

impl Registry {
    /// Reads the subjects that begin with `prefix`, with their configs but without their modes. The
    /// contexts and the registry itself are listed like subjects, for their configs.
    ///
    /// `progress` gets the number of subjects that are done, and the number of all.
    pub async fn all(
        &self,
        prefix: &str,
        progress: impl FnMut(usize, usize),
    ) -> Result<Subjects, Error> {
        let names = self.scopes(prefix).await?;
        let Readable { subjects, denied } =
            self.subjects(names, &Subjects::new(), progress).await?;
        denied.into_values().next().map_or(Ok(subjects), Err)
    }

    /// As [`Self::all`], for these names. The older versions in `known` are not read again.
    pub async fn subjects(
        &self,
        names: BTreeSet<String>,
        known: &Subjects,
        mut progress: impl FnMut(usize, usize),
    ) -> Result<Readable, Error> {
        let total = names.len();
        let size = &SizeLimit::default();
        let read = |name: String| async move {
            let definition = self.subject(&name, known.get(&name), size).await;
            (name, definition)
        };
        let mut reads = stream::iter(names).map(read).buffer_unordered(CONCURRENT_SUBJECTS);
        let mut readable = Readable::default();
        while let Some((name, definition)) = reads.next().await {
            match definition {
                Err(why @ Error::Refused { status: HTTP_FORBIDDEN, .. }) => {
                    readable.denied.insert(name, why);
                }
                definition => {
                    readable.subjects.insert(name, definition?);
                }
            }
            progress(readable.subjects.len() + readable.denied.len(), total);
        }
        Ok(readable)
    }

    /// The names that begin with `prefix`: those of subjects, those of contexts as `:.name:`, and the
    /// empty name of the registry.
    pub async fn scopes(&self, prefix: &str) -> Result<BTreeSet<String>, Error> {
        let mut names: BTreeSet<String> = self.get("/subjects?deleted=true").await?;
        // Not every registry has contexts.
        let contexts: Option<Vec<String>> = self.find("/contexts").await?;
        for context in contexts.unwrap_or_default() {
            // The default context is `.`, and its config is that of the registry.
            if context.starts_with('.') && context != "." {
                names.insert(format!(":{context}:"));
            }
        }
        names.insert(String::new());
        names.retain(|name| name.starts_with(prefix));
        Ok(names)
    }

    async fn subject(
        &self,
        name: &str,
        known: Option<&SubjectDefinition>,
        size: &SizeLimit,
    ) -> Result<SubjectDefinition, Error> {
        let config = self.config(name).await?;
        size.add(&json!(config))?;
        // The registry would respond with the versions of another subject, perhaps of another context.
        if config.contains_key("alias") {
            return Ok(SubjectDefinition { config, versions: Vec::new() });
        }
        // In the other order, a version that is added between the requests would count as deleted.
        let numbers = self.version_numbers(name, "?deleted=true").await?;
        let live_numbers = self.version_numbers(name, "").await?;
        let mut versions = Vec::new();
        // After a permanent deletion or a failover, a known number can belong to another schema. So
        // the known versions count only from the newest one on that has proved to be the same.
        let mut is_known_right = false;
        for &number in numbers.iter().rev() {
            let known = known_version(known, number);
            let version = match known {
                Some(version) if is_known_right => version.clone(),
                _ => self.version(name, Some(number)).await?,
            };
            is_known_right |= known.is_some_and(|known| known.id == version.id);
            if version.id.is_none() {
                return Err(Error::Unusable(format!("version {number} of {name} has no id")));
            }
            size.add(&version.body())?;
            versions.push(SchemaVersion { deleted: !live_numbers.contains(&number), ..version });
        }
        versions.reverse();
        Ok(SubjectDefinition { config, versions })
    }

    /// The registry itself has no versions, and neither has a name that gets a 404.
    async fn version_numbers(&self, name: &str, query: &str) -> Result<BTreeSet<i32>, Error> {
        if name.is_empty() {
            return Ok(BTreeSet::new());
        }
        let numbers = self.find(&format!("/subjects/{}/versions{query}", escape(name))).await?;
        Ok(numbers.unwrap_or_default())
    }
}

fn known_version(known: Option<&SubjectDefinition>, number: i32) -> Option<&SchemaVersion> {
    known?.versions.iter().find(|known| known.version == number)
}

/// Counts what the concurrent reads of one registry have received.
#[derive(Default)]
struct SizeLimit {
    bytes: AtomicUsize,
}

impl SizeLimit {
    /// Counts a config or a version. Fails if the limit was reached before it.
    fn add(&self, entry: &Value) -> Result<(), Error> {
        let entry_bytes = entry.to_string().len() + ENTRY_BYTES;
        let bytes_before = self.bytes.fetch_add(entry_bytes, Ordering::Relaxed);
        if bytes_before >= REGISTRY_BYTES_MAX {
            let why = format!("the registry has more than {REGISTRY_BYTES_MAX} bytes");
            return Err(Error::Unusable(why));
        }
        Ok(())
    }
}
