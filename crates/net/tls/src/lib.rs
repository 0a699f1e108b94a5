//! TLS for every port: what the rest of Walrus sees of rustls.
//!
//! [`Acceptor`] is the side of a server and [`Connector`] that of a client. Both read their files
//! again when the contents change. [`Stream`] is a connection with or without TLS, so that plaintext
//! costs nothing more. [`Certificate`] tells what a certificate says about its owner.
//!
//! [`folder`] names the files of a `--tls-dir`; the crate `walrus-authority` makes them.

mod acceptor;
mod certificate;
mod connector;
mod error;
mod files;
pub mod folder;
mod low_watermark;
mod socket;
mod stream;

pub use acceptor::{Acceptor, Clients};
pub use certificate::Certificate;
pub use connector::Connector;
pub use error::TlsError;
pub use files::Files;
pub use socket::Socket;
pub use stream::{ReadHalf, Stream, WriteHalf, close};

use std::sync::Arc;

/// The first byte of every TLS connection.
pub const FIRST_BYTE: u8 = 0x16;

fn provider() -> Arc<rustls::crypto::CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}
