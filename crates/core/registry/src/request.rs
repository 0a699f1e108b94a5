//! Parses a request to the registry.
//!
//! Unknown parameters and fields are ignored, because new clients add some.

use std::fmt;

use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;
use serde_json::Value;
use url::form_urlencoded;
use uuid::Uuid;
use walrus_metadata::schemas::{Version, context_of, qualified};

use crate::error::{Code, Error};

const SUBJECT_BYTES_MAX: usize = 1024;
/// In `subjectPrefix`, this stands for every context.
const ANY_CONTEXT: &str = ":*:";
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// An HTTP request to the registry.
#[derive(Debug, Clone)]
pub struct Request {
    pub(crate) method: Method,
    /// The decoded segments of the path, without a leading `/contexts/NAME`.
    pub(crate) path: Vec<String>,
    /// The context that the path names, as a prefix like `:.name:`. It is empty if there is none.
    pub(crate) context: String,
    /// Whether the path has the name of that context without its leading dot.
    is_context_bare: bool,
    is_from_franz_go: bool,
    query: Vec<(String, String)>,
    body: Vec<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Method {
    Get,
    Head,
    Post,
    Put,
    Delete,
    /// No route has this method. The error repeats it.
    Other(String),
}

/// The form in which a response has the text of a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TextForm {
    Stored,
    /// A Protobuf schema is sent as a descriptor.
    Serialized,
    /// An Avro schema is sent with the types that it refers to written into it.
    Resolved,
}

/// Whether a look-up also finds soft-deleted versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Include {
    LiveOnly,
    Deleted,
}

impl Request {
    /// `target` is a path with its query.
    pub fn new(method: &str, target: &str, body: Vec<u8>) -> Self {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let segments = path.split('/').filter(|segment| !segment.is_empty());
        let mut path: Vec<String> = segments
            .map(|segment| percent_decode_str(segment).decode_utf8_lossy().into())
            .collect();
        let mut context = String::new();
        let mut is_context_bare = false;
        if path.len() > 2 && path[0] == "contexts" {
            context = context_prefix(&path[1]);
            is_context_bare = !path[1].starts_with([':', '.']);
            path.drain(..2);
        }
        let query = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
        let method = Method::named(method);
        Self { method, path, context, is_context_bare, is_from_franz_go: false, query, body }
    }

    /// Notes the header `User-Agent`, because one response depends on the client's library.
    #[must_use]
    pub fn sent_by(self, user_agent: &str) -> Self {
        Self { is_from_franz_go: user_agent.starts_with("franz-go"), ..self }
    }

    /// How a response names `subject`. After a registration franz-go looks for its subject among
    /// those of the id. If its context is `shop`, it knows `orders` but not `:.shop:orders`.
    pub(crate) fn shown_subject<'a>(&self, subject: &'a str) -> &'a str {
        if self.is_from_franz_go && self.is_context_bare {
            return subject.strip_prefix(&self.context).unwrap_or(subject);
        }
        subject
    }

    /// The topic of `GET /walrus/topics/TOPIC`. The registry does not know topics, so its node responds.
    pub fn topic(&self) -> Option<&str> {
        let [first, second, topic] = &self.path[..] else { return None };
        (self.method == Method::Get && first == "walrus" && second == "topics").then_some(topic)
    }

    /// Whether it asks for the schema of an id or a GUID.
    pub fn is_by_id(&self) -> bool {
        self.id_or_guid().is_some()
    }

    /// The path with which another registry is asked for the same id or GUID. It has nothing else
    /// that the client has sent.
    pub fn by_id_elsewhere(&self) -> Option<String> {
        let given = self.id_or_guid()?;
        let Ok(id) = given.parse::<i32>() else {
            let guid = Uuid::try_parse(given).ok()?;
            return Some(format!("/schemas/guids/{guid}"));
        };
        let subject = self.subject_of_id();
        let escaped: String = form_urlencoded::byte_serialize(subject.as_bytes()).collect();
        Some(format!("/schemas/ids/{id}?subject={escaped}"))
    }

    /// Whether it is answered in microseconds, because nothing has to be parsed.
    pub fn is_quick(&self) -> bool {
        self.is_by_id() && self.text_form() == TextForm::Stored
    }

    /// The last segment of `GET /schemas/ids/ID` or `GET /schemas/guids/GUID`.
    pub(crate) fn id_or_guid(&self) -> Option<&str> {
        match &self.path[..] {
            [first, _, given] if self.method == Method::Get && first == "schemas" => Some(given),
            _ => None,
        }
    }

    /// The subject that a request by id names. It decides in which context the id is meant.
    pub(crate) fn subject_of_id(&self) -> String {
        qualified(&self.context, self.parameter("subject").unwrap_or(""))
    }

    /// Whether a request by id names a context. [`Self::subject_of_id`] omits the default one.
    pub(crate) fn names_context_of_id(&self) -> bool {
        !self.context.is_empty()
            || self.parameter("subject").is_some_and(|subject| subject.starts_with(":."))
    }

    /// The form that the parameter `format` asks for. An unknown one is ignored.
    pub(crate) fn text_form(&self) -> TextForm {
        match self.parameter("format") {
            Some(format) if format.eq_ignore_ascii_case("serialized") => TextForm::Serialized,
            Some(format) if format.eq_ignore_ascii_case("resolved") => TextForm::Resolved,
            Some(_) | None => TextForm::Stored,
        }
    }

    /// All values of a parameter that can be repeated.
    pub(crate) fn parameters(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.query.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    fn parameter(&self, name: &'static str) -> Option<&str> {
        self.parameters(name).next()
    }

    /// Whether a parameter is `true`, in upper or lower case.
    pub(crate) fn flag(&self, name: &'static str) -> bool {
        self.parameter(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The versions among which this request looks for one.
    pub(crate) fn include(&self) -> Include {
        let wants_deleted = self.flag("deletedOnly") || self.flag("deleted");
        if wants_deleted { Include::Deleted } else { Include::LiveOnly }
    }

    /// Whether the response lists a version or subject that is soft-deleted, or one that is not.
    pub(crate) fn lists(&self, is_deleted: bool) -> bool {
        if self.flag("deletedOnly") {
            return is_deleted;
        }
        !is_deleted || self.flag("deleted")
    }

    /// Whether `subjectPrefix` selects a subject. Without that parameter a request selects the
    /// context in its path, or else all contexts.
    pub(crate) fn selects(&self, subject: &str) -> bool {
        let default = if self.context.is_empty() { ANY_CONTEXT } else { "" };
        let prefix = self.parameter("subjectPrefix").unwrap_or(default);
        let context = context_of(subject);
        if let Some(prefix_in_context) = prefix.strip_prefix(ANY_CONTEXT) {
            return subject[context.len()..].starts_with(prefix_in_context);
        }
        let prefix = qualified(&self.context, prefix);
        subject.starts_with(&prefix) && context == context_of(&prefix)
    }

    /// The part of a list that `offset` and `limit` select. A limit below 1 means no limit.
    pub(crate) fn page<T>(&self, list: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
        let number = |name| self.parameter(name)?.parse::<usize>().ok();
        let offset = number("offset").unwrap_or(0);
        let limit = number("limit").filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        list.into_iter().skip(offset).take(limit)
    }

    /// [`Self::page`] as a JSON array.
    pub(crate) fn json_page<T: Into<Value>>(&self, list: impl IntoIterator<Item = T>) -> Value {
        self.page(list).collect()
    }

    /// Parses the body as JSON.
    pub(crate) fn body<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let json = self.body.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(&self.body);
        serde_json::from_slice(json).map_err(|why| {
            Code::BadRequest.because(format_args!("the body of the request is invalid: {why}"))
        })
    }

    /// The error for a request that no route has. Serializers try the paths of newer registries, and
    /// continue without them only after a 404.
    pub(crate) fn no_path(&self) -> Error {
        let path = self.path.join("/");
        Code::NoPath.because(format_args!("this schema registry has no {} /{path}", self.method))
    }
}

impl Method {
    fn named(name: &str) -> Self {
        match name {
            "GET" => Self::Get,
            "HEAD" => Self::Head,
            "POST" => Self::Post,
            "PUT" => Self::Put,
            "DELETE" => Self::Delete,
            other => Self::Other(other.to_owned()),
        }
    }
}

impl fmt::Display for Method {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Get => "GET",
            Self::Head => "HEAD",
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Delete => "DELETE",
            Self::Other(name) => name,
        })
    }
}

impl Include {
    /// Whether a look-up with this setting finds `version`.
    pub(crate) fn finds(self, version: &Version) -> bool {
        self == Self::Deleted || !version.is_deleted
    }
}

/// Checks that `subject` can be stored as a name. With `may_be_context` any scope passes: also the
/// name of a context, and the empty name of the registry.
pub fn check_subject(subject: &str, may_be_context: bool) -> Result<(), Error> {
    // The default context is stored without its prefix `:.:`, so no request would find such a name.
    let is_stored_form = qualified("", subject) == subject;
    let is_valid = (may_be_context || is_subject(subject))
        && subject.len() <= SUBJECT_BYTES_MAX
        && !subject.contains(char::is_control)
        && is_stored_form;
    if !is_valid {
        return Err(Code::InvalidSubject.because(format_args!(
            "a subject has 1 to {SUBJECT_BYTES_MAX} bytes, and no control characters"
        )));
    }
    Ok(())
}

/// The prefix `:.name:` of a context. Clients write its name as `name`, `.name` or `:.name:`.
pub(crate) fn context_prefix(given: &str) -> String {
    format!(":.{}:", given.trim_matches(':').trim_start_matches('.'))
}

/// Whether `scope` is a subject, and not a context or the whole registry.
pub(crate) fn is_subject(scope: &str) -> bool {
    scope != context_of(scope)
}
