//! Shows keys and values as JSON, if they name a schema and the whole payload fits it.

use std::{
    collections::BTreeMap,
    panic::resume_unwind,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use walrus_schema::wire::{Body, Part, Tag};
use walrus_wire::records::Record;

use crate::{
    label::Label,
    lookup::{Candidate, Candidates, Lookup, context_prefix},
    registry::{Error, Registry},
};

/// The number of tags whose schemas are cached. A full cache is emptied.
const SCHEMAS_MAX: usize = 1_000;
/// Binary keys can look like any number of ids. After this many misses, no more are asked for.
const MISSES_MAX: usize = 50;
/// The ending of the topics and subjects in which a second site keeps what a failover has left behind.
pub(crate) const DIVERGED: &str = ".diverged";
/// A number in binary form can begin like the tag of a schema, and the rest can fit that schema.
const NUMBER_BYTES_MAX: usize = 8;
/// The misses are forgotten this long after the last one.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// Decodes the keys or the values of one topic, and caches their schemas.
#[derive(Debug)]
pub struct Decoder {
    lookup: Lookup,
    part: Part,
    schemas: BTreeMap<Tag, Candidates>,
    /// The tags whose schemas could not be read, so that not every record asks again.
    misses: BTreeMap<Tag, Error>,
    last_miss_at: Instant,
}

/// A key or value as one line of JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    pub json: Vec<u8>,
    pub schema: Arc<Label>,
    /// Why the JSON may not be what the producer meant.
    pub doubt: Option<String>,
    /// The Protobuf message, unless it is the first of its file. The JSON does not show it.
    pub message: Option<String>,
}

/// Why a key or value that names a schema is not decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Undecoded {
    /// Its id means several schemas, and its bytes do not decide between them.
    #[error("{0}")]
    Ambiguous(String),
    /// Its schema cannot be read, or it does not fit that schema.
    #[error("{0}")]
    Failed(String),
}

impl Decoder {
    /// The decoder for the keys of a topic, and that for its values. With a `context`, all ids mean
    /// the schemas of that context.
    pub fn both(registry: &Registry, topic: &str, context: Option<&str>) -> [Self; 2] {
        [Part::Key, Part::Value].map(|part| Self {
            lookup: Lookup {
                registry: registry.clone(),
                topic: topic.to_owned(),
                // A rewind saves records with the schemas of the topic from which they come.
                subject: format!("{}-{}", topic.trim_end_matches(DIVERGED), part.name()),
                context: context.map(context_prefix),
            },
            part,
            schemas: BTreeMap::new(),
            misses: BTreeMap::new(),
            last_miss_at: Instant::now(),
        })
    }

    /// Decodes the key or the value, or says for people why it cannot. Returns `None` if that part
    /// names no schema. This blocks while it asks the registry for a new schema.
    pub fn decode(&mut self, record: &Record<'_>) -> Option<Result<Decoded, Undecoded>> {
        let bytes = match self.part {
            Part::Key => record.key?,
            Part::Value => record.value?,
        };
        let (tag, body) = self.part.split(bytes, record.headers().flatten())?;
        if !self.schemas.contains_key(&tag)
            && let Err(why) = self.load(tag)
        {
            return Some(Err(Undecoded::Failed(why)));
        }
        let candidates = self.schemas.get(&tag)?;
        let mut decoded = decode_with_any(candidates, tag, body);
        let may_be_binary = self.part == Part::Key || bytes.len() <= NUMBER_BYTES_MAX;
        if let Ok(decoded) = &mut decoded
            && may_be_binary
            && !candidates.schemas.iter().any(|candidate| candidate.is_expected)
        {
            decoded.doubt.get_or_insert_with(|| {
                let subject = &self.lookup.subject;
                format!("{subject} does not have {tag}, so these bytes may be a number or other binary data")
            });
        }
        Some(decoded)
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

    /// Waits for the registry on another thread. The caller's thread may belong to a runtime, and
    /// then it cannot start a second one.
    fn fetch_blocking(&self, tag: Tag) -> Result<Candidates, Error> {
        let fetch = || {
            let runtime = walrus_host::local_runtime().build();
            let runtime = runtime.map_err(|why| Error::Unusable(why.to_string()))?;
            runtime.block_on(Box::pin(self.lookup.candidates(tag)))
        };
        let joined = thread::scope(|scope| scope.spawn(fetch).join());
        joined.unwrap_or_else(|panic| resume_unwind(panic))
    }
}

/// Decodes a payload with the candidates that it fits, unless they read it differently.
fn decode_with_any(
    candidates: &Candidates,
    tag: Tag,
    body: Body<'_>,
) -> Result<Decoded, Undecoded> {
    let ambiguous = || Undecoded::Ambiguous(candidates.doubt.clone().unwrap_or_default());
    let mut chosen: Option<Decoded> = None;
    let mut failure = None;
    for candidate in &candidates.schemas {
        let decoded = match decode_with(candidate, tag, body) {
            Ok(decoded) => decoded,
            Err(why) => {
                failure.get_or_insert(why);
                continue;
            }
        };
        match &chosen {
            Some(first) if first.json != decoded.json => return Err(ambiguous()),
            Some(_) => {}
            None => chosen = Some(decoded),
        }
    }
    let Some(mut decoded) = chosen else { return Err(failure.unwrap_or_else(ambiguous)) };
    if let Some(doubt) = &candidates.doubt {
        decoded.doubt = Some(match decoded.doubt.take() {
            Some(of_payload) => format!("{of_payload}; {doubt}"),
            None => doubt.clone(),
        });
    }
    Ok(decoded)
}

fn decode_with(candidate: &Candidate, tag: Tag, body: Body<'_>) -> Result<Decoded, Undecoded> {
    let mut json = Vec::with_capacity(256);
    let doubt = candidate
        .parsed
        .decode(body, &mut json)
        .map_err(|why| Undecoded::Failed(format!("it does not fit {tag}: {why}")))?;
    Ok(Decoded {
        json,
        schema: Arc::clone(&candidate.label),
        doubt: doubt.map(|doubt| doubt.0),
        message: candidate.parsed.other_message(body),
    })
}

fn cannot_get(tag: Tag, why: &Error) -> String {
    format!("cannot get {tag}: {why}")
}

/// A decoded key as a search names it: a string has no quotes.
pub fn unquoted(json: &[u8]) -> &[u8] {
    if let [b'"', text @ .., b'"'] = json { text } else { json }
}
