//! The library's HTTP client, with a limit on responses, and with repeats of broken ones.

use std::time::Duration;

use async_trait::async_trait;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
        HttpService, ReqwestConnector,
    },
};

use crate::BucketError;

/// The most that one request reads.
pub(crate) const READ_BYTES_MAX: usize = 512 << 20;
/// For a request with its body and its response: a tail of 64 MiB needs 1 MiB/s.
const REQUEST_MAX: Duration = Duration::from_secs(64);
/// Stores close idle connections after 20 s.
const IDLE_MAX: Duration = Duration::from_secs(10);
const IDLE_CONNECTIONS_MAX: usize = 32;
/// The library repeats every request that fails in this way. After a broken response or a timeout it
/// would not repeat a POST, such as a deletion; but all requests of Walrus may arrive twice.
const REPEATED: HttpErrorKind = HttpErrorKind::Request;

/// Variables such as `AWS_TIMEOUT` change these.
pub(crate) fn default_options() -> ClientOptions {
    ClientOptions::new()
        .with_allow_http(true)
        .with_timeout(REQUEST_MAX)
        .with_pool_idle_timeout(IDLE_MAX)
        .with_pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
}

#[derive(Debug)]
pub(crate) struct Connector {
    /// The only CAs to trust. `None`: those of the system.
    pub(crate) trusted: Option<Vec<object_store::Certificate>>,
    /// CAs to trust beside those.
    pub(crate) further: Vec<object_store::Certificate>,
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let connect = |options: &ClientOptions| ReqwestConnector::default().connect(options);
        let options = trusting(options.clone(), &self.further);
        let trusting_none = options.clone().with_no_system_certificates(true);
        let client = match &self.trusted {
            Some(trusted) => connect(&trusting(trusting_none, trusted)),
            // A machine without a trust store can still use an endpoint without TLS.
            None => connect(&options).or_else(|_no_trust_store| connect(&trusting_none)),
        };
        Ok(HttpClient::new(WholeResponses(client?)))
    }
}

fn trusting(options: ClientOptions, authorities: &[object_store::Certificate]) -> ClientOptions {
    authorities.iter().cloned().fold(options, ClientOptions::with_root_certificate)
}

/// Reads each body before it returns, so that the library repeats a request whose body breaks off.
#[derive(Debug)]
struct WholeResponses(HttpClient);

#[async_trait]
impl HttpService for WholeResponses {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let host = request.uri().host().unwrap_or_default().to_owned();
        let response = self.0.execute(request).await;
        let (head, body) = response.map_err(|why| failed(&host, &why))?.into_parts();
        let body = Limited::new(body, READ_BYTES_MAX).collect().await;
        Ok(HttpResponse::from_parts(
            head,
            body.map_err(|why| failed(&host, &*why))?.to_bytes().into(),
        ))
    }
}

/// Keeps the first cause, such as a refused connection: the library prints only the outermost error.
fn failed(host: &str, why: &(dyn std::error::Error + 'static)) -> HttpError {
    let kind = if why.is::<LengthLimitError>() { HttpErrorKind::Decode } else { REPEATED };
    let cause = std::iter::successors(Some(why), |why| why.source()).last().unwrap_or(why);
    let error = match walrus_tls::failure_in(why) {
        Some(tls) if tls.is_unknown_ca() => BucketError::Setup(format!(
            "TLS with {host} failed: {}; next: name its CA in SSL_CERT_FILE or AWS_CA_BUNDLE",
            tls.cause()
        )),
        Some(tls) => BucketError::Setup(format!("TLS with {host} failed: {tls}")),
        None => BucketError::Failed(format!("{host}: {cause}")),
    };
    HttpError::new(kind, error)
}
