//! HTTP requests to one admin port, each on a connection of its own.
//!
//! This is hyper and not reqwest, whose URLs would take a group named `..` for a step in the path.

mod error;

use std::{error::Error, fmt, io, time::Duration};

use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::{BodyExt as _, Full, Limited};
pub use hyper::Method;
use hyper::{
    Request, Response, body::Incoming, client::conn::http1, header, http::request::Builder,
};
use hyper_util::rt::TokioIo;
use tokio::time::timeout;
use walrus_admin_api::{ApiError, Endpoint};
use walrus_host::net::TcpStream;
use walrus_login::Secret;
use walrus_tls::Stream;

pub use self::error::{ClientError, refused};

/// The time limit for a connection.
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// The size limit of a response.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// How a client secures its connections, and proves who it is.
pub trait Login: fmt::Debug + Sync {
    /// The value of the header `Authorization` for a request that is sent now.
    fn header(&self) -> BoxFuture<'_, Result<Option<Secret>, ApiError>>;

    /// Encrypts a connection to `host`, if that uses TLS.
    fn begin<'a>(&'a self, host: &'a str, stream: TcpStream) -> BoxFuture<'a, io::Result<Stream>>;
}

/// The admin port of a node, and the login there.
#[derive(Debug, Clone, Copy)]
pub struct AdminPort<'a> {
    pub at: &'a Endpoint,
    pub credentials: &'a dyn Login,
}

/// A connection for one request, and its login.
#[derive(Debug)]
pub struct Connected {
    stream: Stream,
    authorization: Option<Secret>,
}

impl AdminPort<'_> {
    /// Sends JSON or nothing, and returns status and body of the response.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`], [`ClientError::NoAnswer`].
    pub async fn exchange(
        self,
        method: Method,
        path: &str,
        body: Option<Bytes>,
        answer_max: Duration,
    ) -> Result<(u16, Bytes), ClientError> {
        let request =
            Request::builder().method(method).uri(path).header(header::ACCEPT, "application/json");
        let stream = self.connect().await?;
        let exchange = async {
            let response = self.send(stream, request, body).await?;
            self.whole(response).await
        };
        self.within(answer_max, exchange).await
    }

    pub async fn connect(self) -> Result<Connected, ClientError> {
        // A token is renewed before the time limit of the request begins.
        let authorization = self.credentials.header().await.map_err(|error| {
            ClientError::Refused { endpoint: self.at.clone(), error, lists_routes: false }
        })?;
        let connecting = async {
            let stream = walrus_tls::dial((self.at.host(), self.at.port())).await?;
            stream.set_nodelay(true)?;
            self.credentials.begin(self.at.host(), stream).await
        };
        let why = match timeout(CONNECT_MAX, connecting).await {
            Ok(Ok(stream)) => return Ok(Connected { stream, authorization }),
            Ok(Err(why)) => why.to_string(),
            Err(_elapsed) => format!("no connection within {CONNECT_MAX:?}"),
        };
        Err(ClientError::Unreachable { endpoint: self.at.clone(), why })
    }

    /// Waits until the response begins.
    pub async fn send(
        self,
        Connected { stream, authorization }: Connected,
        mut request: Builder,
        body: Option<Bytes>,
    ) -> Result<Response<Incoming>, ClientError> {
        request =
            request.header(header::HOST, self.at.to_string()).header(header::CONNECTION, "close");
        // This is also the client id on the Kafka port, so the journal has one name for both.
        request = request.header(header::USER_AGENT, "walrus");
        if let Some(authorization) = authorization {
            request = request.header(header::AUTHORIZATION, authorization.expose());
        }
        if body.is_some() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        let request =
            request.body(Full::new(body.unwrap_or_default())).map_err(|why| self.no_answer(why))?;
        let (mut sender, connection) =
            http1::handshake(TokioIo::new(stream)).await.map_err(|why| self.no_answer(why))?;
        // The task ends when the request or the response is dropped, and these get its errors.
        tokio::spawn(connection);
        sender.send_request(request).await.map_err(|why| self.no_answer(why))
    }

    pub async fn whole(self, response: Response<Incoming>) -> Result<(u16, Bytes), ClientError> {
        let status = response.status().as_u16();
        let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect().await;
        Ok((status, body.map_err(|why| self.no_answer(why))?.to_bytes()))
    }

    pub async fn within<T>(
        self,
        limit: Duration,
        step: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        timeout(limit, step)
            .await
            .map_err(|_elapsed| self.no_answer(format!("no response within {limit:?}")))?
    }

    /// The error includes its cause, such as a TLS alert, because hyper prints only "connection
    /// error".
    fn no_answer(self, why: impl Into<Box<dyn Error + Send + Sync>>) -> ClientError {
        let why: Box<dyn Error> = why.into();
        let why = why.source().map_or_else(|| why.to_string(), |cause| format!("{why}: {cause}"));
        ClientError::NoAnswer { endpoint: self.at.clone(), why }
    }
}
