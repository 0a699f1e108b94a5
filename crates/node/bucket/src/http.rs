//! HTTP/1.1 connections to a store, with the hyper and rustls that Walrus has anyway. The library's
//! own client would bring a second TLS library and HTTP/2 into every build.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use async_trait::async_trait;
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::{
    Uri,
    client::conn::http1::{SendRequest, handshake},
    header::{HOST, HeaderValue},
};
use hyper_util::rt::TokioIo;
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
        HttpResponse, HttpResponseBody, HttpService,
    },
};
use parking_lot::Mutex;
use tokio::{net::TcpStream, time::timeout};
use walrus_tls::{Connector, Stream};

use crate::bucket::READ_BYTES_MAX;

const CONNECT_MAX: Duration = Duration::from_secs(5);
/// For a request with its body and its response: a tail of 64 MiB needs 1 MiB/s.
const REQUEST_MAX: Duration = Duration::from_secs(64);
/// Stores close idle connections after 20 s.
const IDLE_MAX: Duration = Duration::from_secs(10);
const IDLE_CONNECTIONS_MAX: usize = 32;
/// The library repeats every request that fails in this way. After a broken response or a timeout it
/// would not repeat a POST, such as a deletion; but all requests of Walrus may arrive twice.
const REPEATED: HttpErrorKind = HttpErrorKind::Request;
/// Where Linux distributions keep the authorities that the system trusts.
const AUTHORITIES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem"];

#[derive(Debug, Clone, PartialEq, Eq)]
struct Origin {
    is_tls: bool,
    host: String,
    port: u16,
}

type Connection = SendRequest<HttpRequestBody>;

/// Clones share their connections.
#[derive(Debug, Clone)]
pub(crate) struct Http {
    authorities: PathBuf,
    tls: Arc<OnceLock<Connector>>,
    idle: Arc<Mutex<Vec<(Origin, Instant, Connection)>>>,
}

impl Http {
    /// Trusts the authorities in this file, or else those of the system.
    pub(crate) fn new(authorities: Option<&Path>) -> Self {
        let of_system = || AUTHORITIES.into_iter().map(Path::new).find(|path| path.is_file());
        let authorities = authorities.or_else(of_system).unwrap_or(Path::new(AUTHORITIES[0]));
        Self { authorities: authorities.into(), tls: Arc::default(), idle: Arc::default() }
    }

    fn take_idle(&self, origin: &Origin) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|(_, since, it)| since.elapsed() < IDLE_MAX && !it.is_closed());
        let at = idle.iter().rposition(|(known, _, it)| known == origin && it.is_ready())?;
        Some(idle.remove(at).2)
    }

    async fn open(&self, origin: &Origin) -> io::Result<Connection> {
        let tcp = TcpStream::connect((origin.host.as_str(), origin.port)).await?;
        tcp.set_nodelay(true)?;
        let stream = if origin.is_tls {
            let tls = match self.tls.get() {
                Some(tls) => tls,
                None => {
                    let tls = Connector::trusting(&self.authorities).map_err(io::Error::other)?;
                    self.tls.get_or_init(|| tls)
                }
            };
            tls.connect(&origin.host, tcp).await?
        } else {
            Stream::from(tcp)
        };
        let (sender, connection) =
            handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        // It ends when the sender is dropped, and the sender gets its errors.
        tokio::spawn(connection);
        Ok(sender)
    }

    async fn exchange(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let origin = to_origin_form(&mut request)
            .ok_or_else(|| failed(HttpErrorKind::Unknown, "the endpoint is not an HTTP URL"))?;
        let mut connection = match self.take_idle(&origin) {
            Some(idle) => idle,
            None => timeout(CONNECT_MAX, self.open(&origin))
                .await
                .unwrap_or_else(|elapsed| Err(elapsed.into()))
                .map_err(|why| failed(HttpErrorKind::Connect, why))?,
        };
        let response = connection.send_request(request).await;
        let (head, body) = response.map_err(|why| failed(REPEATED, why))?.into_parts();
        let body = Limited::new(body, READ_BYTES_MAX).collect().await;
        let body = body.map_err(|why| {
            failed(if why.is::<LengthLimitError>() { HttpErrorKind::Decode } else { REPEATED }, why)
        });
        let body = body?.to_bytes();
        let mut idle = self.idle.lock();
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push((origin, Instant::now(), connection));
        }
        let body = Full::new(body).map_err(|never| match never {});
        Ok(HttpResponse::from_parts(head, HttpResponseBody::new(body)))
    }
}

/// Moves the host from the request's URL to its header, and returns where to connect.
fn to_origin_form(request: &mut HttpRequest) -> Option<Origin> {
    let uri = request.uri().clone();
    let is_tls = uri.scheme_str().filter(|it| matches!(*it, "http" | "https"))? == "https";
    let host = HeaderValue::from_str(uri.authority()?.as_str()).ok()?;
    request.headers_mut().entry(HOST).or_insert(host);
    *request.uri_mut() = Uri::from(uri.path_and_query()?.clone());
    let port = uri.port_u16().unwrap_or(if is_tls { 443 } else { 80 });
    Some(Origin { is_tls, host: uri.host()?.trim_matches(['[', ']']).to_owned(), port })
}

fn failed(
    kind: HttpErrorKind,
    why: impl Into<Box<dyn std::error::Error + Send + Sync>>,
) -> HttpError {
    HttpError::new_boxed(kind, why.into())
}

#[async_trait]
impl HttpService for Http {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let exchanged = timeout(REQUEST_MAX, self.exchange(request)).await;
        exchanged.unwrap_or_else(|elapsed| Err(failed(REPEATED, elapsed)))
    }
}

impl HttpConnector for Http {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}
