//! Shows keys and values as JSON, if they name a schema and the whole payload fits it.

use std::{
    collections::BTreeMap,
    fmt,
    panic::resume_unwind,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::runtime;
use walrus_admin_api::escape;
use walrus_schema::{
    Parsed,
    wire::{Part, Tag},
};
use walrus_wire::records::Record;

use crate::registry::{Error, Registry};

/// The number of cached schemas. A full cache is emptied.
const SCHEMAS_MAX: usize = 1_000;
/// Binary keys can look like any number of ids. After this many misses, no more are asked for.
const MISSES_MAX: usize = 50;
/// The misses are forgotten this long after the last one.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// Decodes the keys or the values of one topic, and caches their schemas.
#[derive(Debug)]
pub struct Decoder {
    registry: Registry,
    /// `TOPIC-key` or `TOPIC-value`. A label names it if several subjects have the schema.
    subject: String,
    part: Part,
    schemas: BTreeMap<Tag, CachedSchema>,
    /// The tags whose schemas could not be read, so that not every record asks again.
    misses: BTreeMap<Tag, Error>,
    last_miss_at: Instant,
}

#[derive(Debug)]
struct CachedSchema {
    parsed: Parsed,
    label: Arc<Label>,
}

/// Names the schema of a record for people.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Label {
    pub id: i32,
    #[serde(rename = "type")]
    pub format: String,
    /// A subject that has the schema, if the registry lists one.
    pub subject: Option<String>,
    /// The version of the schema in that subject.
    pub version: Option<i32>,
}

/// A key or value as one line of JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    pub json: Vec<u8>,
    pub schema: Arc<Label>,
}

/// How the REST API names a schema.
struct SchemaAddress {
    id: i32,
    /// A subject or a context. It tells in which context the id is meant.
    scope: String,
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.format)?;
        if let Some(subject) = &self.subject
            && let Some(version) = self.version
        {
            write!(f, " {subject}@{version}")?;
        }
        write!(f, " (id {})", self.id)
    }
}

impl Decoder {
    /// The decoder for the keys of a topic, and that for its values.
    pub fn both(registry: &Registry, topic: &str) -> [Self; 2] {
        [Part::Key, Part::Value].map(|part| Self {
            registry: registry.clone(),
            subject: format!("{topic}-{}", part.name()),
            part,
            schemas: BTreeMap::new(),
            misses: BTreeMap::new(),
            last_miss_at: Instant::now(),
        })
    }

    /// Decodes the key or the value, or says for people why it cannot. Returns `None` if that part
    /// names no schema. This blocks while it asks the registry for a new schema.
    pub fn decode(&mut self, record: &Record<'_>) -> Option<Result<Decoded, String>> {
        let bytes = match self.part {
            Part::Key => record.key?,
            Part::Value => record.value?,
        };
        let (tag, body) = self.part.split(bytes, record.headers().flatten())?;
        if !self.schemas.contains_key(&tag)
            && let Err(why) = self.load(tag)
        {
            return Some(Err(why));
        }
        let schema = self.schemas.get(&tag)?;
        let mut json = Vec::with_capacity(256);
        if let Err(why) = schema.parsed.decode(body, &mut json) {
            return Some(Err(format!("it does not fit {tag}: {why}")));
        }
        Some(Ok(Decoded { json, schema: Arc::clone(&schema.label) }))
    }

    /// Puts the schema of `tag` into the cache, or records the miss.
    fn load(&mut self, tag: Tag) -> Result<(), String> {
        if self.last_miss_at.elapsed() > ASK_AGAIN_AFTER {
            self.misses.clear();
        }
        self.check_worth_asking(tag)?;
        match self.fetch_blocking(tag) {
            Ok(schema) => {
                if self.schemas.len() == SCHEMAS_MAX {
                    self.schemas.clear();
                }
                self.schemas.insert(tag, schema);
                Ok(())
            }
            Err(why) => {
                let message = cannot_get(tag, &why);
                self.misses.insert(tag, why);
                self.last_miss_at = Instant::now();
                Err(message)
            }
        }
    }

    fn check_worth_asking(&self, tag: Tag) -> Result<(), String> {
        if let Some(why) = self.misses.get(&tag) {
            return Err(cannot_get(tag, why));
        }
        // A registry that was out of reach for one tag would cost a timeout for each of the others.
        if let Some(why) = self.misses.values().find(|why| matches!(why, Error::Client(_))) {
            return Err(cannot_get(tag, why));
        }
        if self.misses.len() == MISSES_MAX {
            return Err(format!("{tag} was not looked up, after {MISSES_MAX} unknown ones"));
        }
        Ok(())
    }

    /// Waits for [`Self::fetch`] on another thread. The caller's thread may belong to a runtime, and
    /// then it cannot start a second one.
    fn fetch_blocking(&self, tag: Tag) -> Result<CachedSchema, Error> {
        let fetch = || {
            let runtime = runtime::Builder::new_current_thread().enable_all().build();
            let runtime = runtime.map_err(|why| Error::Unusable(why.to_string()))?;
            runtime.block_on(self.fetch(tag))
        };
        let joined = thread::scope(|scope| scope.spawn(fetch).join());
        joined.unwrap_or_else(|panic| resume_unwind(panic))
    }

    async fn fetch(&self, tag: Tag) -> Result<CachedSchema, Error> {
        let address = self.address_of(tag).await?;
        let schema = self.registry.schema(&address.path("")).await?;
        let parsed = self.registry.parsed(&address.scope, &schema).await?;
        // Not every registry lists the versions of an id, and a record can be shown without them.
        let uses: Vec<Label> =
            self.registry.get(&address.path("/versions")).await.unwrap_or_default();
        let is_of_topic = |label: &Label| label.subject.as_ref() == Some(&self.subject);
        let preferred = uses.into_iter().max_by_key(is_of_topic).unwrap_or_default();
        let label = Label { id: address.id, format: schema.format, ..preferred };
        Ok(CachedSchema { parsed, label: Arc::new(label) })
    }

    async fn address_of(&self, tag: Tag) -> Result<SchemaAddress, Error> {
        let guid = match tag {
            Tag::Id(id) => return Ok(SchemaAddress { id, scope: self.subject.clone() }),
            Tag::Guid(guid) => guid,
        };
        // All ids of a GUID have the same schema, so the first one will do.
        let ids: Value = self.registry.get(&format!("/schemas/guids/{guid}/ids")).await?;
        let first = &ids[0];
        let Some(id) = first["id"].as_i64().and_then(|id| i32::try_from(id).ok()) else {
            return Err(Error::Unusable("it has no id".into()));
        };
        let context = first["context"].as_str().unwrap_or(".");
        Ok(SchemaAddress { id, scope: format!(":{context}:") })
    }
}

impl SchemaAddress {
    /// The path of the schema, followed by `rest`. Old records may name a soft-deleted version.
    fn path(&self, rest: &str) -> String {
        format!("/schemas/ids/{}{rest}?deleted=true&subject={}", self.id, escape(&self.scope))
    }
}

fn cannot_get(tag: Tag, why: &Error) -> String {
    format!("cannot get {tag}: {why}")
}

/// A decoded key as a search names it: a string has no quotes.
pub fn unquoted(json: &[u8]) -> &[u8] {
    if let [b'"', text @ .., b'"'] = json { text } else { json }
}
