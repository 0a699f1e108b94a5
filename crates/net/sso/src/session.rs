//! Keeps the access token of one login fresh.
//!
//! Many providers accept a refresh token only once, and end the login if it is used again. So only
//! one thread renews at a time, and with a file only one program, which first reads the file again.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use walrus_login::Secret;

use crate::{
    LoginFile, Provider, SsoError, Tokens,
    file::Stored,
    tokens::{Age, now},
};

/// After a failed renewal, callers get its error for this time, so that they do not flood a provider
/// that is in trouble.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// One login at the identity provider.
#[derive(Debug)]
pub struct Session {
    home: Home,
    tokens: Mutex<Tokens>,
    /// The last failure of a renewal. The lock is held during a renewal.
    failure: Mutex<Option<(Instant, SsoError)>>,
}

#[derive(Debug)]
enum Home {
    Memory(Box<Provider>),
    File(LoginFile),
}

impl Session {
    /// A login that only this program has.
    pub fn in_memory(provider: Provider, tokens: Tokens) -> Self {
        Self::new(Home::Memory(Box::new(provider)), tokens)
    }

    /// The login in a file; `None` if there is no such file.
    ///
    /// # Errors
    /// The file cannot be used.
    pub fn of_file(file: LoginFile) -> Result<Option<Self>, SsoError> {
        Ok(file.read()?.map(|stored| Self::new(Home::File(file), stored.tokens)))
    }

    fn new(home: Home, tokens: Tokens) -> Self {
        Self { home, tokens: Mutex::new(tokens), failure: Mutex::default() }
    }

    /// The access token, if it needs no renewal. This does not block.
    pub fn fresh_token(&self) -> Option<Secret> {
        let tokens = self.tokens.lock();
        (tokens.age(now()) == Age::Fresh).then(|| tokens.access_token())
    }

    /// An access token that has not expired. If it is due, this renews it first.
    ///
    /// # Errors
    /// The login has ended, or the token has expired and cannot be renewed now.
    pub fn token(&self) -> Result<Secret, SsoError> {
        let mut failure = match (self.failure.try_lock(), self.age()) {
            (Some(failure), _) => failure,
            (None, Age::Expired) => self.failure.lock(),
            (None, Age::Fresh | Age::Due) => return Ok(self.tokens.lock().access_token()),
        };
        let is_paused = failure.as_ref().is_some_and(|(at, _)| at.elapsed() < RETRY_AFTER);
        if self.age() != Age::Fresh && !is_paused {
            *failure = self.renew().err().map(|why| (Instant::now(), why));
        }
        match (&*failure, self.age()) {
            (Some((_, why @ SsoError::Ended(_))), _) | (Some((_, why)), Age::Expired) => {
                Err(why.clone())
            }
            _ => Ok(self.tokens.lock().access_token()),
        }
    }

    /// Ends a login that only this program has.
    ///
    /// # Errors
    /// The provider has not confirmed it.
    pub fn revoke(&self) -> Result<(), SsoError> {
        let Home::Memory(provider) = &self.home else { return Ok(()) };
        let _no_renewal_meanwhile = self.failure.lock();
        let tokens = self.tokens.lock().clone();
        provider.revoke(&tokens)
    }

    fn age(&self) -> Age {
        self.tokens.lock().age(now())
    }

    fn renew(&self) -> Result<(), SsoError> {
        match &self.home {
            Home::Memory(provider) => {
                let tokens = self.tokens.lock().clone();
                let renewed = renewed(provider, tokens)?;
                *self.tokens.lock() = renewed;
                Ok(())
            }
            Home::File(file) => self.renew_in(file),
        }
    }

    fn renew_in(&self, file: &LoginFile) -> Result<(), SsoError> {
        let locked = match file.try_lock()? {
            Some(locked) => locked,
            None if self.age() == Age::Expired => file.lock()?,
            // Another program is renewing, and the token lasts until it has done so.
            None => return Ok(()),
        };
        let logged_out = || SsoError::Ended("you have logged out".to_owned());
        let Stored { provider, tokens } = file.read()?.ok_or_else(logged_out)?;
        self.tokens.lock().clone_from(&tokens);
        if tokens.age(now()) == Age::Fresh {
            return Ok(());
        }
        let next = file.prepare(&locked)?;
        let tokens = renewed(&provider, tokens)?;
        self.tokens.lock().clone_from(&tokens);
        file.replace(next, &Stored { provider, tokens })
    }
}

fn renewed(provider: &Provider, tokens: Tokens) -> Result<Tokens, SsoError> {
    match &tokens.refresh {
        Some(refresh) => provider.renew(refresh),
        None if tokens.age(now()) == Age::Expired => {
            Err(SsoError::Ended("its token has expired, and came without a refresh token".into()))
        }
        None => Ok(tokens),
    }
}
