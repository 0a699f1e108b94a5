//! Who a client is. `connection/sasl.rs` proves it to a node.

use std::collections::BTreeMap;

use walrus_login::{Mechanism, Secret};

use crate::token::TokenSource;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Login {
    Scram(Mechanism, String, Secret),
    Plain(String, Secret),
    Token {
        source: TokenSource,
        /// These pairs are sent with the token.
        extensions: BTreeMap<String, String>,
    },
}

impl Login {
    /// The name of the mechanism in SaslHandshake.
    pub(crate) fn mechanism(&self) -> &'static str {
        match self {
            Self::Scram(mechanism, ..) => mechanism.name(),
            Self::Plain(..) => "PLAIN",
            Self::Token { .. } => "OAUTHBEARER",
        }
    }

    /// Who logs in, in the words of an error.
    pub(crate) fn user(&self) -> &str {
        match self {
            Self::Scram(_, user, _) | Self::Plain(user, _) => user,
            Self::Token { .. } => "a token",
        }
    }
}
