//! The console as a client of the cluster's identity provider.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use walrus_admin_api::{
    Code,
    login::{IdentityProvider, LoginOffer},
};
use walrus_login::Secret;
use walrus_sso::{Provider, SsoError};

use super::logins::LoginError;
use crate::source::live::Cluster;

/// Anybody can open the login page, so what it needs is requested at most once in this time.
const KEPT_FOR: Duration = Duration::from_secs(60);
const FAILURE_KEPT_FOR: Duration = Duration::from_secs(5);

/// The client that the flags name in place of that of the nodes.
#[derive(Debug, Default)]
pub(super) struct OwnClient {
    pub(super) id: Option<String>,
    pub(super) secret: Option<Secret>,
}

pub(super) struct SingleSignOn {
    cluster: Cluster,
    client: OwnClient,
    /// The login page needs only this, so it appears at once while the provider is down.
    offer: CachedResult<Option<IdentityProvider>, String>,
    provider: CachedResult<Provider, SsoError>,
}

/// The last result of a request, with the time of its arrival.
struct CachedResult<Value, Error>(Mutex<Option<(Instant, Result<Value, Error>)>>);

impl<Value: Clone, Error: Clone> CachedResult<Value, Error> {
    fn get(&self, request: impl FnOnce() -> Result<Value, Error>) -> Result<Value, Error> {
        let mut kept = self.0.lock();
        if let Some((at, result)) = &*kept
            && at.elapsed() < if result.is_ok() { KEPT_FOR } else { FAILURE_KEPT_FOR }
        {
            return result.clone();
        }
        let result = request();
        *kept = Some((Instant::now(), result.clone()));
        result
    }
}

impl SingleSignOn {
    pub(super) fn new(cluster: Cluster, client: OwnClient) -> Self {
        Self {
            cluster,
            client,
            offer: CachedResult(Mutex::default()),
            provider: CachedResult(Mutex::default()),
        }
    }

    /// The provider that the nodes name; `None` if they name none.
    pub(super) fn offer(&self) -> Result<Option<IdentityProvider>, LoginError> {
        let request = || match self.cluster.get::<LoginOffer>("/v1/login") {
            Ok(Ok(offer)) => Ok(offer.provider),
            // A node before 0.5.0 demands a login for a route that it does not know.
            Ok(Err(why)) if why.refusal().is_some_and(|why| why.code == Code::NotLoggedIn) => {
                Ok(None)
            }
            Ok(Err(why)) if why.lacks_route() => Ok(None),
            Ok(Err(why)) => Err(why.to_string()),
            Err(why) => Err(why.to_string()),
        };
        self.offer.get(request).map_err(LoginError::Unchecked)
    }

    pub(super) fn provider(&self) -> Result<Provider, LoginError> {
        let mut offer = self.offer()?.ok_or(LoginError::NoProvider)?;
        if let Some(id) = &self.client.id {
            offer.client_id.clone_from(id);
        }
        let provider = self.provider.get(|| Provider::discover(offer))?;
        Ok(provider.with_client_secret(self.client.secret.clone()))
    }
}
