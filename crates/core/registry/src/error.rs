//! Errors, with the codes that clients know.

use std::fmt::Display;

use serde_json::{Value, json};
use walrus_metadata::schemas::SchemaRefusal;

/// The first three digits are the HTTP status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u16)]
pub enum Code {
    BadRequest = 400,
    NotLoggedIn = 401,
    NoPath = 404,
    Denied = 40301,
    NoSubject = 40401,
    NoVersion = 40402,
    NoSchema = 40403,
    SubjectDeleted = 40404,
    SubjectNotDeleted = 40405,
    VersionDeleted = 40406,
    VersionNotDeleted = 40407,
    NoConfig = 40408,
    NoMode = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidConfig = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    OtherId = 42207,
    InvalidSubject = 42208,
    TooLarge = 42209,
    Internal = 50001,
    Timeout = 50002,
    Unavailable = 50003,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub code: Code,
    pub message: String,
}

impl Code {
    pub fn because(self, why: impl Display) -> Error {
        Error { code: self, message: why.to_string() }
    }
}

impl Error {
    pub const fn status(&self) -> u16 {
        match self.code as u16 {
            short @ ..1000 => short,
            long => long / 100,
        }
    }

    /// Old Java clients fail at a third field.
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
