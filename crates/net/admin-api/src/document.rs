//! The envelope of every response: API version and kind of document.

use serde::{Deserialize, Serialize};

/// The `apiVersion` of every document.
pub const API_VERSION: &str = "walrus/v1";

/// A document that is a response of its own.
pub trait Kind {
    /// The `kind` in the envelope.
    const KIND: &'static str;
}

/// Implements [`Kind`] for a document: `kind!(GroupStatus, "Group");`.
///
/// The name is spelled out because clients check it, so it must stay when the type is renamed.
#[macro_export]
macro_rules! kind {
    ($document:ty, $name:literal) => {
        impl $crate::Kind for $document {
            const KIND: &'static str = $name;
        }
    };
}

/// A document in its envelope, as it is sent.
#[derive(Debug, Serialize)]
pub struct Document<'a, T> {
    #[serde(rename = "apiVersion")]
    api_version: &'static str,
    kind: &'static str,
    #[serde(flatten)]
    body: &'a T,
}

impl<'a, T: Kind> Document<'a, T> {
    pub const fn of(body: &'a T) -> Self {
        Self { api_version: API_VERSION, kind: T::KIND, body }
    }
}

/// The envelope alone. A reader checks it before it reads the document.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Head {
    /// Must be [`API_VERSION`].
    #[serde(rename = "apiVersion")]
    pub api_version: String,
    /// See [`Kind::KIND`].
    pub kind: String,
}
