//! Shows keys and values as JSON, if they name a schema and the whole payload fits it.

use std::{
    collections::BTreeMap,
    fmt,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use walrus_admin_api::escape;
use walrus_schema::{
    Parsed,
    wire::{Part, Tag},
};
use walrus_wire::records::Record;

use crate::registry::{Error, Registry};

/// A full cache starts again.
const SCHEMAS_MAX: usize = 1_000;
/// Binary keys can look like any number of ids. After these, no more are asked for.
const MISSES_MAX: usize = 50;
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// For the keys or the values of one topic.
#[derive(Debug)]
pub struct Decoder {
    registry: Registry,
    /// The one that is named if several subjects have a schema.
    subject: String,
    part: Part,
    known: BTreeMap<Tag, (Parsed, Arc<Label>)>,
    missed: BTreeMap<Tag, Error>,
    missed_at: Instant,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Label {
    pub id: i32,
    #[serde(rename = "type")]
    pub format: String,
    pub subject: Option<String>,
    pub version: Option<i32>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    pub json: Vec<u8>,
    pub schema: Arc<Label>,
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.format)?;
        if let Some((subject, version)) = self.subject.as_ref().zip(self.version) {
            write!(f, " {subject}@{version}")?;
        }
        write!(f, " (id {})", self.id)
    }
}

impl Decoder {
    /// For keys and for values.
    pub fn both(registry: &Registry, topic: &str) -> [Self; 2] {
        [Part::Key, Part::Value].map(|part| Self {
            registry: registry.clone(),
            subject: format!("{topic}-{}", part.name()),
            part,
            known: BTreeMap::new(),
            missed: BTreeMap::new(),
            missed_at: Instant::now(),
        })
    }

    /// `None` if the record names no schema. Blocks while it asks the registry for a new one.
    pub fn decode(&mut self, record: &Record<'_>) -> Option<Result<Decoded, String>> {
        let bytes = if self.part == Part::Key { record.key } else { record.value }?;
        let (tag, body) = self.part.split(bytes, record.headers().flatten())?;
        if !self.known.contains_key(&tag)
            && let Err(why) = self.learn(tag)
        {
            return Some(Err(why));
        }
        let (parsed, label) = self.known.get(&tag)?;
        let mut json = Vec::with_capacity(256);
        let decoded =
            parsed.decode(body, &mut json).map_err(|why| format!("it does not fit {tag}: {why}"));
        Some(decoded.map(|()| Decoded { json, schema: Arc::clone(label) }))
    }

    fn learn(&mut self, tag: Tag) -> Result<(), String> {
        if self.missed_at.elapsed() > ASK_AGAIN_AFTER {
            self.missed.clear();
        }
        let failed = |why: &Error| format!("cannot get {tag}: {why}");
        if let Some(why) =
            self.missed.get(&tag).or(self.missed.values().find(|it| matches!(it, Error::Client(_))))
        {
            return Err(failed(why));
        }
        if self.missed.len() == MISSES_MAX {
            return Err(format!("{tag} was not looked up, after {MISSES_MAX} unknown ones"));
        }
        // On another thread, because that of the caller may be in a runtime.
        let ask = || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.map_err(|why| Error::Unusable(why.to_string()))?.block_on(self.fetch(tag))
        };
        match thread::scope(|scope| scope.spawn(ask).join())
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        {
            Ok(found) => {
                if self.known.len() == SCHEMAS_MAX {
                    self.known.clear();
                }
                self.known.insert(tag, found);
                Ok(())
            }
            Err(why) => {
                self.missed_at = Instant::now();
                Err(failed(self.missed.entry(tag).or_insert(why)))
            }
        }
    }

    async fn fetch(&self, tag: Tag) -> Result<(Parsed, Arc<Label>), Error> {
        let (id, within) = match tag {
            Tag::Id(id) => (id, self.subject.clone()),
            Tag::Guid(guid) => {
                let all: Value = self.registry.get(&format!("/schemas/guids/{guid}/ids")).await?;
                let id = all[0]["id"].as_i64().and_then(|it| it.try_into().ok());
                (
                    id.ok_or_else(|| Error::Unusable("it has no id".into()))?,
                    format!(":{}:", all[0]["context"].as_str().unwrap_or(".")),
                )
            }
        };
        let path = |rest: &str| {
            format!("/schemas/ids/{id}{rest}?deleted=true&subject={}", escape(&within))
        };
        let schema = self.registry.schema(&path("")).await?;
        let parsed = self.registry.parsed(&within, &schema).await?;
        // The record can be shown without them, and not every registry lists them.
        let uses: Vec<Label> = self.registry.get(&path("/versions")).await.unwrap_or_default();
        let usual = uses
            .into_iter()
            .max_by_key(|it| it.subject.as_ref() == Some(&self.subject))
            .unwrap_or_default();
        Ok((parsed, Arc::new(Label { id, format: schema.format, ..usual })))
    }
}

/// A decoded key as a search names it: a string has no quotes.
pub fn unquoted(json: &[u8]) -> &[u8] {
    if let [b'"', text @ .., b'"'] = json { text } else { json }
}
