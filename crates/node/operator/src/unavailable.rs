//! Why data of this or another node is missing in a response.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_broker::ask::AskError;

/// The reason, as text for people: no caller distinguishes the causes. Nodes send it to each other
/// as a plain string.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{0}")]
pub struct Unavailable(String);

impl Unavailable {
    /// With the text of an error.
    pub fn because(why: impl fmt::Display) -> Self {
        Self(why.to_string())
    }
}

impl From<AskError> for Unavailable {
    fn from(why: AskError) -> Self {
        Self::because(why)
    }
}

impl From<Unavailable> for String {
    fn from(why: Unavailable) -> Self {
        why.0
    }
}

impl From<Unavailable> for Arc<str> {
    fn from(why: Unavailable) -> Self {
        why.0.into()
    }
}
