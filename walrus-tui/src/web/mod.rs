//! `walrus-tui --web`: the console as a web application.
//!
//! ```text
//!  server ── site ── gate (host, origin) ── token or logins ─┬─ views ── hub, searches ─┬─ html
//!                                                            └─ changes ── plans ───────┘
//! ```
//!
//! The server writes whole pages, and a URL says all that a page shows. A small script asks for the
//! same URL again and patches the page. All tabs of a user share one hub, which has the only
//! connection to the cluster. So more tabs cause no more requests there. The holder of the token has
//! one for each context that is open, and the path of a request names the context.

mod address;
mod changes;
mod clusters;
mod configs;
mod gate;
mod html;
mod http;
mod hub;
mod logins;
mod pages;
mod prefix;
mod records;
mod searches;
mod selection;
mod server;
mod site;
mod views;
mod visitor;

use std::{io, net::SocketAddr, sync::Arc};

use walrus_admin_client::context::Config;
use walrus_tls::{Acceptor, Clients, Files, TlsError};

pub use self::hub::Feed;
use self::{
    address::Address,
    clusters::Clusters,
    gate::Gate,
    logins::Logins,
    site::{Door, Site},
};
use crate::{app::Target, args::Web, place::Place};

/// Why the console is not served.
#[derive(Debug, thiserror::Error)]
pub enum WebError {
    #[error(
        "{0} is not a loopback address, so visitors have to log in over TLS; next: add \
         --web-certificate and --web-key. If only this machine can reach the port, as with a \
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
    #[error("cannot listen on {0}: {1}; next: give another address, or the port 0 for a free one")]
    Listen(SocketAddr, io::Error),
    #[error("cannot start: {0}")]
    Start(#[from] io::Error),
}

impl WebError {
    /// Whether the command line is wrong.
    #[must_use]
    pub const fn is_usage(&self) -> bool {
        matches!(self, Self::Exposed(_) | Self::NoUsers(_) | Self::OneLogin | Self::Tls(_))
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
    (feed, target): (Feed, Target),
    config: &Config,
    first: Place,
    ready: impl FnOnce(&str) -> io::Result<()>,
) -> Result<(), WebError> {
    let tls = acceptor(flags)?;
    let door = door(listen, flags, (feed, target), config)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let listener = walrus_host::net::TcpListener::bind(listen).await;
        let listener = listener.map_err(|why| WebError::Listen(listen, why))?;
        let bound = listener.local_addr()?;
        let certificate = tls.as_ref().and_then(|tls| tls.path().into_iter().next());
        let gate = Gate::new(flags.web_host.clone(), certificate);
        let mut url = gate.origin(bound) + &Address::of(first).to_string();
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
    (feed, target): (Feed, Target),
    config: &Config,
) -> Result<Door, WebError> {
    let has_tls = flags.web_certificate.is_some();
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
            Ok(Door::Login(Box::new(Logins::new(cluster, target))))
        }
        // Without TLS an admin port checks no password.
        Feed::Live(_) => Err(WebError::NoUsers("the connection to the cluster has no TLS")),
        Feed::Demo(_) | Feed::Recording(..) => {
            Err(WebError::NoUsers("a demo or a recording has no users"))
        }
    }
}
