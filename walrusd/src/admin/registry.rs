//! The port of the schema registry. It has the listener of the admin port, and the TLS, the users and
//! the ACLs of the client port.

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    body::{Body, HttpBody as _},
    extract::{ConnectInfo, Request, State},
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use futures::StreamExt as _;
use tokio::{sync::Semaphore, time::timeout};
use walrus_admin_api::{
    ApiError,
    event::author,
    rejection::{self, ResourceKind},
    unescape,
};
use walrus_config::{ClientAuth, Login, Tls};
use walrus_frontend::{
    login::Identity,
    rejections::{self, Attempt, Explanation, reasons},
};
use walrus_operator::{Operator, registry};
use walrus_registry::{Code, Error};

use super::{
    caller::{Caller, Remembered, of_provider_token, program},
    guard::{Policy, check_origin},
    sources::Sources,
    v1::live,
};

pub(super) const CONNECTIONS_MAX: usize = 4_096;
/// The largest schema, escaped.
const BODY_BYTES_MAX: u32 = 3 << 20;
/// The memory for the bodies of all requests, and how long one may take to arrive.
const BODIES_BYTES_MAX: usize = 64 << 20;
const BODY_MAX: Duration = Duration::from_secs(10);
const PORT: &str = "registry port";
/// Proxies allow 4 KiB for all headers of a response.
const WARNINGS_MAX: usize = 5;
const WARNING_CHARACTERS_MAX: usize = 300;

struct Port {
    sources: Sources,
    policy: Policy,
    remembered: Remembered,
    memory: Semaphore,
}

pub(super) fn router(sources: Sources, policy: Policy) -> Router {
    let port = Port {
        sources,
        policy,
        remembered: Remembered::default(),
        memory: Semaphore::new(BODIES_BYTES_MAX),
    };
    Router::new().fallback(serve).with_state(Arc::new(port))
}

async fn serve(
    State(port): State<Arc<Port>>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    request: Request,
) -> Response {
    let content_type = [(header::CONTENT_TYPE, "application/vnd.schemaregistry.v1+json")];
    let mut attempt = attempt_of(&caller, &request);
    match port.respond(&caller, request, &mut attempt).await {
        Ok(registry::Response::Json { document, warnings }) => {
            (content_type, warning_headers(&warnings), document.to_string()).into_response()
        }
        Ok(registry::Response::Text(text)) => (content_type, text).into_response(),
        Ok(registry::Response::Empty) => StatusCode::NO_CONTENT.into_response(),
        Err(why) => {
            if let Ok(operator) = live(&port.sources) {
                let explanation = Explanation::because(Some(&why.message));
                let reason = reasons::of_registry(why.code);
                operator.frontend.rejections.note(attempt, reason, explanation);
            }
            let status =
                StatusCode::from_u16(why.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            let challenge = (why.code == Code::NotLoggedIn)
                .then_some([(header::WWW_AUTHENTICATE, "Basic realm=\"Walrus\"")]);
            (status, content_type, challenge, why.body().to_string()).into_response()
        }
    }
}

/// The request as the ledger of rejections would have it. The user is not known yet.
fn attempt_of(caller: &Caller, request: &Request) -> Attempt {
    let mut parts = request.uri().path().split('/').skip_while(|part| *part != "subjects");
    let subject = parts.nth(1).and_then(unescape);
    Attempt {
        caller: rejection::Caller::at(caller.address.ip()),
        request: rejections::Request::SchemaRegistry,
        resource: subject.map(|name| ResourceKind::Subject.named(&name)),
    }
}

/// Clients ignore a header that they do not know, whereas some fail at an unknown field.
fn warning_headers(warnings: &[String]) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for warning in warnings.iter().take(WARNINGS_MAX) {
        let mut quoted = String::new();
        for character in warning.chars().take(WARNING_CHARACTERS_MAX) {
            match character {
                '"' | '\\' => quoted.extend(['\\', character]),
                ' '..='~' => quoted.push(character),
                _ => quoted.push('?'),
            }
        }
        if let Ok(value) = HeaderValue::from_str(&format!("299 walrus \"{quoted}\"")) {
            headers.append(header::WARNING, value);
        }
    }
    headers
}

impl Port {
    async fn respond(
        &self,
        caller: &Caller,
        request: Request,
        attempt: &mut Attempt,
    ) -> Result<registry::Response, Error> {
        let with_code = |code: Code| {
            move |why: ApiError| {
                code.because(format_args!("{}; {}", why.message, why.advice().unwrap_or_default()))
            }
        };
        let (head, body) = request.into_parts();
        let address = caller.address.ip().to_canonical();
        self.policy
            .check_host(caller, &head.headers)
            .and(check_origin(&head.headers))
            .map_err(with_code(Code::Denied))?;
        let operator = live(&self.sources).map_err(with_code(Code::Unavailable))?;
        let identity = self
            .identify(&operator, caller, &head.headers)
            .await
            .map_err(|why| Code::NotLoggedIn.because(why))?;
        if identity != Identity::nobody() {
            attempt.caller.user = Some(identity.principal.to_string());
            attempt.caller.readable_name = identity.readable_name().map(str::to_owned);
        }
        let bytes = announced_bytes(&head.headers, &body)?;
        let _memory = self.memory.acquire_many(bytes).await;
        let target = head.uri.path_and_query().map_or("", |target| target.as_str());
        let user_agent = head.headers.get(header::USER_AGENT).and_then(|name| name.to_str().ok());
        let body = timeout(BODY_MAX, read(body, bytes)).await.map_err(incomplete)??;
        let request = walrus_registry::Request::new(head.method.as_str(), target, body)
            .sent_by(user_agent.unwrap_or_default());
        let response = registry::respond(
            &operator,
            request,
            operator.frontend.registry_access(&identity, address),
        );
        let user = (identity != Identity::nobody()).then(|| identity.author());
        let author = author(user.as_deref(), program(&head.headers), address);
        walrus_raft::on_behalf_of(author, response).await
    }

    async fn identify(
        &self,
        operator: &Operator,
        caller: &Caller,
        headers: &HeaderMap,
    ) -> Result<Identity, String> {
        let (tls, logins) = operator.frontend.security_of(Default::default());
        if tls == Tls::Required && !caller.is_encrypted {
            return Err("this port uses TLS: use https://".into());
        }
        let certificate =
            match (operator.broker.config.security.client_auth, caller.certificate.clone()) {
                (ClientAuth::Required, None) if caller.is_encrypted => {
                    return Err("this port needs a client certificate".into());
                }
                (ClientAuth::None, _) => None,
                (_, shown) => shown,
            };
        // Clients of another registry keep their logins when they move to an open cluster.
        let authorization =
            if logins.are_possible() { headers.get(header::AUTHORIZATION) } else { None };
        let Some(given) = authorization else {
            let known = certificate.or_else(|| (!logins.are_required()).then(Identity::nobody));
            return known.ok_or_else(|| {
                "this port needs a login: set basic.auth.user.info to USER:PASSWORD".into()
            });
        };
        if !caller.is_encrypted {
            return Err(
                "passwords and tokens are accepted only with TLS: use https://, and --tls-dir at the nodes".into(),
            );
        }
        let (scheme, secret) =
            given.to_str().ok().and_then(|header| header.split_once(' ')).unwrap_or_default();
        let secret = secret.trim();
        let address = caller.address.ip();
        let user = match &*scheme.to_ascii_lowercase() {
            "basic" if logins.have_password() => {
                let users = operator.frontend.users_at(Default::default());
                self.remembered.user(operator, users, address, PORT, secret).await
            }
            "bearer" if logins.has(Login::OauthBearer) => {
                let checked = of_provider_token(operator, address, PORT, secret).await;
                return checked.map_err(|why| why.to_string());
            }
            _ => None,
        };
        let user = user.ok_or("the login is not valid, or has expired")?;
        Ok(Identity::of_user(&user))
    }
}

/// The memory that a body may take. One without a length may have the greatest size.
fn announced_bytes(headers: &HeaderMap, body: &Body) -> Result<u32, Error> {
    if body.is_end_stream() {
        return Ok(0);
    }
    let Some(length) = headers.get(header::CONTENT_LENGTH) else { return Ok(BODY_BYTES_MAX) };
    let bytes = length.to_str().ok().and_then(|length| length.parse::<u32>().ok());
    bytes.filter(|bytes| *bytes <= BODY_BYTES_MAX).ok_or_else(too_large)
}

async fn read(body: Body, bytes_max: u32) -> Result<Vec<u8>, Error> {
    let mut chunks = body.into_data_stream();
    let mut whole = Vec::new();
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(incomplete)?;
        if whole.len() + chunk.len() > bytes_max as usize {
            return Err(too_large());
        }
        whole.extend_from_slice(&chunk);
    }
    Ok(whole)
}

fn too_large() -> Error {
    Code::TooLarge.because(format_args!(
        "a request has {BODY_BYTES_MAX} bytes at most; split the schema into several with references"
    ))
}

fn incomplete(why: impl std::fmt::Display) -> Error {
    Code::BadRequest.because(format_args!("the request is incomplete: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_warning_fits_into_a_header() {
        let headers = warning_headers(&vec!["the pattern \"\\é\r\n".to_owned(); 100]);
        let values: Vec<_> = headers.get_all(header::WARNING).iter().collect();
        assert_eq!(values.len(), WARNINGS_MAX);
        assert_eq!(values[0], r#"299 walrus "the pattern \"\\???""#);
    }
}
