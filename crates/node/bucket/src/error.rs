//! Why a request to a bucket failed.

/// The longest text of a store's response in a message.
const TEXT_CHARS_MAX: usize = 600;

/// No variant means "no data": a caller that expects an object treats each one as a failure.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    /// The URL or the environment is wrong.
    #[error("{0}")]
    Setup(String),
    #[error("the bucket has no object {0}")]
    NotFound(String),
    #[error("the store refuses the request: {why}; {next}")]
    Refused { why: String, next: &'static str },
    /// A write may have happened or not.
    #[error("the request to the store failed: {0}")]
    Failed(String),
}

impl From<object_store::Error> for BucketError {
    fn from(error: object_store::Error) -> Self {
        use object_store::Error::{NotFound, PermissionDenied, Unauthenticated};
        let text = error.to_string();
        let why = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let why = why.chars().take(TEXT_CHARS_MAX).collect();
        let next = if text.contains("RequestTimeTooSkewed") {
            "correct the clock of this node"
        } else if text.contains("NoSuchBucket") || text.contains("ContainerNotFound") {
            "create the bucket, or correct its name"
        } else if matches!(error, PermissionDenied { .. } | Unauthenticated { .. })
            || text.contains("403 Forbidden")
        {
            "check the credentials in the environment of walrusd, and their rights"
        } else if let NotFound { path, .. } = error {
            return Self::NotFound(path);
        } else {
            return Self::Failed(why);
        };
        Self::Refused { why, next }
    }
}
