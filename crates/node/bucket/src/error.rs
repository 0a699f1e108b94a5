//! Why a request to a bucket failed.

use object_store::Error;

/// The longest text of a store's response in a message.
const TEXT_CHARS_MAX: usize = 200;

/// No variant means "no data": a caller that expects an object treats each one as a failure.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    /// The URL or the environment is wrong.
    #[error("{0}")]
    Setup(String),
    #[error("the store has no object {0}")]
    NotFound(String),
    /// The same request would fail again.
    #[error("the store rejects the request: {why}; {next}")]
    Refused { why: String, next: &'static str },
    /// A write may have happened or not.
    #[error("the request to the store failed: {0}")]
    Failed(String),
}

const TOO_SHORT: &str = "the object is too short: put a whole copy back";

/// By the code in a response.
const REMEDIES: [(&[&str], &str); 4] = [
    (&["RequestTimeTooSkewed"], "correct the clock of this node"),
    (&["NoSuchBucket", "ContainerNotFound"], "create the bucket, or correct its name"),
    (
        &["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"],
        "the object is archived: restore it in the store, and remove the lifecycle rule",
    ),
    (
        &["PermanentRedirect", "AuthorizationHeaderMalformed"],
        "set AWS_REGION to the region of the bucket",
    ),
];

/// The text of the first element with this name.
fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0)
}

/// The status of a failed request, such as `403 Forbidden`, and its body. The library has them only
/// in its text.
fn response(text: &str) -> Option<(&str, &str)> {
    let (_, rest) = text.split_once("status code: ")?;
    Some(rest.split_once(':').unwrap_or((rest, "")))
}

/// Whether the store, or the library as it is set up, lacks what the request has asked for.
pub(crate) fn is_not_implemented(error: &Error) -> bool {
    matches!(error, Error::NotImplemented { .. })
        || response(&error.to_string()).is_some_and(|(status, _)| status.starts_with("501"))
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(TEXT_CHARS_MAX).collect()
}

impl BucketError {
    pub(crate) fn of_response(status: &str, body: &str, is_bulk_deletion: bool) -> Self {
        let code = element(body, "Code");
        let parts: Vec<_> =
            [Some(status), code, element(body, "Message")].into_iter().flatten().collect();
        let why = one_line(&format!("HTTP {}", parts.join(": ")));
        let known =
            REMEDIES.iter().find(|(codes, _)| code.is_some_and(|code| codes.contains(&code)));
        let next = match (known, status.get(..3).and_then(|number| number.parse().ok())) {
            (Some((_, next)), _) => next,
            // S3 sends it with the status 400.
            _ if code == Some("RequestTimeout") => return Self::Failed(why),
            (_, Some(416)) => TOO_SHORT,
            (_, Some(401 | 403)) => {
                "check the credentials in the environment of walrusd, and their permissions"
            }
            (_, Some(400 | 405 | 501)) if is_bulk_deletion => {
                "it may lack bulk deletion: set AWS_DISABLE_BULK_DELETE=true for walrusd"
            }
            (_, Some(300..=405 | 501)) => {
                "check the endpoint and the region in the environment of walrusd"
            }
            _ => return Self::Failed(why),
        };
        Self::Refused { why, next }
    }

    /// Of an error without a response.
    pub(crate) fn of_cause(error: &(dyn std::error::Error + 'static)) -> Self {
        let cause = std::iter::successors(Some(error), |why| why.source()).last().unwrap_or(error);
        cause.downcast_ref().cloned().unwrap_or_else(|| Self::Failed(one_line(&cause.to_string())))
    }
}

impl From<Error> for BucketError {
    fn from(error: Error) -> Self {
        let text = error.to_string();
        let lacks_bucket = REMEDIES[1].0.iter().any(|code| text.contains(code));
        match (error, response(&text)) {
            (Error::NotFound { path, .. }, _) if !lacks_bucket => Self::NotFound(path),
            (_, Some((status, body))) => Self::of_response(status, body, text.contains("?delete")),
            _ if text.contains("redirect without LOCATION") => {
                Self::Refused { why: "an HTTP redirect".into(), next: REMEDIES[3].1 }
            }
            _ if text.contains("Requested range was invalid") => {
                Self::Refused { why: "a read past the end".into(), next: TOO_SHORT }
            }
            _ if text.contains("Permission denied") => Self::Refused {
                why: "permission denied".into(),
                next: "let the user of walrusd read and write the directory",
            },
            (other, None) => Self::of_cause(&other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_would_fail_again_is_a_refusal() {
        for (status, code, lasts) in [
            ("400", "RequestTimeout", false),
            ("503", "SlowDown", false),
            ("403", "InvalidObjectState", true),
            ("416", "InvalidRange", true),
        ] {
            let error = BucketError::of_response(status, &format!("<Code>{code}</Code>"), false);
            assert_eq!(matches!(error, BucketError::Refused { .. }), lasts, "{error}");
        }
    }
}
