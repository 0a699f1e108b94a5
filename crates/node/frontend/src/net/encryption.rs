//! Begins a client connection: with TLS, without, or not at all.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use tokio::time::timeout;
use tracing::info;
use walrus_admin_api::rejection::Caller;
use walrus_config::{ClientAuth, Tls};
use walrus_host::net::TcpStream;
use walrus_tls::{Acceptor, Certificate, Clients, FIRST_BYTE, Stream};

use crate::{
    frontend::Frontend,
    login::{Identity, LoginError, Session},
    net::{handshakes, local_endpoint::ListenerId},
    rejections::reasons,
};

/// The longest time until a client has begun and finished its handshake.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// The connection after its handshake, and who the client is so far. `None` if it was refused.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    listener: ListenerId,
    stream: TcpStream,
    peer: SocketAddr,
) -> Option<(Stream, Session)> {
    let (tls, logins) = frontend.security_of(listener);
    let security = &frontend.broker.config.security;
    let own_acceptor = frontend.gates[listener.0].tls.as_ref();
    let acceptor = match own_acceptor.or(frontend.tls.as_ref()) {
        Some(acceptor) if tls != Tls::Off => acceptor,
        _ => return Some((stream.into(), Session::readable(logins, security))),
    };
    let mut first = [0];
    if !matches!(timeout(HANDSHAKE_MAX, stream.peek(&mut first)).await, Ok(Ok(1))) {
        return None;
    }
    if first == [FIRST_BYTE] {
        let clients = match frontend.client_auth(listener) {
            ClientAuth::None => Clients::ShowNone,
            ClientAuth::Requested if logins.are_possible() => Clients::MayShowAny,
            ClientAuth::Requested => Clients::MayShow,
            ClientAuth::Required => Clients::MustShow,
        };
        let (stream, shown) = encrypted(frontend, acceptor, clients, stream, peer).await?;
        if shown.is_none() {
            note_foreign(frontend, &stream, peer);
        }
        let shown = match shown {
            // As in Kafka, a listener with SASL takes the user from the login alone.
            Some(_) if own_acceptor.is_some() && logins.are_required() => None,
            Some(shown) => {
                let identity = identify(frontend, &shown, own_acceptor.is_none(), peer);
                // Otherwise the client would get in as ANONYMOUS, where a certificate is required.
                if identity.is_none() && clients == Clients::MustShow && !logins.are_required() {
                    return None;
                }
                identity
            }
            None => None,
        };
        return Some((stream, Session::new(logins, true, shown)));
    }
    if tls == Tls::Optional {
        return Some((stream.into(), Session::readable(logins, security)));
    }
    // Not a byte is sent: the client would read an alert of TLS as the length of a response.
    frontend.broker.metrics.handshake_failed();
    let address = peer.ip().to_canonical();
    frontend.rejections.closed(Caller::at(address), reasons::TLS_REQUIRED, None);
    let now = frontend.broker.clock.uptime();
    if let Some(count) = frontend.warnings.failed_logins.note(format!("{address} no TLS"), now) {
        info!(
            %address, count,
            "a client without TLS was rejected; next: set security.protocol=SSL or SASL_SSL in \
             the client"
        );
    }
    walrus_tls::close(stream).await;
    None
}

/// A client that has nothing but this certificate sees only that its connection ends.
fn note_foreign(frontend: &Frontend, stream: &Stream, peer: SocketAddr) {
    let Some(Certificate { subject, issuer, .. }) = stream.unverified_certificate() else { return };
    let address = peer.ip().to_canonical();
    let now = frontend.broker.clock.uptime();
    if let Some(count) = frontend.warnings.failed_logins.note(format!("{address} foreign"), now) {
        info!(
            %address, subject, issuer, count,
            "a client's certificate has no chain to ca.pem and is ignored; the client can still log \
             in with SASL"
        );
    }
}

/// The owner of a certificate. Without one the client has not logged in, and still can with SASL.
fn identify(
    frontend: &Frontend,
    shown: &Certificate,
    has_roles: bool,
    peer: SocketAddr,
) -> Option<Identity> {
    let rules = &frontend.broker.config.security.principal_rules;
    let identity = if has_roles {
        Identity::of_certificate(shown, rules)
    } else {
        Identity::of_subject(shown, rules)
    };
    if identity.is_none() {
        let why = "no rule of security.principal-rules matches the name in the certificate".into();
        let why = LoginError::Credentials { user: shown.subject.clone(), why };
        frontend.login_failed(peer.ip(), None, "certificate", &why);
    }
    identity
}

async fn encrypted(
    frontend: &Frontend,
    acceptor: &Arc<Acceptor>,
    clients: Clients,
    stream: TcpStream,
    peer: SocketAddr,
) -> Option<(Stream, Option<Certificate>)> {
    let why = match timeout(HANDSHAKE_MAX, handshakes::accept(acceptor, clients, stream)).await {
        Ok(Ok(accepted)) => return Some(accepted),
        Ok(Err(why)) => why.to_string(),
        Err(_elapsed) => format!("it was not finished within {HANDSHAKE_MAX:?}"),
    };
    frontend.broker.metrics.handshake_failed();
    let address = peer.ip().to_canonical();
    // The ledger has a remedy of its own, so the advice in the further lines is left out.
    let facts = format!("the TLS handshake has failed: {}", why.lines().next().unwrap_or_default());
    frontend.rejections.closed(Caller::at(address), reasons::HANDSHAKE_FAILED, Some(&facts));
    let now = frontend.broker.clock.uptime();
    if let Some(count) = frontend.warnings.failed_logins.note(format!("{address} TLS {why}"), now) {
        info!(%address, why, count, "a TLS handshake failed");
    }
    None
}
