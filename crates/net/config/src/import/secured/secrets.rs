//! What the translated settings expect in their directory. No `Debug` shows a key or a password.

use std::{fmt, path::PathBuf};

use crate::{FileUser, SecurityConfig};

/// The keys and passwords of a protected node.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Secrets {
    pub dir: PathBuf,
    pub users: Vec<FileUser>,
    /// The listeners with TLS, by their names in the node.
    pub listeners: Vec<(String, Stores)>,
    pub peers: Peers,
}

impl Secrets {
    /// The name of `security.tls-dir` in the directory.
    pub const NODE: &str = "node";
    /// The name of `security.listener-tls-dir`.
    pub const LISTENERS: &str = "listeners";
    /// The name of `security.users-file`.
    pub const USERS: &str = "users.yaml";
}

/// What the certificate for other nodes is made of.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Peers {
    /// Of a CA that no other node has.
    #[default]
    Nobody,
    /// Of a CA that follows from the login with which Kafka's nodes reach each other.
    Password(FileUser),
    /// It is the one with which Kafka's nodes reach each other.
    Certificate {
        stores: Stores,
        /// The settings by which it must be that of a super user, if Kafka admits nobody else.
        super_user_of: Option<Box<SecurityConfig>>,
        /// Whether the node can do without other nodes, if the certificate does not serve for them.
        is_alone: bool,
    },
}

/// The keystore and the truststore of a listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stores {
    pub own: Store,
    /// `None` if the listener asks for no certificates.
    pub trusted: Option<Store>,
}

/// The contents of a store in any of Kafka's formats.
#[derive(Clone, PartialEq, Eq)]
pub struct Store {
    /// The setting or the file that it comes from.
    pub label: String,
    pub bytes: Vec<u8>,
    pub password: Option<String>,
    pub key_password: Option<String>,
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("label", &self.label).finish_non_exhaustive()
    }
}
