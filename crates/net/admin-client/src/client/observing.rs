//! A client of a cluster that has no admin port. An observer in this process gives the responses.

use std::time::Duration;

use hyper::Method;
use serde::de::DeserializeOwned;
use walrus_admin_api::{Endpoint, Kind};
use walrus_kafka_client::Limits;
use walrus_observer::{Observer, Unanswered, only_walrus};

use super::{Client, read};
use crate::{ClientError, context::Kafka};

impl Client {
    /// A client that asks a cluster with Kafka's protocol. It connects with the first request, and
    /// its endpoints are the bootstrap addresses. Blocks on the disk.
    ///
    /// # Errors
    /// What is wrong with the properties, or with a file that they name.
    pub fn observing(kafka: &Kafka, answer_max: Duration) -> Result<Self, String> {
        let retry = answer_max.max(Duration::from_secs(1)) * 2;
        let limits = Limits { answer: answer_max, retry, ..Limits::default() };
        let open = walrus_kafka_client::Client::new(kafka.bootstrap.clone(), limits);
        let token_command = kafka.token_command.as_deref();
        let secured = match &kafka.client_config {
            Some(file) => open.with_properties_file(file, token_command)?,
            None if token_command.is_some() => {
                let why = "a token command needs a client-config, whose security.protocol says \
                           whether the token is sent with TLS";
                return Err(why.to_owned());
            }
            None => open,
        };
        let observer = Some(Observer::new(secured));
        Ok(Self { observer, ..Self::new(kafka.bootstrap.clone(), answer_max) })
    }

    /// Set if the cluster is asked with Kafka's protocol.
    pub const fn observer(&self) -> Option<&Observer> {
        self.observer.as_ref()
    }

    /// Fails if the cluster has no admin port, so that no HTTP is sent to a broker.
    pub(super) fn needs_admin_port(&self) -> Result<(), ClientError> {
        match &self.observer {
            Some(_) => Err(error_of(&self.endpoints[0], only_walrus())),
            None => Ok(()),
        }
    }
}

/// The observer's response to a request.
pub(super) async fn ask<T: Kind + DeserializeOwned>(
    observer: &Observer,
    at: &Endpoint,
    method: &Method,
    path: &str,
) -> Result<T, ClientError> {
    if method != Method::GET {
        return Err(error_of(at, only_walrus()));
    }
    let document = observer.answer(path).await.map_err(|why| error_of(at, why))?;
    read(at, 200, &document)
}

fn error_of(at: &Endpoint, why: Unanswered) -> ClientError {
    let endpoint = at.clone();
    match why {
        Unanswered::Unreachable(why) => ClientError::Unreachable { endpoint, why },
        Unanswered::Refused(error) => ClientError::Refused { endpoint, error, lists_routes: false },
    }
}
