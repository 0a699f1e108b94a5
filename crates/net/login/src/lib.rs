//! Passwords and tokens: what a login proves, without sockets, clocks or randomness.
//!
//! [`scram`] is the exchange of RFC 5802 from both sides, [`plain`] the message of RFC 4616,
//! [`oauth`] the tokens of identity providers,
//! [`credential`] what the cluster stores instead of a password, and [`Secret`] a text that is never
//! printed. Nonces and salts are arguments.

pub mod credential;
pub mod oauth;
pub mod plain;
pub mod scram;
mod secret;

pub use secret::Secret;
pub use walrus_security::{Credential, Mechanism};
