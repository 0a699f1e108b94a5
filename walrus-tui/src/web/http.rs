//! Requests and responses, as the rest of the web console sees them.

use std::{fs::File, net::IpAddr};

use hyper::{HeaderMap, Method, StatusCode, Uri};
use maud::Html;

/// A request that has arrived whole.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) method: Method,
    /// The path of a proxy, and that of a context, once they are split from `path`.
    pub(super) prefix: String,
    pub(super) path: String,
    /// Those of the query, or for a POST those of its form.
    pub(super) fields: Fields,
    pub(super) headers: HeaderMap,
    pub(super) from: IpAddr,
}

impl Request {
    /// A header that is not text counts as an empty one, and not as a missing one.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap_or_default())
    }

    /// The values of the cookies with a name.
    pub(super) fn cookies(&self, name: &str) -> impl Iterator<Item = &str> {
        self.all_cookies().filter(move |(other, _)| *other == name).map(|(_, value)| value)
    }

    /// Names and values. A browser sends the oldest first.
    pub(super) fn all_cookies(&self) -> impl Iterator<Item = (&str, &str)> {
        let lines = self.headers.get_all("cookie").iter().filter_map(|line| line.to_str().ok());
        lines.flat_map(|line| line.split(';')).filter_map(|pair| pair.trim().split_once('='))
    }

    /// Whether a link on a page with the same path was followed. A reload is no such click.
    pub(super) fn is_click_within_page(&self) -> bool {
        let is_same = self.referer().is_some_and(|from| from.path() == self.whole_path());
        is_same && self.header("cache-control").is_none()
    }

    /// The page that has sent it.
    pub(super) fn referer(&self) -> Option<Uri> {
        self.header("referer")?.parse().ok()
    }

    fn whole_path(&self) -> String {
        format!("{}{}", self.prefix, self.path)
    }

    /// Whether the script of an open page asks, and not a person.
    pub(super) fn is_update(&self) -> bool {
        self.header("walrus-update").is_some()
    }
}

/// The names and values of a query or of a form.
#[derive(Debug, Default)]
pub(super) struct Fields(Vec<(String, String)>);

impl Fields {
    pub(super) fn parse(encoded: &[u8]) -> Self {
        Self(form_urlencoded::parse(encoded).into_owned().collect())
    }

    /// The value of a field; empty if it is missing.
    pub(super) fn text(&self, name: &str) -> &str {
        self.0.iter().find(|(other, _)| other == name).map_or("", |(_, value)| value)
    }

    /// The values of all fields with this name.
    pub(super) fn all(&self, name: String) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(other, _)| *other == name).map(|(_, value)| value.as_str())
    }

    /// The value of a field, unless it is missing or empty.
    pub(super) fn given(&self, name: &str) -> Option<String> {
        Some(self.text(name)).filter(|value| !value.is_empty()).map(str::to_owned)
    }
}

/// A path with a query. Empty values are left out.
pub(super) fn url(path: &str, fields: &[(&str, &str)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(fields.iter().filter(|(_, value)| !value.is_empty()));
    match query.finish() {
        query if query.is_empty() => path.to_owned(),
        query => format!("{path}?{query}"),
    }
}

#[derive(Debug)]
pub(super) struct Response {
    pub(super) status: StatusCode,
    pub(super) headers: Vec<(&'static str, String)>,
    pub(super) body: Body,
}

#[derive(Debug)]
pub(super) enum Body {
    Text(String),
    /// From its current position on.
    File(File),
}

impl Response {
    pub(super) fn of(status: StatusCode, kind: &str, text: impl Into<String>) -> Self {
        let headers = vec![("content-type", format!("{kind}; charset=utf-8"))];
        Self { status, headers, body: Body::Text(text.into()) }
    }

    pub(super) fn html(status: StatusCode, page: Html) -> Self {
        Self::of(status, "text/html", page)
    }

    pub(super) fn plain(status: StatusCode, sentence: &str) -> Self {
        Self::of(status, "text/plain", format!("{sentence}\n"))
    }

    pub(super) fn redirect(to: impl ToString) -> Self {
        Self::plain(StatusCode::SEE_OTHER, "").with("location", to.to_string())
    }

    pub(super) fn with(mut self, header: &'static str, value: String) -> Self {
        self.headers.push((header, value));
        self
    }
}
