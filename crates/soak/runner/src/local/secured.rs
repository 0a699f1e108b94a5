//! TLS and logins for local nodes.
//!
//! librdkafka has TLS only if it was built with OpenSSL. So the nodes advertise tunnels of the
//! runner, which encrypt what clients send, and clients log in through them with PLAIN.

use std::{
    hash::{BuildHasher as _, RandomState},
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::{net::TcpListener, task::JoinSet, time::sleep};
use walrus_admin_api::security::{User, UserRequest};
use walrus_admin_client::{Client, Credentials, LoginSettings};
use walrus_authority::{Purpose, Wanted, hosts_of, make_authorities};
use walrus_login::Secret;
use walrus_tls::{Connector, folder};

use super::PROXIED;
use crate::error::Error;

/// The user of all Kafka clients.
pub const USER: &str = "playbook";
/// Longer than any run, and than the time before its end in which health warns of a certificate.
const CERTIFICATE_DAYS: u64 = 400;
/// Open connections to one node.
const CONNECTIONS_MAX: usize = 2_000;

/// The certificates, the password and the tunnels of a cluster.
#[derive(Debug)]
pub struct Secured {
    folder: PathBuf,
    /// The administrator's certificate.
    pub credentials: Credentials,
    /// Of [`USER`].
    pub password: Secret,
    /// It shows no certificate, so that clients have to log in.
    connector: Connector,
    tunnels: JoinSet<()>,
}

impl Secured {
    /// Makes the certificates in a new directory.
    ///
    /// # Errors
    /// They cannot be written.
    pub fn new(at: &Path) -> Result<Self, Error> {
        let failed = |why: &dyn std::fmt::Display| Error::failed("cannot make certificates", why);
        let (clients, nodes) = make_authorities(at).map_err(|why| failed(&why))?;
        let hosts = hosts_of(&[PROXIED.to_string()]);
        for (authority, purpose, organisation, files) in [
            (&clients, Purpose::Server, None, folder::server(at)),
            (&nodes, Purpose::Peer, None, folder::peer(at)),
            (&clients, Purpose::Client, Some(folder::ADMINS), folder::admin(at)),
        ] {
            let wanted =
                Wanted { purpose, name: USER, organisation, hosts: &hosts, days: CERTIFICATE_DAYS };
            authority.issue(&wanted, &files).map_err(|why| failed(&why))?;
        }
        let settings = LoginSettings::default().with_own(Some(at.display().to_string()), None);
        let random = || RandomState::new().hash_one(());
        Ok(Self {
            folder: at.to_owned(),
            credentials: Credentials::load(&settings).map_err(|why| failed(&why))?,
            password: Secret::new(format!("{:016x}{:016x}", random(), random())),
            connector: Connector::trusting(&at.join(folder::CA)).map_err(|why| failed(&why))?,
            tunnels: JoinSet::new(),
        })
    }

    /// The flags of a node with this client port.
    pub fn flags(&self, client: SocketAddr) -> [String; 3] {
        [
            format!("--tls-dir={}", self.folder.display()),
            "--login=scram,plain".to_owned(),
            format!("--client-advertise={}", entrance(client)),
        ]
    }

    /// Opens the tunnel to a client port. It closes when this is dropped.
    ///
    /// # Errors
    /// Its address is in use.
    pub fn open(&mut self, client: SocketAddr) -> Result<(), Error> {
        let listener = std::net::TcpListener::bind(entrance(client)).and_then(|listener| {
            listener.set_nonblocking(true)?;
            TcpListener::from_std(listener)
        });
        let failed =
            |why| Error::failed(format_args!("cannot listen on {}", entrance(client)), why);
        self.tunnels.spawn(tunnel(listener.map_err(failed)?, client, self.connector.clone()));
        Ok(())
    }

    /// Creates [`USER`].
    ///
    /// # Errors
    /// The cluster refuses that.
    pub async fn create_user(&self, admin: &Client) -> Result<(), Error> {
        let request = UserRequest { password: Some(self.password.expose().to_owned()), role: None };
        let at = &admin.endpoints()[0];
        let path = format!("/v1/users/{USER}");
        crate::admin::repeated(async || admin.put_at::<User>(at, &path, &request).await).await?;
        Ok(())
    }
}

/// Where clients reach the tunnel to this client port.
pub fn entrance(client: SocketAddr) -> SocketAddr {
    SocketAddr::from((PROXIED, client.port()))
}

async fn tunnel(listener: TcpListener, node: SocketAddr, connector: Connector) {
    // Dropping the set ends all connections.
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        if connections.len() >= CONNECTIONS_MAX {
            connections.join_next().await;
        }
        let Ok((mut client, _)) = listener.accept().await else {
            // Probably too many open files: retried after a pause.
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        let connector = connector.clone();
        // After an error the connection closes, which the client sees.
        connections.spawn(async move {
            let stream = walrus_tls::dial(node).await?;
            stream.set_nodelay(true).and(client.set_nodelay(true))?;
            let mut node = connector.connect(&node.ip().to_string(), stream).await?;
            tokio::io::copy_bidirectional(&mut client, &mut node).await
        });
    }
}
