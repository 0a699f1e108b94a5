//! The operators' side of the admin API, which `walrusctl` and `walrus-tui` share.
//!
//! [`Client`] sends requests to any node of a cluster, [`stream`] follows what changes there,
//! [`context`] reads which clusters an operator has. The documents are those of `walrus_admin_api`.

mod authorization;
pub mod bundle;
mod client;
pub mod context;
mod credentials;
mod stored_login;
pub mod stream;

pub use authorization::Lender;
pub use client::Recording;
pub use client::{Client, actor};
pub use credentials::{Credentials, CredentialsError, LoginSettings, secret_in};
pub use stored_login::login_file;
pub use walrus_http::{AdminPort, ClientError, Method};
pub use walrus_observer::Observer;
