//! Sends requests to the identity provider, each on a connection of its own.

use std::{error::Error, time::Duration};

use oauth2::{HttpRequest, HttpResponse, SyncHttpClient, http::StatusCode};
use reqwest::{Client, redirect::Policy};
use walrus_tls::Connector;

use crate::SsoError;

const CONNECT_MAX: Duration = Duration::from_secs(5);
pub(crate) const REQUEST_MAX: Duration = Duration::from_secs(15);
const RESPONSE_BYTES_MAX: usize = 1 << 20;

pub(crate) struct Http(Client);

impl Http {
    /// `ca` has certificates as PEM; without it, those of the operating system apply.
    pub(crate) fn new(ca: Option<&str>) -> Result<Self, SsoError> {
        let connector = match (ca, walrus_tls::system_cas()) {
            (Some(pem), _) => Connector::trusting_pem("oauth.ca", pem),
            (None, Some(file)) => Connector::trusting(file),
            (None, None) => {
                let why = "this machine has no list of trusted CAs, and the node has no oauth.ca";
                return Err(SsoError::Unfit(why.to_owned()));
            }
        };
        let connector = connector.map_err(|why| SsoError::Unfit(why.to_string()))?;
        // A redirect would take a code or a refresh token to another server.
        let client = Client::builder()
            .user_agent(concat!("walrus/", env!("CARGO_PKG_VERSION")))
            .redirect(Policy::none())
            .https_only(true)
            .pool_max_idle_per_host(0)
            .connect_timeout(CONNECT_MAX)
            .timeout(REQUEST_MAX)
            .tls_backend_preconfigured(connector.config());
        client.build().map(Self).map_err(|why| SsoError::Unfit(cause(&why)))
    }

    async fn exchange(&self, request: HttpRequest) -> Result<HttpResponse, String> {
        let request = request.try_into().map_err(|why| cause(&why))?;
        let mut response = self.0.execute(request).await.map_err(|why| cause(&why))?;
        let status = response.status();
        if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
            return Err(format!("it returned {status}"));
        }
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(|why| cause(&why))? {
            if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
                return Err(format!("its response has more than {RESPONSE_BYTES_MAX} bytes"));
            }
            body.extend_from_slice(&chunk);
        }
        let mut whole = HttpResponse::new(body);
        *whole.status_mut() = status;
        whole.headers_mut().clone_from(response.headers());
        Ok(whole)
    }
}

impl SyncHttpClient for Http {
    type Error = SsoError;

    fn call(&self, request: HttpRequest) -> Result<HttpResponse, SsoError> {
        let host = request.uri().authority().map(ToString::to_string).unwrap_or_default();
        let unreachable = |why| SsoError::Unreachable { host: host.clone(), why };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|why| unreachable(why.to_string()))?;
        let response = runtime.block_on(self.exchange(request));
        // This does not wait for a DNS lookup that hangs.
        runtime.shutdown_background();
        response.map_err(unreachable)
    }
}

/// The innermost cause, because the error itself only says that a request has failed.
fn cause(error: &reqwest::Error) -> String {
    if let Some(tls) = walrus_tls::failure_in(error) {
        let remedy = if tls.is_unknown_ca() { "; the nodes need its CA in oauth.ca" } else { "" };
        return format!("{}{remedy}", tls.cause());
    }
    if error.is_timeout() {
        return "it did not respond in time".to_owned();
    }
    let mut innermost: &dyn Error = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}
