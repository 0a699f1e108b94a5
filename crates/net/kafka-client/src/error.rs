//! The errors of this client. They name the address, the topic or the group, and Kafka's error.

use std::time::Duration;

use walrus_admin_api::Endpoint;
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::{codes::describe, versions::Ask};

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    #[error("cannot connect to {address}: {why}")]
    Connect {
        /// The client port.
        address: Endpoint,
        why: String,
    },
    /// The connection was closed before the response arrived.
    #[error("lost the connection to {address}: {why}")]
    Lost { address: Endpoint, why: String },
    /// The response did not arrive in time.
    #[error("{address} did not respond to {api} within {within:?}")]
    NoAnswer {
        address: Endpoint,
        api: &'static str,
        /// The time limit.
        within: Duration,
    },
    /// The response cannot be decoded.
    #[error("{address} sent a response to {api} that cannot be decoded: {why}")]
    Malformed { address: Endpoint, api: &'static str, why: String },
    /// The node supports no version of the request that this client can use.
    #[error("{address} does not support {api} {wanted}: {supported}")]
    Version {
        address: Endpoint,
        api: &'static str,
        /// The versions that this client supports.
        wanted: String,
        /// The versions that the node supports.
        supported: String,
    },
    /// The address of a node is missing in the metadata, or cannot be reached from here.
    #[error("node {node} {why}")]
    Node { node: i32, why: String },
    /// The response has an error code.
    #[error("{about}: {}", refusal(*code, message.as_deref()))]
    Refused {
        /// The topic, partition or group.
        about: String,
        code: ResponseError,
        /// The error message of the node.
        message: Option<String>,
    },
    /// Fetched records cannot be read.
    #[error("{about}: {why}")]
    Records {
        /// The topic and partition.
        about: String,
        why: String,
    },
    /// The request was repeated until the time limit, and still fails.
    #[error("{why} (tried for {after:?})")]
    Persists {
        /// How long it was repeated.
        after: Duration,
        /// The last error.
        why: Box<Self>,
    },
}

impl Error {
    /// The error for an error code of a response; `Ok` for 0.
    pub(crate) fn check(
        code: i16,
        message: Option<&str>,
        about: impl FnOnce() -> String,
    ) -> Result<(), Self> {
        match ResponseError::try_from_code(code) {
            None => Ok(()),
            Some(code) => {
                let message = message.filter(|text| !text.is_empty()).map(str::to_owned);
                Err(Self::Refused { about: about(), code, message })
            }
        }
    }

    /// The error for a response without the requested topic, partition or group.
    pub(crate) fn missing(about: String) -> Self {
        let message = Some("it is missing in the response of the node".to_owned());
        Self::Refused { about, code: ResponseError::UnknownServerError, message }
    }

    pub(crate) fn version<R: Ask>(address: &Endpoint, theirs: Option<(i16, i16)>) -> Self {
        let supported = match theirs {
            Some((min, max)) => format!("it supports {min} to {max}"),
            None => "it does not support this request".to_owned(),
        };
        let api = R::NAME;
        let address = address.clone();
        Self::Version { address, api, wanted: format!("{} to {}", R::MIN, R::MAX), supported }
    }

    /// Kafka's error, if the response had one.
    #[must_use]
    pub fn code(&self) -> Option<ResponseError> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::Persists { why, .. } => why.code(),
            _ => None,
        }
    }

    /// The name of Kafka's error, such as `NOT_LEADER_OR_FOLLOWER`.
    #[must_use]
    pub fn name(&self) -> Option<String> {
        self.code().map(crate::codes::name)
    }

    /// Whether no node could be reached, or none responded in time.
    #[must_use]
    pub fn is_unreachable(&self) -> bool {
        match self {
            Self::Connect { .. }
            | Self::Lost { .. }
            | Self::NoAnswer { .. }
            | Self::Node { .. } => true,
            Self::Persists { why, .. } => why.is_unreachable(),
            _ => false,
        }
    }

    /// Whether the same request may succeed later.
    pub(crate) fn is_passing(&self) -> bool {
        match self {
            Self::Connect { .. }
            | Self::Lost { .. }
            | Self::NoAnswer { .. }
            | Self::Node { .. } => true,
            // A missing topic will not appear by itself.
            Self::Refused { code, .. } => {
                code.is_retriable() && *code != ResponseError::UnknownTopicOrPartition
            }
            _ => false,
        }
    }
}

/// The message of the node, or else the meaning of the error, with the error's name.
fn refusal(code: ResponseError, message: Option<&str>) -> String {
    match message {
        Some(message) => format!("{message} ({})", crate::codes::name(code)),
        None => describe(code),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_its_subject_and_reason() {
        let refused = |message| Error::check(40, message, || "topic a".into()).unwrap_err();
        assert_eq!(refused(None).to_string(), "topic a: a config is not valid (INVALID_CONFIG)");
        let told = refused(Some("retention.ms is a number")).to_string();
        assert_eq!(told, "topic a: retention.ms is a number (INVALID_CONFIG)");
        assert_eq!(Error::check(0, None, || unreachable!()), Ok(()));
    }

    #[test]
    fn a_missing_topic_is_final_and_a_leader_change_is_retriable() {
        for (code, passes) in [(3, false), (6, true), (7, true), (36, false), (14, true)] {
            let error = Error::check(code, None, String::new).unwrap_err();
            assert_eq!(error.is_passing(), passes, "{code}");
        }
    }
}
