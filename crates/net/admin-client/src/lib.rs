//! The operators' side of the admin API, which `walrusctl` and `walrus-tui` share.
//!
//! [`Client`] sends requests to any node of a cluster, [`stream`] follows what changes there,
//! [`context`] reads which clusters an operator has. The documents are those of `walrus_admin_api`.

pub mod bundle;
mod client;
pub mod context;
mod credentials;
mod error;
mod http;
pub mod stream;

pub use client::Recording;
pub use client::{Client, actor};
pub use credentials::{Credentials, CredentialsError, LoginSettings};
pub use error::ClientError;
pub use http::{AdminPort, Method};
pub use walrus_observer::Observer;
