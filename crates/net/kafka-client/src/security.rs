//! TLS and login of a client.

use std::{io, time::Duration};

use tokio::net::TcpStream;
use walrus_login::{Mechanism, Secret, scram::ClientExchange};
use walrus_tls::{Connector, Stream};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{SaslAuthenticateRequest, SaslHandshakeRequest},
    protocol::StrBytes,
};

use crate::{connection::Connection, error::Error};

#[derive(Debug, Clone)]
pub(crate) enum Login {
    Scram(Mechanism, String, Secret),
    Plain(String, Secret),
    /// The file is read for each connection, so that another program can renew the token.
    Token(std::path::PathBuf),
}

/// How a client connects and who it is. The default uses neither TLS nor a login.
#[derive(Debug, Clone, Default)]
pub struct Security {
    pub(crate) tls: Option<Connector>,
    pub(crate) login: Option<Login>,
}

impl Security {
    /// With a `login` of user and password, the client logs in by SCRAM.
    #[must_use]
    pub fn new(tls: Option<Connector>, login: Option<(String, Secret)>) -> Self {
        Self {
            tls,
            login: login
                .map(|(user, password)| Login::Scram(Mechanism::ScramSha256, user, password)),
        }
    }

    /// The same with the mechanism PLAIN.
    pub fn plain(tls: Option<Connector>, login: Option<(String, Secret)>) -> Self {
        Self { tls, login: login.map(|(user, password)| Login::Plain(user, password)) }
    }

    /// Encrypts a connection, if the cluster uses TLS.
    pub(crate) async fn begin(&self, host: &str, stream: TcpStream) -> io::Result<Stream> {
        match &self.tls {
            Some(connector) => connector.connect(host, stream).await,
            None => Ok(stream.into()),
        }
    }

    /// Logs in, if there is a user.
    pub(crate) async fn log_in(
        &self,
        connection: &std::sync::Arc<Connection>,
        within: Duration,
    ) -> Result<(), Error> {
        let Some(login) = &self.login else { return Ok(()) };
        let (name, user) = match login {
            Login::Scram(mechanism, user, _) => (mechanism.name(), user.as_str()),
            Login::Plain(user, _) => ("PLAIN", user.as_str()),
            Login::Token(_) => ("OAUTHBEARER", "a token"),
        };
        let about = || format!("login of {user} at {}", connection.address());
        let failed = |why: String| Error::Refused {
            about: about(),
            code: ResponseError::SaslAuthenticationFailed,
            message: Some(why),
        };
        let mechanism = StrBytes::from_static_str(name);
        let request = SaslHandshakeRequest::default().with_mechanism(mechanism);
        let response = connection.ask(&request, within).await?;
        Error::check(response.error_code, None, about)?;
        let (mechanism, password) = match login {
            Login::Scram(mechanism, _, password) => (*mechanism, password),
            Login::Plain(_, password) => {
                let both = format!("\0{user}\0{}", password.expose());
                message(connection, both.into(), within, about).await?;
                return Ok(());
            }
            Login::Token(file) => {
                let token = crate::properties::read(file).map_err(failed)?;
                let first = format!("n,,\x01auth=Bearer {}\x01\x01", token.expose().trim());
                let refusal = message(connection, first.into(), within, about).await?;
                return if refusal.is_empty() {
                    Ok(())
                } else {
                    Err(failed(String::from_utf8_lossy(&refusal).into()))
                };
            }
        };
        let nonce = uuid::Uuid::new_v4().simple().to_string();
        let (first, exchange) = ClientExchange::begin(mechanism, user, password.clone(), &nonce);
        let challenge = message(connection, first, within, about).await?;
        let (last, expected) = exchange.prove(&challenge).map_err(|why| failed(why.to_string()))?;
        let answer = message(connection, last, within, about).await?;
        expected.check(&answer).map_err(|why| failed(why.to_string()))
    }
}

async fn message(
    connection: &std::sync::Arc<Connection>,
    bytes: Vec<u8>,
    within: Duration,
    about: impl FnOnce() -> String,
) -> Result<Vec<u8>, Error> {
    let request = SaslAuthenticateRequest::default().with_auth_bytes(bytes.into());
    let response = connection.ask(&request, within).await?;
    Error::check(response.error_code, response.error_message.as_deref(), about)?;
    Ok(response.auth_bytes.to_vec())
}
