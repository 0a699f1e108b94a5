//! Where a registry is, and how requests get there.

use std::{fmt, io, path::Path, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde_json::Value;
use url::Url;
use walrus_admin_api::{
    ApiError, Endpoint,
    schema::{RegistryRequest, RegistryResponse},
};
use walrus_host::net::TcpStream;
use walrus_http::{AdminPort, ClientError, Login, Method};
use walrus_login::Secret;
use walrus_tls::{Connector, Stream};

/// How long another registry may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

/// A schema registry that can be asked.
#[derive(Debug, Clone)]
pub enum Registry {
    /// The registry of a Walrus cluster. The admin port passes requests on to it, so the cluster
    /// needs no registry port.
    OfCluster(Arc<dyn Relay>),
    /// Any registry with Confluent's REST API.
    Other {
        at: Endpoint,
        /// The path of its URL, without a slash at the end. It precedes the path of each request.
        prefix: String,
        credentials: Credentials,
    },
}

/// The admin ports of a Walrus cluster. `walrus-admin-client` implements this, which a node does not
/// need to compile for its links.
pub trait Relay: fmt::Debug + Send + Sync {
    /// Has a node pass the request on to its registry.
    fn pass_on(
        &self,
        request: RegistryRequest,
    ) -> BoxFuture<'_, Result<RegistryResponse, ClientError>>;
}

/// TLS and login at a registry that has a URL.
#[derive(Debug, Clone)]
pub struct Credentials {
    tls: Option<Connector>,
    authorization: Option<Secret>,
}

impl Login for Credentials {
    fn header(&self) -> BoxFuture<'_, Result<Option<Secret>, ApiError>> {
        Box::pin(async { Ok(self.authorization.clone()) })
    }

    fn begin<'a>(&'a self, host: &'a str, stream: TcpStream) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async move {
            match &self.tls {
                Some(connector) => connector.connect(host, stream).await,
                None => Ok(stream.into()),
            }
        })
    }
}

/// Why a request to a registry has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The request has not reached the registry, or its response has not arrived.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The registry has responded with an error.
    #[error("{message}")]
    Refused { status: u16, message: String },
    /// A setting, a response or a schema cannot be used.
    #[error("{0}")]
    Unusable(String),
}

impl Error {
    pub const fn is_not_found(&self) -> bool {
        matches!(self, Self::Refused { status: 404, .. })
    }
}

impl Registry {
    /// The registry at `url`. `properties` is the file of a serializer, with its TLS and its login.
    /// This blocks while it reads that file.
    pub fn at(url: &str, properties: Option<&Path>) -> Result<Self, Error> {
        let url = Url::parse(url).map_err(|_malformed| invalid_url())?;
        // A URL is shown and stored, so it must not contain a password.
        let has_login = url.authority().contains('@');
        if has_login || !matches!(url.scheme(), "http" | "https") {
            return Err(invalid_url());
        }
        let uses_tls = url.scheme() == "https";
        let (tls, login) =
            walrus_kafka_client::registry_login(properties, uses_tls).map_err(Error::Unusable)?;
        Ok(Self::Other {
            at: endpoint_of(&url).ok_or_else(invalid_url)?,
            prefix: url.path().trim_end_matches('/').to_owned(),
            credentials: Credentials { tls, authorization: login },
        })
    }

    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        self.send(Method::GET, path, None).await
    }

    /// As [`Self::get`], but a 404 gives `None`.
    pub async fn find<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, Error> {
        match self.get(path).await {
            Ok(found) => Ok(Some(found)),
            Err(why) if why.is_not_found() => Ok(None),
            Err(why) => Err(why),
        }
    }

    /// Sends a request of the REST API, and reads the JSON of its response.
    pub async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<T, Error> {
        let body = body.map(|json| json.to_string());
        // The box keeps the futures of all callers small.
        let response = Box::pin(self.exchange(method, path, body)).await?;
        if response.status != 200 {
            return Err(refusal(&response, path));
        }
        serde_json::from_str(&response.body)
            .map_err(|why| Error::Unusable(format!("unexpected response to {path}: {why}")))
    }

    async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Option<String>,
    ) -> Result<RegistryResponse, ClientError> {
        match self {
            Self::OfCluster(relay) => {
                let request = RegistryRequest {
                    method: method.to_string(),
                    path: path.to_owned(),
                    body: body.unwrap_or_default(),
                };
                relay.pass_on(request).await
            }
            Self::Other { at, prefix, credentials } => {
                let port = AdminPort { at, credentials };
                let path = format!("{prefix}{path}");
                let (status, body) =
                    port.exchange(method, &path, body.map(Into::into), RESPONSE_TIMEOUT).await?;
                Ok(RegistryResponse { status, body: String::from_utf8_lossy(&body).into_owned() })
            }
        }
    }
}

fn endpoint_of(url: &Url) -> Option<Endpoint> {
    let host = url.host_str()?;
    let port = url.port_or_known_default()?;
    format!("{host}:{port}").parse().ok()
}

fn invalid_url() -> Error {
    let why =
        "a registry has a URL like http://registry:8081; a login belongs in its properties file";
    Error::Unusable(why.to_owned())
}

/// An error response has a message, unless it comes from a proxy before the registry.
fn refusal(response: &RegistryResponse, path: &str) -> Error {
    let status = response.status;
    let document: Value = serde_json::from_str(&response.body).unwrap_or_default();
    let message = match document["message"].as_str() {
        Some(message) => message.to_owned(),
        None => format!("HTTP status {status} for {path}"),
    };
    Error::Refused { status, message }
}
