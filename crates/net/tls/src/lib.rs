//! TLS for every port: what the rest of Walrus sees of rustls.
//!
//! [`Acceptor`] is the side of a server and [`Connector`] that of a client. [`Stream`] is a connection
//! with or without TLS, so that plaintext costs nothing more. [`Certificate`] has the subject,
//! names and dates of one. `trust.rs` decides which certificates get in and for how long, `flaws.rs`
//! checks a node's own, and `words.rs` has the messages. [`Foreign`] makes the connector that the
//! properties of a Kafka client describe. `store.rs` reads Kafka's keystores, and `java.rs` has the
//! rules by which Kafka accepts certificates.
//!
//! [`folder`] names the files of a `--tls-dir`; the crate `walrus-authority` makes them.

mod acceptor;
mod certificate;
mod clients;
mod connector;
mod dial;
mod error;
mod files;
mod flaws;
pub mod folder;
mod foreign;
mod identity;
mod inspect;
mod java;
mod jks;
mod provider;
mod socket;
mod store;
mod stream;
mod trust;
mod words;

pub use acceptor::Acceptor;
pub use certificate::{Certificate, serial_number};
pub use clients::Clients;
pub use connector::Connector;
pub use dial::dial;
pub use error::TlsError;
pub use files::{Files, system_cas};
pub use flaws::{Flaw, FlawKind};
pub use foreign::{Foreign, ServerNames};
pub use inspect::inspect;
pub use java::Checks;
pub use socket::Socket;
pub use store::{OwnKey, StoreError, trusted_pem};
pub use stream::{ReadHalf, Stream, WriteHalf, close};
pub use words::{Failure, failure_in};

/// The first byte of every TLS connection.
pub const FIRST_BYTE: u8 = 0x16;
