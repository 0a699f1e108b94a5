//! TLS and login of a client.

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use walrus_host::net::TcpStream;
use walrus_login::{Mechanism, Secret};
use walrus_tls::{Connector, Stream};

use crate::{
    login::Login,
    token::{Supplied, SuppliesTokens, TokenSource},
};

/// How a client connects and who it is. The default uses neither TLS nor a login.
#[derive(Debug, Clone, Default)]
pub struct Security {
    pub(crate) tls: Option<Connector>,
    /// Empty for a client that does not log in. A file whose password can be read in two ways has
    /// two, and only a node can tell which is right.
    pub(crate) logins: Arc<[Login]>,
    /// The index of the login that a node has accepted last.
    accepted: Arc<AtomicUsize>,
    /// What the file of properties asks for and does not get, one sentence each.
    pub(crate) warnings: Arc<[String]>,
}

impl Security {
    /// With a `login` of user and password, the client logs in by SCRAM.
    #[must_use]
    pub fn new(tls: Option<Connector>, login: Option<(String, Secret)>) -> Self {
        let scram = |(user, password)| Login::Scram(Mechanism::ScramSha256, user, password);
        Self { tls, logins: login.into_iter().map(scram).collect(), ..Self::default() }
    }

    /// The same with the mechanism PLAIN.
    pub fn plain(tls: Option<Connector>, login: Option<(String, Secret)>) -> Self {
        let plain = |(user, password)| Login::Plain(user, password);
        Self { tls, logins: login.into_iter().map(plain).collect(), ..Self::default() }
    }

    /// A client that logs in with OAUTHBEARER, which needs TLS.
    pub fn with_tokens(tls: Connector, supplier: Arc<dyn SuppliesTokens>) -> Self {
        let source = TokenSource::Supplied(Supplied(supplier));
        let login = Login::Token { source, extensions: BTreeMap::new() };
        Self { tls: Some(tls), logins: [login].into(), ..Self::default() }
    }

    /// Encrypts a connection, if the cluster uses TLS.
    pub(crate) async fn begin(&self, host: &str, stream: TcpStream) -> io::Result<Stream> {
        match &self.tls {
            Some(connector) => connector.connect(host, stream).await,
            None => Ok(stream.into()),
        }
    }

    /// The logins in the order in which to try them, so that a wrong one is rejected only once.
    pub(crate) fn logins_to_try(&self) -> Vec<&Login> {
        let mut logins: Vec<&Login> = self.logins.iter().collect();
        logins.rotate_left(self.accepted.load(Ordering::Relaxed));
        logins
    }

    pub(crate) fn note_accepted(&self, accepted: &Login) {
        if let Some(index) = self.logins.iter().position(|login| login == accepted) {
            self.accepted.store(index, Ordering::Relaxed);
        }
    }
}
