//! `walrus-tui --web`: the console as a web application.
//!
//! ```text
//!  server ── site ── gate (host, origin) ── token or entrance ─┬─ views ── hub, searches ─┬─ html
//!                                                              └─ changes ── plans ───────┘
//! ```
//!
//! The server writes whole pages, and a URL says all that a page shows. A small script asks for the
//! same URL again and patches the page. All tabs and all users share one hub, which follows the
//! cluster, so more of them cause no more requests there: see `logins.rs`. The holder of the token
//! has one for each context that is open, and the path of a request names the context.

mod address;
mod attempts;
mod changes;
mod clusters;
mod configs;
mod cookies;
mod entrance;
mod gate;
mod html;
mod http;
mod hub;
mod login_page;
mod logins;
mod pages;
mod prefix;
mod records;
mod searches;
mod selection;
mod server;
mod site;
mod sso;
mod views;
mod visitor;

use std::{io, net::SocketAddr, sync::Arc};

use walrus_admin_client::{CredentialsError, context::Config, secret_in};
use walrus_login::Secret;
use walrus_tls::{Acceptor, Clients, Files, TlsError};

pub use self::hub::Feed;
use self::{
    address::Address,
    clusters::Clusters,
    entrance::Entrance,
    gate::Gate,
    logins::Logins,
    site::{Door, Site},
    sso::{OwnClient, SingleSignOn},
};
use crate::{app::Target, args::Web, place::Location, source::live::Cluster};

/// Kubernetes mounts secrets readable by a group, which a secret file must not be.
const CLIENT_SECRET: &str = "WALRUS_WEB_CLIENT_SECRET";

/// Why the console is not served.
#[derive(Debug, thiserror::Error)]
pub enum WebError {
    #[error(
        "{0} is not a loopback address, so visitors have to log in over TLS; next: add \
         --web-certificate and --web-key, or --web-url behind a proxy that ends TLS. If only this machine can reach the port, as with a \
         container's port that is published on loopback, add --web-allow-token"
    )]
    Exposed(SocketAddr),
    #[error(
        "visitors cannot log in, because {0}; next: connect to a cluster that has TLS, with \
         --tls-dir or a context, or add --web-allow-token to share your own permissions by a token"
    )]
    NoUsers(&'static str),
    #[error(
        "visitors cannot log in to a Kafka cluster: the console asks it with one login, so each \
         visitor would get the permissions of that login; next: serve on a loopback address \
         without --web-certificate, or add --web-allow-token to share that login by a token"
    )]
    OneLogin,
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("cannot listen on {0}: {1}; next: give another address, or the port 0 for a free one")]
    Listen(SocketAddr, io::Error),
    #[error("cannot start: {0}")]
    Start(#[from] io::Error),
}

impl WebError {
    /// Whether the command line is wrong.
    #[must_use]
    pub const fn is_usage(&self) -> bool {
        !matches!(self, Self::Listen(..) | Self::Start(_))
    }
}

/// Serves the console until the program is ended. `ready` gets the URL of the place `first`. The
/// holder of the token can also open the contexts of `config`; a user who logs in cannot.
///
/// # Errors
/// The flags are not safe, or the address cannot be used.
pub fn serve(
    listen: SocketAddr,
    flags: &Web,
    feed: Feed,
    target: Target,
    config: &Config,
    first: Location,
    ready: impl FnOnce(&str) -> io::Result<()>,
) -> Result<(), WebError> {
    let tls = acceptor(flags)?;
    let door = door(listen, flags, feed, target, config)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let listener = walrus_host::net::TcpListener::bind(listen).await;
        let listener = listener.map_err(|why| WebError::Listen(listen, why))?;
        let bound = listener.local_addr()?;
        let certificate = tls.as_ref().and_then(|tls| tls.path().into_iter().next());
        let gate = Gate {
            hosts: flags.web_host.clone(),
            certificate,
            public_url: flags.web_url.clone(),
            trusted_proxies: flags.web_trusted_proxy.clone(),
        };
        let mut url = gate.url_at(bound) + &Address::of(first).to_string();
        if let Door::Token(token, _) = &door {
            url += &format!("?token={}", token.expose());
        }
        ready(&url)?;
        let site = Site::new(gate, door, bound.port());
        server::run(listener, tls, Arc::new(site)).await
    })
}

fn acceptor(flags: &Web) -> Result<Option<Arc<Acceptor>>, TlsError> {
    let (Some(certificate), Some(key)) = (flags.web_certificate.clone(), flags.web_key.clone())
    else {
        return Ok(None);
    };
    // Browsers are not asked for a certificate, so no authority is needed to check one.
    let files = Files { authority: certificate.clone(), certificate, key };
    Ok(Some(Arc::new(Acceptor::load(files, Clients::ShowNone)?)))
}

fn door(
    listen: SocketAddr,
    flags: &Web,
    feed: Feed,
    target: Target,
    config: &Config,
) -> Result<Door, WebError> {
    let has_tls = flags.web_certificate.is_some() || flags.web_url.is_some();
    if flags.web_allow_token || (listen.ip().is_loopback() && !has_tls) {
        // A token that may travel over a network opens only the cluster that the user has named.
        let no_contexts = Config::default();
        let offered = if flags.web_allow_token { &no_contexts } else { config };
        let clusters = Clusters::start(feed, target, offered)?;
        return Ok(Door::Token(visitor::new_secret(), Box::new(clusters)));
    }
    match feed {
        Feed::Live(cluster) if cluster.observing.is_some() => Err(WebError::OneLogin),
        _ if !has_tls => Err(WebError::Exposed(listen)),
        Feed::Live(cluster) if cluster.credentials.has_tls() => {
            Ok(Door::Login(Box::new(entrance(cluster, target, flags)?)))
        }
        // Without TLS an admin port checks no password.
        Feed::Live(_) => Err(WebError::NoUsers("the connection to the cluster has no TLS")),
        Feed::Demo(_) | Feed::Recording(..) => {
            Err(WebError::NoUsers("a demo or a recording has no users"))
        }
    }
}

fn entrance(cluster: Cluster, target: Target, flags: &Web) -> Result<Entrance, WebError> {
    let cluster = Cluster { credentials: cluster.credentials.of_nobody()?, ..cluster };
    let secret_file = flags.web_client_secret_file.as_ref();
    let secret = secret_file.map(|file| secret_in(&file.to_string_lossy())).transpose()?;
    let of_environment = std::env::var(CLIENT_SECRET).ok().filter(|secret| !secret.is_empty());
    let secret = secret.or(of_environment.map(Secret::new));
    let client = OwnClient { id: flags.web_client_id.clone(), secret };
    let sso = SingleSignOn::new(cluster.clone(), client);
    Ok(Entrance { logins: Logins::new(cluster, target), sso })
}
