//! The side of a server.

use std::{collections::BTreeSet, io, sync::Arc};

use parking_lot::RwLock;
use rustls::{
    ServerConfig,
    crypto::aws_lc_rs::Ticketer,
    server::{NoServerSessionStorage, ProducesTickets},
    sign::{CertifiedKey, SingleCertAndKey},
};
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsStream};
use walrus_host::net::TcpStream;

use crate::{
    Certificate, Checks, Clients, Connector, Failure, Files, Flaw, Socket, Stream, TlsError,
    clients::Handshake,
    files::Contents,
    flaws,
    folder::PEER_NAME,
    foreign::AnyName,
    identity,
    provider::provider,
    trust::{Admitted, Revoked, Trust},
    words::explained,
};

/// Accepts TLS connections. Clones of the files' contents are kept, to notice changes.
#[derive(Debug)]
pub struct Acceptor {
    files: Files,
    clients: Clients,
    current: RwLock<Current>,
    /// Open connections follow it.
    trust: watch::Sender<Arc<Trust>>,
}

#[derive(Debug, Clone)]
struct Current {
    contents: Contents,
    own: Arc<CertifiedKey>,
    path: Vec<Certificate>,
    /// New keys end all sessions, whenever the trust changes.
    tickets: Arc<dyn ProducesTickets>,
    connector: Connector,
}

impl Acceptor {
    /// Reads the files.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn load(files: Files, clients: Clients) -> Result<Self, TlsError> {
        Self::load_with(files, clients, Checks::Strict)
    }

    /// The same with a choice of rules for the own certificate and those of others.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn load_with(files: Files, clients: Clients, checks: Checks) -> Result<Self, TlsError> {
        let files = files.or_key_store();
        Self::of(files.read()?, files, clients, Revoked::default(), checks)
    }

    fn of(
        contents: Contents,
        files: Files,
        clients: Clients,
        revoked: Revoked,
        checks: Checks,
    ) -> Result<Self, TlsError> {
        let own = Arc::new(identity::read(&files, &contents, checks)?);
        if Certificate::read(&own.cert[0]).is_none() {
            return Err(TlsError::NoCertificate { path: files.certificate });
        }
        let trust = Arc::new(Trust::read(&files, &contents, revoked, checks)?);
        let mut connector = Connector::new(Arc::clone(&trust.roots), Some(Arc::clone(&own)));
        if checks == Checks::AsJava {
            let roots = Some(Arc::clone(&trust.roots));
            connector = connector.verified_by(AnyName::new(roots, trust.trusted.clone()));
        }
        let current = Current {
            contents,
            path: flaws::path(&own.cert, &trust),
            own,
            tickets: new_keys(),
            connector,
        };
        Ok(Self { files, clients, current: RwLock::new(current), trust: watch::Sender::new(trust) })
    }

    /// What the files have now, if they have changed.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn changed(&self) -> Result<Option<Self>, TlsError> {
        let contents = self.files.read()?;
        let revoked = Arc::clone(&self.trust.borrow().revoked);
        if self.current.read().contents == contents {
            return Ok(None);
        }
        Self::of(contents, self.files.clone(), self.clients, revoked, self.trust().checks).map(Some)
    }

    /// Uses what [`Acceptor::changed`] has read. Open connections stay while they are trusted.
    pub fn replace(&self, new: &Self) {
        self.trust.send_replace(new.trust());
        *self.current.write() = new.current.read().clone();
    }

    /// Refuses the certificates with these serial numbers, instead of the earlier ones.
    pub fn set_revoked(&self, serials: &BTreeSet<String>) {
        let have_changed = self.trust.send_if_modified(|trust| {
            std::mem::replace(&mut *trust.revoked.write(), serials.clone()) != *serials
        });
        if have_changed {
            self.current.write().tickets = new_keys();
        }
    }

    pub const fn files(&self) -> &Files {
        &self.files
    }

    /// The certificate that clients see, and then its issuers.
    pub fn path(&self) -> Vec<Certificate> {
        self.current.read().path.clone()
    }

    /// Why others would refuse the certificate now, if they connect to these hosts.
    pub fn flaws(&self, hosts: &[String]) -> Vec<Flaw> {
        let own = Arc::clone(&self.current.read().own);
        let trust = self.trust();
        flaws::of(&own.cert, &trust, hosts, self.clients == Clients::MustShow)
    }

    /// Performs the handshake. Returns the certificate that the client has proved, if any.
    ///
    /// # Errors
    /// The client ended the connection, or does not accept the certificate, or the other way round.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<(Stream, Option<Certificate>)> {
        self.accept_from(self.clients, stream).await
    }

    /// The same for a port that asks something else of its clients.
    ///
    /// # Errors
    /// As [`Acceptor::accept`].
    pub async fn accept_from(
        &self,
        clients: Clients,
        stream: TcpStream,
    ) -> io::Result<(Stream, Option<Certificate>)> {
        let stream = TlsAcceptor::from(self.config(clients)).accept(Socket::new(stream)).await;
        self.admit(clients, stream.map_err(explained)?.into())
    }

    /// Performs the handshake with another node, whatever its address is.
    ///
    /// # Errors
    /// One side does not accept the other, or the connection failed.
    pub async fn connect_to_peer(&self, stream: TcpStream) -> io::Result<Stream> {
        let connector = self.current.read().connector.clone();
        Ok(self.admit(self.clients, connector.handshake(PEER_NAME, stream).await?)?.0)
    }

    /// Keeps no lock: two that are held in different orders block each other once writers wait.
    fn trust(&self) -> Arc<Trust> {
        Arc::clone(&self.trust.borrow())
    }

    /// For one connection.
    fn config(&self, clients: Clients) -> Arc<ServerConfig> {
        let trust = self.trust();
        let current = self.current.read();
        let handshake = Arc::new(Handshake::new(trust, clients, Arc::clone(&current.tickets)));
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has them")
            .with_client_cert_verifier(Arc::<Handshake>::clone(&handshake))
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&current.own))));
        config.ticketer = handshake;
        config.session_storage = Arc::new(NoServerSessionStorage {});
        Arc::new(config)
    }

    /// Decides who the other side is, also for a resumed session, whose handshake checks no chain.
    fn admit(
        &self,
        clients: Clients,
        mut stream: TlsStream<Socket>,
    ) -> io::Result<(Stream, Option<Certificate>)> {
        let (socket, session) = stream.get_mut();
        let mut proved = None;
        if let Some(chain @ [own, ..]) = session.peer_certificates() {
            match Admitted::new(chain, self.trust.subscribe()) {
                Ok(admitted) => {
                    socket.admitted = Some(admitted);
                    proved = Certificate::read(own);
                }
                Err(why) if clients.go_on(&self.trust.borrow(), chain, &why) => {}
                Err(why) => return Err(Failure(why).into()),
            }
        }
        Ok((stream.into(), proved))
    }
}

fn new_keys() -> Arc<dyn ProducesTickets> {
    Ticketer::new().expect("the system has random numbers")
}
