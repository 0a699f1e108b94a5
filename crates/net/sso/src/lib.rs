//! The side of a person's tools at an identity provider: single sign-on with OpenID Connect.
//!
//! A [`Provider`] gives [`Tokens`] for a login in a browser or with a device code. A [`Session`]
//! renews them. With a [`LoginFile`], all programs of one user share a session.
//!
//! Nothing here checks a token: the nodes do that. All calls block, and none can be cancelled, because
//! a provider may accept a refresh token only once, so its response must never be dropped.

mod error;
mod file;
mod http;
mod provider;
mod session;
mod tokens;

pub use self::{
    error::SsoError,
    file::LoginFile,
    provider::{BrowserLogin, DeviceLogin, Provider},
    session::Session,
    tokens::Tokens,
};
