//! Why a tool has failed, and what to do next.

use std::fmt;

use walrus_admin_api::printable_lines;
use walrus_kafka_client::{Error, ResponseError};

pub(crate) type Result<T, E = Failure> = std::result::Result<T, E>;

#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) message: String,
    next: Option<String>,
}

impl Failure {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), next: None }
    }

    pub(crate) fn next(self, next: impl Into<String>) -> Self {
        Self { next: Some(next.into()), ..self }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&printable_lines(&self.message))?;
        match &self.next {
            Some(next) => write!(f, "\n  next: {next}"),
            None => Ok(()),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        use ResponseError as E;
        let next = match error.code() {
            Some(E::SaslAuthenticationFailed | E::UnsupportedSaslMechanism) => {
                Some("check the user, the password and sasl.mechanism")
            }
            Some(
                E::TopicAuthorizationFailed
                | E::GroupAuthorizationFailed
                | E::ClusterAuthorizationFailed,
            ) => Some("log in as a super user, or add an ACL with kafka-acls"),
            None if error.is_unreachable() => {
                Some("check that the address which the broker advertises can be reached from here")
            }
            _ => None,
        };
        Self { message: error.to_string(), next: next.map(str::to_owned) }
    }
}
