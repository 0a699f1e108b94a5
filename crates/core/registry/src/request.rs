//! A request. Unknown parameters and fields are ignored, because new clients add some.

use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;
use serde_json::Value;
use walrus_metadata::schemas::{context_of, qualified};

use crate::error::{Code, Error};

const SUBJECT_BYTES_MAX: usize = 1024;

#[derive(Debug, Clone)]
pub struct Request {
    pub(crate) method: String,
    /// Decoded, and without `/contexts/NAME`.
    pub(crate) path: Vec<String>,
    pub(crate) context: String,
    query: Vec<(String, String)>,
    body: Vec<u8>,
}

impl Request {
    /// `target` is a path with its query.
    pub fn new(method: &str, target: &str, body: Vec<u8>) -> Self {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let steps = path.split('/').filter(|it| !it.is_empty());
        let mut path: Vec<String> =
            steps.map(|it| percent_decode_str(it).decode_utf8_lossy().into()).collect();
        let mut context = String::new();
        if path.len() > 2 && path[0] == "contexts" {
            context = format!(":.{}:", path[1].trim_matches(':').trim_start_matches('.'));
            path.drain(..2);
        }
        let query = url::form_urlencoded::parse(query.as_bytes()).into_owned().collect();
        Self { method: method.to_owned(), path, context, query, body }
    }

    /// Whether it asks for the schema of an id or a GUID. A node that knows it need not be up to date.
    pub fn is_by_id(&self) -> bool {
        self.method == "GET" && self.path.len() == 3 && self.path[0] == "schemas"
    }

    /// The same question by id for another registry, with nothing else of the client in it.
    pub fn by_id_elsewhere(&self) -> Option<String> {
        let given = self.path.get(2).filter(|_| self.is_by_id())?;
        let Ok(id) = given.parse::<i32>() else {
            return Some(format!("/schemas/guids/{}", uuid::Uuid::try_parse(given).ok()?));
        };
        let subject = qualified(&self.context, self.parameter("subject").unwrap_or(""));
        Some(format!(
            "/schemas/ids/{id}?subject={}",
            url::form_urlencoded::byte_serialize(subject.as_bytes()).collect::<String>()
        ))
    }

    /// Whether it is answered in microseconds.
    pub fn is_quick(&self) -> bool {
        self.is_by_id() && !self.wants_descriptor()
    }

    pub(crate) fn wants_descriptor(&self) -> bool {
        self.parameter("format").is_some_and(|it| it.eq_ignore_ascii_case("serialized"))
    }

    pub(crate) fn parameters(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.query.iter().filter(move |(key, _)| key == name).map(|(_, value)| &**value)
    }

    pub(crate) fn parameter(&self, name: &'static str) -> Option<&str> {
        self.parameters(name).next()
    }

    pub(crate) fn flag(&self, name: &'static str) -> bool {
        self.parameter(name).is_some_and(|it| it.eq_ignore_ascii_case("true"))
    }

    /// Whether a list has such a version or subject.
    pub(crate) fn shows(&self, is_deleted: bool) -> bool {
        if self.flag("deletedOnly") { is_deleted } else { !is_deleted || self.flag("deleted") }
    }

    /// Whether `subjectPrefix` selects a subject. Without a context in the path, the default is all.
    pub(crate) fn selects(&self, subject: &str) -> bool {
        let prefix = self.parameter("subjectPrefix").unwrap_or(if self.context.is_empty() {
            ":*:"
        } else {
            ""
        });
        if let Some(rest) = prefix.strip_prefix(":*:") {
            return subject[context_of(subject).len()..].starts_with(rest);
        }
        let prefix = qualified(&self.context, prefix);
        subject.starts_with(&prefix) && context_of(subject) == context_of(&prefix)
    }

    pub(crate) fn page<T>(&self, all: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
        let number = |name| self.parameter(name)?.parse().ok();
        all.into_iter()
            .skip(number("offset").unwrap_or(0))
            .take(number("limit").filter(|it| *it > 0).unwrap_or(usize::MAX))
    }

    pub(crate) fn list<T: Into<Value>>(&self, all: impl IntoIterator<Item = T>) -> Value {
        self.page(all).collect()
    }

    pub(crate) fn body<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let json = self.body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&self.body);
        serde_json::from_slice(json).map_err(|why| {
            Code::BadRequest.because(format_args!("the body of the request is invalid: {why}"))
        })
    }
}

/// With `may_be_context` also the name of a context or of the registry passes.
pub fn check_subject(subject: &str, may_be_context: bool) -> Result<(), Error> {
    let is_named = may_be_context || subject != context_of(subject);
    if is_named
        && subject.len() <= SUBJECT_BYTES_MAX
        && !subject.contains(char::is_control)
        && qualified("", subject) == subject
    {
        return Ok(());
    }
    Err(Code::InvalidSubject.because(format_args!(
        "a subject has 1 to {SUBJECT_BYTES_MAX} bytes, and no control characters"
    )))
}
