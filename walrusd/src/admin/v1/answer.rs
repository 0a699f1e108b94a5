//! Reads requests and writes responses of `/v1`.

use std::{collections::BTreeMap, sync::Arc};

use axum::{
    Json,
    body::to_bytes,
    extract::{FromRequest, FromRequestParts, Path, Request, rejection::PathRejection},
    http::{HeaderMap, StatusCode, Uri, header, request::Parts},
    response::{IntoResponse, Response},
};
use serde::de::DeserializeOwned;
use walrus_admin_api::{ApiError, Code, Document, ErrorDocument, Kind, unescape};
use walrus_operator::Operator;
use walrus_types::NodeId;

use super::super::sources::Sources;

/// The size limit of a request body. A rollover of 1,000 topics with the longest names fits.
const BODY_BYTES_MAX: usize = 512 << 10;

/// The result of a handler.
pub(super) type Answer<T> = Result<Reply<T>, Refused>;

/// A document in its envelope.
#[derive(Debug)]
pub(super) struct Reply<T>(pub(super) T);

impl<T: Kind + serde::Serialize> IntoResponse for Reply<T> {
    fn into_response(self) -> Response {
        match serde_json::to_vec(&Document::of(&self.0)) {
            Ok(document) => json(document),
            Err(why) => {
                let why = format!("the response cannot be written as JSON: {why}");
                refusal(ApiError::new(Code::Internal, why), Vec::new())
            }
        }
    }
}

/// A response with a document that is JSON already.
pub(super) fn json(document: Vec<u8>) -> Response {
    ([(header::CONTENT_TYPE, "application/json")], document).into_response()
}

/// An error response.
#[derive(Debug)]
pub(in crate::admin) struct Refused(pub(in crate::admin) ApiError);

impl From<ApiError> for Refused {
    fn from(error: ApiError) -> Self {
        Self(error)
    }
}

impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        refusal(self.0, Vec::new())
    }
}

/// An error response. `routes` lists the routes if the path does not exist.
pub(in crate::admin) fn refusal(error: ApiError, routes: Vec<String>) -> Response {
    let status = StatusCode::from_u16(error.code.status()).unwrap_or_default();
    (status, Json(ErrorDocument { error, routes })).into_response()
}

/// The running node, as an argument of handlers.
pub(super) struct Live(pub(super) Arc<Operator>);

impl FromRequestParts<Sources> for Live {
    type Rejection = Refused;

    async fn from_request_parts(_parts: &mut Parts, sources: &Sources) -> Result<Self, Refused> {
        Ok(Self(live(sources)?))
    }
}

/// The running node, or the reason why it does not serve yet or any more.
pub(in crate::admin) fn live(sources: &Sources) -> Result<Arc<Operator>, ApiError> {
    let Some(operator) = sources.operator.get() else {
        let reason = sources.health.state().reason();
        return Err(if sources.bootstrap.is_awaited() {
            ApiError::new(Code::NoCluster, "this node has no cluster yet and waits for a command")
                .hint("run walrusctl cluster bootstrap, or walrusctl cluster join HOST:PEERPORT")
        } else {
            let why = reason.unwrap_or_else(|| "the node is starting".into());
            ApiError::new(Code::Starting, why).hint("try again in a moment, or use another node")
        });
    };
    match operator.upgrade().filter(|operator| !operator.broker.is_draining()) {
        Some(operator) => Ok(operator),
        None => Err(ApiError::new(Code::Stopping, "the node is stopping").hint("use another node")),
    }
}

/// A JSON body of limited size. Requests of web pages are rejected.
#[derive(Debug)]
pub(in crate::admin) struct Sent<T, const BYTES_MAX: usize = BODY_BYTES_MAX>(
    pub(in crate::admin) T,
);

impl<T: DeserializeOwned, const BYTES_MAX: usize> FromRequest<Sources> for Sent<T, BYTES_MAX> {
    type Rejection = Refused;

    async fn from_request(request: Request, _sources: &Sources) -> Result<Self, Refused> {
        let headers = request.headers();
        // Browsers send the origin of a page with every POST; other clients do not. A web page must
        // not control a cluster, even if it can reach the port.
        if headers.contains_key(header::ORIGIN) {
            let why = "requests of web pages cannot change the cluster";
            return Err(ApiError::new(Code::Forbidden, why).hint("use walrusctl").into());
        }
        if !is_json(headers) {
            let error = ApiError::new(
                Code::UnsupportedMediaType,
                "the request body is not declared as JSON",
            );
            return Err(error.hint("send content-type: application/json").into());
        }
        let told_length = headers
            .get(header::CONTENT_LENGTH)
            .and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
        let bytes = to_bytes(request.into_body(), BYTES_MAX).await.map_err(|why| {
            // Incomplete bodies fail here too. Only their declared length distinguishes them.
            match told_length {
                Some(length) if length <= BYTES_MAX => ApiError::new(
                    Code::BadRequest,
                    format!("the request body is incomplete: {why}"),
                ),
                Some(_) | None => ApiError::new(
                    Code::TooLarge,
                    format!("the request body exceeds {BYTES_MAX} bytes"),
                ),
            }
        })?;
        let body = serde_json::from_slice(&bytes);
        let body = body.map_err(|why| {
            ApiError::new(Code::BadRequest, format!("invalid request body: {why}"))
        })?;
        Ok(Self(body))
    }
}

fn is_json(headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let kind = kind.and_then(|kind| kind.split(';').next()).map(str::trim);
    kind.is_some_and(|kind| kind.eq_ignore_ascii_case("application/json"))
}

/// Decodes the query parameters. Unknown ones are an error.
pub(super) fn parameters<'a>(
    uri: &'a Uri,
    known: &[&str],
) -> Result<BTreeMap<&'a str, String>, ApiError> {
    let pairs = uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
    let mut found = BTreeMap::new();
    for pair in pairs {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        if !known.contains(&name) {
            let why = format!("unknown parameter {name:?}; known parameters: {}", known.join(", "));
            return Err(ApiError::new(Code::BadRequest, why));
        }
        let value = unescape(value).ok_or_else(|| {
            let why = format!("{name}: {value:?} has an invalid % escape");
            ApiError::new(Code::BadRequest, why)
        })?;
        found.insert(name, value);
    }
    Ok(found)
}

/// Parses a parameter, if it is given.
pub(super) fn parameter<T: std::str::FromStr>(
    all: &BTreeMap<&str, String>,
    name: &str,
) -> Result<Option<T>, ApiError> {
    let Some(given) = all.get(name) else { return Ok(None) };
    match given.parse() {
        Ok(value) => Ok(Some(value)),
        Err(_) => Err(ApiError::new(Code::BadRequest, format!("{name}: invalid value {given:?}"))),
    }
}

pub(super) fn node_id(given: &str) -> Result<NodeId, ApiError> {
    given.parse().map_err(|why| ApiError::new(Code::BadRequest, format!("{why}")))
}

/// The names in the path.
pub(super) fn named<T>(path: Result<Path<T>, PathRejection>) -> Result<T, ApiError> {
    path.map(|Path(name)| name).map_err(|why| ApiError::new(Code::BadRequest, why.body_text()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_value_of_a_query_may_be_escaped() {
        let read = |query: &str| {
            let uri: Uri = format!("/v1/partitions?{query}").parse().unwrap();
            let found = parameters(&uri, &["after"]);
            found.map(|found| found.get("after").cloned()).map_err(|why| why.message)
        };
        for (query, expected) in [
            ("", Ok(None)),
            ("after", Ok(Some(""))),
            ("after=orders/3", Ok(Some("orders/3"))),
            ("after=orders%2F3", Ok(Some("orders/3"))),
            ("after=a%25b+c", Ok(Some("a%b+c"))),
            ("after=%2", Err("after: \"%2\" has an invalid % escape")),
            ("before=1", Err("unknown parameter \"before\"; known parameters: after")),
        ] {
            let expected = expected.map(|value| value.map(str::to_owned)).map_err(str::to_owned);
            assert_eq!(read(query), expected, "{query}");
        }
    }
}
