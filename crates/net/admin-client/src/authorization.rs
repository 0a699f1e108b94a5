//! What a request has in its header `Authorization`.

use std::{
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
};

use walrus_admin_api::{ApiError, Code};
use walrus_kafka_client::SuppliesTokens;
use walrus_login::Secret;
use walrus_sso::Session;

#[derive(Debug, Clone, Default)]
pub(crate) enum Authorization {
    #[default]
    None,
    /// The whole value of the header.
    Header(Secret),
    Token(Token),
    Borrowed(Lender),
}

#[derive(Debug, Clone)]
pub(crate) enum Token {
    Fixed(Secret),
    Renewed(Arc<Session>),
}

/// Lends a login to a client that serves several users. The login can change while it runs.
#[derive(Debug, Clone, Default)]
pub struct Lender(Arc<Mutex<Authorization>>);

impl Lender {
    pub(crate) fn set(&self, authorization: Authorization) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = authorization;
    }

    fn get(&self) -> Authorization {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Authorization {
    /// The value of the header for a request that is sent now.
    pub(crate) async fn header(&self) -> Result<Option<Secret>, ApiError> {
        let own = match self {
            Self::Borrowed(lender) => lender.get(),
            own => own.clone(),
        };
        match own {
            Self::None | Self::Borrowed(_) => Ok(None),
            Self::Header(value) => Ok(Some(value)),
            Self::Token(token) => {
                Ok(Some(Secret::new(format!("Bearer {}", token.current().await?.expose()))))
            }
        }
    }
}

impl Token {
    async fn current(&self) -> Result<Secret, ApiError> {
        let session = match self {
            Self::Fixed(token) => return Ok(token.clone()),
            Self::Renewed(session) => Arc::clone(session),
        };
        if let Some(token) = session.fresh_token() {
            return Ok(token);
        }
        // The renewal goes on if the caller stops waiting, so that its result is not lost.
        match tokio::task::spawn_blocking(move || session.token()).await {
            Ok(token) => Ok(token?),
            Err(why) => Err(ApiError::new(Code::Unavailable, format!("no token: {why}"))),
        }
    }
}

impl SuppliesTokens for Token {
    fn token(&self) -> Pin<Box<dyn Future<Output = Result<Secret, String>> + Send + '_>> {
        Box::pin(async { self.current().await.map_err(|why| why.message) })
    }
}
