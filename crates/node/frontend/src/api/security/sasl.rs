//! SaslHandshake and SaslAuthenticate: a client logs in.
//!
//! ```text
//!  SaslHandshake     chooses the mechanism          ILLEGAL_SASL_STATE, UNSUPPORTED_SASL_MECHANISM
//!  SaslAuthenticate  one or two messages            SASL_AUTHENTICATION_FAILED, then closes
//! ```
//!
//! After version 0 of SaslHandshake the messages come without Kafka's header. A client that is logged
//! in can log in again as the same user, before its session expires (KIP-368).

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use walrus_login::{Secret, oauth::TokenError};
use walrus_wire::{
    Api,
    kafka_protocol::{
        error::ResponseError,
        messages::{
            SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
            SaslHandshakeResponse,
        },
        protocol::StrBytes,
    },
};

use crate::{
    api::Head,
    audit::Event,
    frontend::Frontend,
    login::{self, LoginError, Proof, Step},
    net::{client::Client, replies::Reply},
};

/// Failed logins are answered after this time (KIP-306), so that guessing takes long.
const FAILED_AFTER: Duration = Duration::from_millis(100);

/// Whether the client may send a request with this API key now. Nothing else of the request is read
/// before.
pub(crate) fn may_ask(client: &Client, frame: &[u8]) -> bool {
    let api = frame.first_chunk().and_then(|key| Api::from_key(i16::from_be_bytes(*key)));
    let is_login = matches!(api, Some(Api::SaslHandshake | Api::SaslAuthenticate));
    is_login || api == Some(Api::ApiVersions) || client.session.is_open()
}

/// SaslHandshake: chooses a mechanism.
pub(crate) fn handshake(client: &mut Client, head: &Head, request: &SaslHandshakeRequest) -> Reply {
    let known = client.session.offers();
    let names = known.iter().map(|exchange| StrBytes::from_static_str(exchange.name())).collect();
    let response = SaslHandshakeResponse::default().with_mechanisms(names);
    let refused = |code: ResponseError| response.clone().with_error_code(code.code());
    if known.is_empty() || !client.session.may_begin() {
        return head.ready(&refused(ResponseError::IllegalSaslState));
    }
    let Some(exchange) = known.into_iter().find(|exchange| exchange.name() == &*request.mechanism)
    else {
        // A client of another mechanism will not succeed here.
        let refused = refused(ResponseError::UnsupportedSaslMechanism);
        return Reply::Last(head.frames(&refused));
    };
    client.session.begin(exchange, head.version == 0);
    head.ready(&response)
}

/// SaslAuthenticate: a message of the exchange.
pub(crate) async fn authenticate(
    frontend: &Arc<Frontend>,
    client: &mut Client,
    head: &Head,
    request: &SaslAuthenticateRequest,
) -> Reply {
    let response = SaslAuthenticateResponse::default();
    match advance(frontend, client, &request.auth_bytes).await {
        Ok(answer) => {
            let lifetime = i64::try_from(client.session.lifetime_ms()).unwrap_or(i64::MAX);
            let response = response.with_auth_bytes(answer.into()).with_error_message(None);
            head.ready(&response.with_session_lifetime_ms(lifetime))
        }
        // Clients give up after any error code, and try again after a closed connection.
        Err(LoginError::Token(TokenError::NoKeySet)) => Reply::Close,
        Err(LoginError::State) => {
            let why = "SaslHandshake has to come first";
            let response = response.with_error_code(ResponseError::IllegalSaslState.code());
            let why = Some(StrBytes::from_static_str(why));
            Reply::Last(head.frames(&response.with_error_message(why)))
        }
        Err(why) => {
            let code = ResponseError::SaslAuthenticationFailed.code();
            let why = Some(StrBytes::from_string(why.to_string()));
            let response = response.with_error_code(code).with_error_message(why);
            Reply::Last(head.frames(&response))
        }
    }
}

/// A message of the exchange without Kafka's header, after version 0 of SaslHandshake. A failure only
/// closes the connection.
pub(crate) async fn raw_message(
    frontend: &Arc<Frontend>,
    client: &mut Client,
    message: &[u8],
) -> Reply {
    let Ok(answer) = advance(frontend, client, message).await else { return Reply::Close };
    let length = u32::try_from(answer.len()).unwrap_or(0);
    let frame = [&length.to_be_bytes()[..], &answer].concat();
    Reply::Ready(Bytes::from(frame).into())
}

/// Logs in with a password that the client has sent as it is, in the text protocol.
///
/// # Errors
/// [`LoginError`]; the caller closes the connection.
pub(crate) async fn by_password(
    frontend: &Arc<Frontend>,
    client: &mut Client,
    user: &str,
    password: Secret,
) -> Result<(), LoginError> {
    let checked = if !client.session.accepts_passwords() {
        Err(LoginError::NoPasswords)
    } else if client.session.is_encrypted() {
        login::check_password(&frontend.users_at(client.local.listener), user, password).await
    } else {
        Err(LoginError::Readable)
    };
    match checked.and_then(|proof| finish(frontend, client, &proof)) {
        Ok(()) => {
            succeeded(frontend, client, "AUTH");
            Ok(())
        }
        Err(why) => {
            failed(frontend, client, "AUTH", &why).await;
            Err(why)
        }
    }
}

async fn failed(frontend: &Frontend, client: &Client, how: &str, why: &LoginError) {
    frontend.login_failed(client.peer.ip(), client.connection.client_id(), how, why);
    tokio::time::sleep(FAILED_AFTER).await;
}

/// Remembers who the client is, and records the login.
fn succeeded(frontend: &Frontend, client: &Client, how: &str) {
    let identity = client.session.identity();
    if client.connection.set_user(identity) {
        let event = Event {
            event: "login",
            result: "ok",
            principal: &identity.principal,
            address: Some(client.peer.ip().to_canonical()),
            method: how,
            ..Event::default()
        };
        frontend.audit.record(frontend.broker.clock.now(), event);
    }
}

async fn advance(
    frontend: &Arc<Frontend>,
    client: &mut Client,
    message: &[u8],
) -> Result<Vec<u8>, LoginError> {
    let exchange = client.session.exchange().ok_or(LoginError::State)?;
    let mechanism = exchange.name();
    let outcome = match exchange.advance(&frontend.users_at(client.local.listener), message).await {
        Ok(Step::Answer(exchange, answer)) => {
            client.session.goes_on(exchange);
            return Ok(answer);
        }
        Ok(Step::Done(proof, answer)) => finish(frontend, client, &proof).map(|()| answer),
        Err(why) => Err(why),
    };
    match outcome {
        Ok(answer) => {
            succeeded(frontend, client, mechanism);
            Ok(answer)
        }
        Err(why) => {
            failed(frontend, client, mechanism, &why).await;
            Err(why)
        }
    }
}

fn finish(frontend: &Frontend, client: &mut Client, proof: &Proof) -> Result<(), LoginError> {
    let session_max = Duration::from_millis(frontend.broker.config.security.login_max_ms);
    client.session.finish(proof, Some(session_max).filter(|max| !max.is_zero()))
}
