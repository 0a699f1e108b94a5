//! The port of the schema registry. It has the listener of the admin port, and the TLS, the users and
//! the ACLs of the client port.

use std::{sync::Arc, time::Duration};

use axum::{
    Router,
    body::{Body, HttpBody as _, to_bytes},
    extract::{ConnectInfo, Request, State},
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use tokio::{sync::Semaphore, time::timeout};
use walrus_admin_api::ApiError;
use walrus_config::{ClientAuth, Login, Tls};
use walrus_frontend::login::{Exchange, Identity, Proof, Step};
use walrus_operator::{Operator, registry};
use walrus_registry::{Code, Error};

use super::{
    caller::{Caller, Remembered},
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
    match port.respond(&caller, request).await {
        Ok(body) => (content_type, body).into_response(),
        Err(why) => {
            let status =
                StatusCode::from_u16(why.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            let challenge = (why.code == Code::NotLoggedIn)
                .then_some([(header::WWW_AUTHENTICATE, "Basic realm=\"Walrus\"")]);
            (status, content_type, challenge, why.body().to_string()).into_response()
        }
    }
}

impl Port {
    async fn respond(&self, caller: &Caller, request: Request) -> Result<String, Error> {
        let with_code = |code: Code| {
            move |why: ApiError| {
                code.because(format_args!("{}; {}", why.message, why.hint.unwrap_or_default()))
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
        let bytes = u32::try_from(body.size_hint().upper().unwrap_or(BODY_BYTES_MAX.into()))
            .ok()
            .filter(|length| *length <= BODY_BYTES_MAX);
        let bytes = bytes.ok_or_else(|| {
            Code::TooLarge.because(format_args!("a request has {BODY_BYTES_MAX} bytes at most"))
        })?;
        let _memory = self.memory.acquire_many(bytes).await;
        let target = head.uri.path_and_query().map_or("", |target| target.as_str());
        let request =
            walrus_registry::Request::new(head.method.as_str(), target, read(body).await?);
        let response = registry::respond(
            &operator,
            request,
            operator.frontend.registry_access(&identity, address),
        );
        walrus_raft::on_behalf_of(format!("{} at {address}", identity.principal), response).await
    }

    async fn identify(
        &self,
        operator: &Operator,
        caller: &Caller,
        headers: &HeaderMap,
    ) -> Result<Identity, &'static str> {
        let (tls, logins) = operator.frontend.security_of(Default::default());
        if tls == Tls::Required && !caller.is_encrypted {
            return Err("this port uses TLS: use https://");
        }
        let certificate =
            match (operator.broker.config.security.client_auth, caller.certificate.clone()) {
                (ClientAuth::Required, None) if caller.is_encrypted => {
                    return Err("this port needs a client certificate");
                }
                (ClientAuth::None, _) => None,
                (_, shown) => shown,
            };
        // Clients of another registry keep their logins when they move to an open cluster.
        let authorization =
            if logins.are_possible() { headers.get(header::AUTHORIZATION) } else { None };
        let Some(given) = authorization else {
            let known = certificate.or_else(|| (!logins.are_required()).then(Identity::nobody));
            return known
                .ok_or("this port needs a login: set basic.auth.user.info to USER:PASSWORD");
        };
        if !caller.is_encrypted {
            return Err(
                "passwords and tokens are accepted only with TLS: use https://, and --tls-dir at the nodes",
            );
        }
        let (scheme, secret) =
            given.to_str().ok().and_then(|header| header.split_once(' ')).unwrap_or_default();
        let secret = secret.trim();
        let address = caller.address.ip();
        let user = match &*scheme.to_ascii_lowercase() {
            "basic" if logins.has(Login::Scram) || logins.has(Login::Plain) => {
                self.remembered.user(operator, (address, PORT), secret).await
            }
            "bearer" if logins.has(Login::OauthBearer) => {
                let message = format!("n,,\u{1}auth=Bearer {secret}\u{1}\u{1}");
                let step = Box::pin(
                    Exchange::OauthBearer.advance(&operator.frontend.users(), message.as_bytes()),
                )
                .await;
                let step =
                    step.inspect_err(|why| operator.frontend.login_failed(address, PORT, why));
                if let Ok(Step::Done(Proof::Token(bearer), _)) = step {
                    Some(bearer.user)
                } else {
                    None
                }
            }
            _ => None,
        };
        user.map(|name| Identity::of_user(&name)).ok_or("the login is not valid, or has expired")
    }
}

async fn read(body: Body) -> Result<Vec<u8>, Error> {
    let incomplete =
        |why: String| Code::BadRequest.because(format_args!("the request is incomplete: {why}"));
    let read = timeout(BODY_MAX, to_bytes(body, BODY_BYTES_MAX as usize))
        .await
        .map_err(|why| incomplete(why.to_string()))?;
    Ok(read.map_err(|why| incomplete(why.to_string()))?.into())
}
