//! A search of a topic as it is typed, and how far it has come.

use std::collections::BTreeMap;

use walrus_kafka_client::Filter;
use walrus_types::{TimestampMs, units};

/// What to find, as any of these words:
/// `TEXT key=K header=N=V @OFFSET @TIME latest follow schema-context=NAME where CONDITION`.
#[derive(Debug, Clone, Default)]
pub struct Query {
    pub typed: String,
    pub filter: Filter,
    /// Begin there, and read only the selected partition.
    pub offset: Option<i64>,
    pub time: Option<TimestampMs>,
    /// Only the newest value of each key.
    pub latest: bool,
    /// Continue with new records.
    pub follows: bool,
    /// The context whose schemas the ids in the records mean.
    pub schema_context: Option<String>,
}

impl PartialEq for Query {
    fn eq(&self, other: &Self) -> bool {
        self.typed == other.typed
    }
}

impl Eq for Query {}

/// The next offset of each partition, and where the search ends.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cursor {
    pub next: BTreeMap<i32, i64>,
    pub until: BTreeMap<i32, i64>,
    /// What was left at the start.
    pub total: u64,
}

impl Cursor {
    /// Offsets before the end.
    pub fn left(&self) -> u64 {
        self.next
            .iter()
            .filter_map(|(index, next)| u64::try_from(self.until.get(index)? - next).ok())
            .sum()
    }
}

impl Query {
    /// Text in double quotes has no other meaning.
    ///
    /// # Errors
    /// What is wrong, for the footer.
    pub fn parse(typed: &str, now: TimestampMs) -> Result<Self, String> {
        let mut query = Self { typed: typed.trim().to_owned(), ..Self::default() };
        let mut words = Vec::new();
        let mut key = None;
        let mut headers = Vec::new();
        let mut condition = None;
        let mut rest = typed.trim();
        while !rest.is_empty() {
            let quoted = rest.strip_prefix('"').and_then(|rest| rest.split_once('"'));
            let (word, after) = quoted.or_else(|| rest.split_once(' ')).unwrap_or((rest, ""));
            rest = after.trim_start();
            if quoted.is_some() {
                words.push(word);
            } else if word == "latest" {
                query.latest = true;
            } else if word == "follow" {
                query.follows = true;
            } else if word == "where" {
                condition = Some(rest.parse()?);
                break;
            } else if let Some(wanted) = word.strip_prefix("key=") {
                key = Some(wanted.to_owned());
            } else if let Some(wanted) = word.strip_prefix("header=") {
                headers.push(wanted.to_owned());
            } else if let Some(name) = word.strip_prefix("schema-context=") {
                query.schema_context = Some(name.to_owned());
            } else if let Some(start) = word.strip_prefix('@') {
                query.begin_at(start, now)?;
            } else {
                words.push(word);
            }
        }
        if !words.is_empty() {
            query.filter = Filter::containing(Some(&words.join(" ")));
        }
        query.filter.key = key;
        query.filter.headers = headers;
        query.filter.condition = condition;
        Ok(query)
    }

    /// `start` is what follows an `@`: an offset or a time.
    fn begin_at(&mut self, start: &str, now: TimestampMs) -> Result<(), String> {
        if start.parse::<u64>().is_ok() {
            self.offset = start.parse().ok();
            return Ok(());
        }
        let Some(time) = units::past(start, now) else {
            return Err(format!(
                "@{start} is not like @1200, @03:12 or @15m; put text in double quotes"
            ));
        };
        self.time = Some(time);
        Ok(())
    }
}
