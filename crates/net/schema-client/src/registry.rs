//! Sends requests.

use std::{path::Path, time::Duration};

use serde::de::DeserializeOwned;
use serde_json::Value;
use url::Url;
use walrus_admin_api::{
    Endpoint, escape,
    schema::{RegistryRequest, RegistryResponse},
};
use walrus_admin_client::{AdminPort, Client, ClientError, Credentials, Method};

const ANSWER_MAX: Duration = Duration::from_secs(15);

#[derive(Debug, Clone)]
pub enum Registry {
    OfCluster(Client),
    Other { at: Endpoint, prefix: String, credentials: Credentials },
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Client(#[from] ClientError),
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
    /// The one that the context names, or else that of the cluster.
    pub fn of(client: &Client) -> Result<Self, Error> {
        let settings = client.credentials().settings();
        let named =
            |url: &String| Self::at(url, settings.registry_config.as_deref().map(Path::new));
        settings.registry.as_ref().map_or_else(|| Ok(Self::OfCluster(client.clone())), named)
    }

    /// `properties` is the file of a serializer, with TLS and login. Blocks on the disk.
    pub fn at(url: &str, properties: Option<&Path>) -> Result<Self, Error> {
        let wrong = || {
            Error::Unusable("a registry has a URL like http://registry:8081; a login belongs in its properties file".into())
        };
        let url = Url::parse(url)
            .ok()
            .filter(|it| ["http", "https"].contains(&it.scheme()) && !it.authority().contains('@'))
            .ok_or_else(wrong)?;
        let at = url
            .host_str()
            .zip(url.port_or_known_default())
            .and_then(|(host, port)| format!("{host}:{port}").parse().ok());
        let (tls, login) = walrus_kafka_client::registry_login(properties, url.scheme() == "https")
            .map_err(Error::Unusable)?;
        Ok(Self::Other {
            at: at.ok_or_else(wrong)?,
            prefix: url.path().trim_end_matches('/').to_owned(),
            credentials: Credentials::of(tls, login),
        })
    }

    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        self.send(Method::GET, path, None).await
    }

    /// `None` for a 404.
    pub async fn find<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, Error> {
        match self.get(path).await {
            Err(why) if why.is_not_found() => Ok(None),
            other => other.map(Some),
        }
    }

    pub async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<T, Error> {
        let RegistryResponse { status, body } =
            Box::pin(self.exchange(method, path, body.map(|it| it.to_string()))).await?;
        if status == 200 {
            return serde_json::from_str(&body)
                .map_err(|why| Error::Unusable(format!("unexpected response to {path}: {why}")));
        }
        let error: Value = serde_json::from_str(&body).unwrap_or_default();
        let message = error["message"]
            .as_str()
            .map_or_else(|| format!("HTTP status {status} for {path}"), str::to_owned);
        Err(Error::Refused { status, message })
    }

    async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Option<String>,
    ) -> Result<RegistryResponse, ClientError> {
        match self {
            Self::OfCluster(client) if method == Method::GET => {
                client.get(&format!("/v1/schemas?path={}", escape(path))).await
            }
            Self::OfCluster(client) => {
                let request = RegistryRequest {
                    method: method.to_string(),
                    path: path.to_owned(),
                    body: body.unwrap_or_default(),
                };
                client.send("/v1/schemas", &request).await
            }
            Self::Other { at, prefix, credentials } => {
                let (status, body) = AdminPort { at, credentials }
                    .exchange(method, &format!("{prefix}{path}"), body.map(Into::into), ANSWER_MAX)
                    .await?;
                Ok(RegistryResponse { status, body: String::from_utf8_lossy(&body).into_owned() })
            }
        }
    }
}
