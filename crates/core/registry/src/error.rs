//! Errors, with the codes that clients know.

use std::fmt::Display;

use serde_json::{Value, json};
use walrus_metadata::schemas::SchemaRefusal;

/// The `error_code` of a response. Its first three digits are the HTTP status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u16)]
pub enum Code {
    BadRequest = 400,
    NotLoggedIn = 401,
    /// No route has this method and path.
    NoPath = 404,
    Denied = 40301,
    NoSubject = 40401,
    NoVersion = 40402,
    NoSchema = 40403,
    /// The subject is soft-deleted already.
    SubjectDeleted = 40404,
    /// The subject must be soft-deleted before it is deleted permanently.
    SubjectNotDeleted = 40405,
    /// The version is soft-deleted already.
    VersionDeleted = 40406,
    /// The version must be soft-deleted before it is deleted permanently.
    VersionNotDeleted = 40407,
    /// The scope has no config of its own.
    NoConfig = 40408,
    /// The scope has no mode of its own.
    NoMode = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidConfig = 42203,
    InvalidMode = 42204,
    /// The mode or the content of the registry forbids the change, whoever asks for it.
    NotPermitted = 42205,
    /// Another schema refers to the version that is to be deleted.
    Referenced = 42206,
    /// The schema is registered with another id than the request names.
    OtherId = 42207,
    InvalidSubject = 42208,
    TooLarge = 42209,
    /// The context that is to be deleted still has a subject.
    ContextNotEmpty = 42211,
    Internal = 50001,
    Timeout = 50002,
    Unavailable = 50003,
}

/// Why a request has failed, as the client gets it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub code: Code,
    pub message: String,
}

impl Code {
    /// An error with this code and the message `why`.
    pub fn because(self, why: impl Display) -> Error {
        Error { code: self, message: why.to_string() }
    }
}

impl Error {
    /// The HTTP status of the response.
    pub const fn status(&self) -> u16 {
        let code = self.code as u16;
        if code < 1000 { code } else { code / 100 }
    }

    /// The body of the response. It has only these two fields, because old Java clients fail at a
    /// third one.
    pub fn body(&self) -> Value {
        json!({ "error_code": self.code as u16, "message": self.message })
    }
}

impl From<SchemaRefusal> for Error {
    fn from(why: SchemaRefusal) -> Self {
        let code = match why {
            SchemaRefusal::Stale => Code::Timeout,
            SchemaRefusal::IdTaken(_) | SchemaRefusal::VersionTaken(_) => Code::NotPermitted,
            SchemaRefusal::NoReference(_) => Code::InvalidSchema,
            SchemaRefusal::Referenced { .. } => Code::Referenced,
            SchemaRefusal::Limit { .. } => Code::TooLarge,
        };
        code.because(why)
    }
}

impl From<walrus_schema::Fault> for Error {
    fn from(why: walrus_schema::Fault) -> Self {
        Code::InvalidSchema.because(format_args!("Invalid schema: {why}"))
    }
}
