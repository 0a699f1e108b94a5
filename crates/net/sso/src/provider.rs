//! The requests of OAuth 2.0 to one identity provider.

use std::{fmt::Display, thread};

use oauth2::{
    AuthUrl, AuthorizationCode, ClientId, ClientSecret, CsrfToken, DeviceAuthorizationUrl,
    EndpointMaybeSet, EndpointNotSet, EndpointSet, ErrorResponse, PkceCodeChallenge,
    PkceCodeVerifier, RedirectUrl, RefreshToken, RequestTokenError, RevocationUrl, Scope,
    StandardDeviceAuthorizationResponse, SyncHttpClient as _, TokenUrl,
    basic::{BasicClient, BasicErrorResponseType},
    http::{Request, header},
};
use serde::{Deserialize, Serialize};
use url::Url;
use walrus_admin_api::login::IdentityProvider;
use walrus_login::Secret;

use crate::{SsoError, Tokens, http::Http};

/// The longest text of the provider in an error.
const REASON_BYTES_MAX: usize = 300;

/// An identity provider, with its addresses.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Provider {
    offer: IdentityProvider,
    discovered: Discovered,
    /// Only a web console can keep one.
    #[serde(skip)]
    client_secret: Option<Secret>,
}

/// What Walrus needs of `/.well-known/openid-configuration`.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Discovered {
    issuer: String,
    authorization_endpoint: Url,
    token_endpoint: Url,
    device_authorization_endpoint: Option<Url>,
    revocation_endpoint: Option<Url>,
}

/// A login that waits for the browser to return with a code.
#[derive(Debug)]
pub struct BrowserLogin {
    /// Where the browser goes.
    pub url: String,
    /// The browser returns with this value, which nobody else knows.
    pub state: String,
    /// The secret of PKCE, without which the code is useless.
    pub verifier: Secret,
}

/// A login that waits for the user to enter a code on any machine.
#[derive(Debug)]
pub struct DeviceLogin {
    response: StandardDeviceAuthorizationResponse,
    verifier: PkceCodeVerifier,
}

impl DeviceLogin {
    pub fn url(&self) -> &str {
        self.response.verification_uri()
    }

    pub fn user_code(&self) -> &str {
        self.response.user_code().secret()
    }
}

/// The optional addresses are those for device codes and for revocations.
type Client =
    BasicClient<EndpointSet, EndpointMaybeSet, EndpointNotSet, EndpointMaybeSet, EndpointSet>;

impl Provider {
    /// Asks the provider for its addresses.
    ///
    /// # Errors
    /// [`SsoError`].
    pub fn discover(offer: IdentityProvider) -> Result<Self, SsoError> {
        let issuer = &offer.issuer;
        let not_a_url = || SsoError::Unfit(format!("oauth.issuer is not an https URL: {issuer}"));
        if !issuer.starts_with("https://") {
            return Err(not_a_url());
        }
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let request = Request::get(&url).header(header::ACCEPT, "application/json");
        let request = request.body(Vec::new()).map_err(|_malformed| not_a_url())?;
        let response = Http::new(offer.ca.as_deref())?.call(request)?;
        if !response.status().is_success() {
            return Err(SsoError::Unfit(format!("{url} returned {}", response.status())));
        }
        let discovered: Discovered = serde_json::from_slice(response.body())
            .map_err(|why| SsoError::Unfit(format!("{url} does not describe a provider: {why}")))?;
        if discovered.issuer != *issuer {
            let own = shortened(&discovered.issuer);
            return Err(SsoError::Unfit(format!(
                "its issuer is {own}, but oauth.issuer is {issuer}"
            )));
        }
        // The browser is sent there, so the HTTP client does not check it.
        if discovered.authorization_endpoint.scheme() != "https" {
            return Err(SsoError::Unfit("its login page does not use https".to_owned()));
        }
        Ok(Self { offer, discovered, client_secret: None })
    }

    /// The same provider for a client that has to prove who it is.
    #[must_use]
    pub fn with_client_secret(self, client_secret: Option<Secret>) -> Self {
        Self { client_secret, ..self }
    }

    /// Begins a login in a browser, which then returns to `redirect`. This sends no request.
    ///
    /// # Errors
    /// `redirect` is not a URL.
    pub fn begin_in_browser(&self, redirect: &str) -> Result<BrowserLogin, SsoError> {
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let client = self.client().set_redirect_uri(redirect_url(redirect)?);
        let request = client.authorize_url(CsrfToken::new_random).add_scopes(self.scopes());
        let (url, state) = request.set_pkce_challenge(challenge).url();
        let verifier = Secret::new(verifier.into_secret());
        Ok(BrowserLogin { url: url.into(), state: state.into_secret(), verifier })
    }

    /// Gets the tokens for the code with which the browser has returned to `redirect`.
    ///
    /// # Errors
    /// [`SsoError`].
    pub fn finish_in_browser(
        &self,
        redirect: &str,
        code: &str,
        verifier: &Secret,
    ) -> Result<Tokens, SsoError> {
        let client = self.client().set_redirect_uri(redirect_url(redirect)?);
        let request = client
            .exchange_code(AuthorizationCode::new(code.to_owned()))
            .set_pkce_verifier(PkceCodeVerifier::new(verifier.expose().to_owned()));
        Tokens::of(&request.request(&self.http()?).map_err(failure)?, None)
    }

    /// Gets a code for the user to enter.
    ///
    /// # Errors
    /// [`SsoError`].
    pub fn begin_with_device_code(&self) -> Result<DeviceLogin, SsoError> {
        // Keycloak demands PKCE here too if the client demands it, and others ignore it.
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let client = self.client();
        let request = client
            .exchange_device_code()
            .map_err(|_no_address| SsoError::Unfit("it offers no device codes".to_owned()))?
            .add_scopes(self.scopes())
            .add_extra_param("code_challenge", challenge.as_str())
            .add_extra_param("code_challenge_method", challenge.method().as_str());
        Ok(DeviceLogin { response: request.request(&self.http()?).map_err(failure)?, verifier })
    }

    /// Waits until the user has entered the code, or the code has expired.
    ///
    /// # Errors
    /// [`SsoError`].
    pub fn finish_with_device_code(&self, login: &DeviceLogin) -> Result<Tokens, SsoError> {
        let client = self.client();
        let request = client
            .exchange_device_access_token(&login.response)
            .add_extra_param("code_verifier", login.verifier.secret());
        Tokens::of(&request.request(&self.http()?, thread::sleep, None).map_err(failure)?, None)
    }

    pub(crate) fn renew(&self, refresh: &RefreshToken) -> Result<Tokens, SsoError> {
        match self.client().exchange_refresh_token(refresh).request(&self.http()?) {
            Ok(response) => Tokens::of(&response, Some(refresh)),
            Err(RequestTokenError::ServerResponse(why))
                if *why.error() == BasicErrorResponseType::InvalidGrant =>
            {
                Err(SsoError::Ended(shortened(&why)))
            }
            Err(why) => Err(failure(why)),
        }
    }

    /// Makes sure that the tokens are never renewed. Nodes accept the access token until it expires.
    ///
    /// # Errors
    /// The provider has not confirmed it.
    pub fn revoke(&self, tokens: &Tokens) -> Result<(), SsoError> {
        let Some(refresh) = &tokens.refresh else { return Ok(()) };
        let client = self.client();
        let request = client
            .revoke_token(refresh.into())
            .map_err(|_no_address| SsoError::Unfit("it offers no revocation".to_owned()))?;
        request.request(&self.http()?).map_err(failure)
    }

    fn client(&self) -> Client {
        let addresses = self.discovered.clone();
        let of_devices =
            addresses.device_authorization_endpoint.map(DeviceAuthorizationUrl::from_url);
        let client = BasicClient::new(ClientId::new(self.offer.client_id.clone()))
            .set_auth_uri(AuthUrl::from_url(addresses.authorization_endpoint))
            .set_token_uri(TokenUrl::from_url(addresses.token_endpoint))
            .set_device_authorization_url_option(of_devices)
            .set_revocation_url_option(addresses.revocation_endpoint.map(RevocationUrl::from_url));
        match &self.client_secret {
            Some(secret) => client.set_client_secret(ClientSecret::new(secret.expose().to_owned())),
            None => client,
        }
    }

    fn scopes(&self) -> impl Iterator<Item = Scope> {
        self.offer.scopes.iter().cloned().map(Scope::new)
    }

    fn http(&self) -> Result<Http, SsoError> {
        Http::new(self.offer.ca.as_deref())
    }
}

fn redirect_url(redirect: &str) -> Result<RedirectUrl, SsoError> {
    RedirectUrl::new(redirect.to_owned())
        .map_err(|why| SsoError::Unfit(format!("{redirect} is not a URL: {why}")))
}

fn failure<Response: ErrorResponse>(error: RequestTokenError<SsoError, Response>) -> SsoError {
    match error {
        RequestTokenError::Request(why) => why,
        RequestTokenError::ServerResponse(why) => SsoError::Rejected(shortened(&why)),
        // The parser's error may quote the response, which may have a token.
        RequestTokenError::Parse(..) => SsoError::Unfit("its response is not OAuth 2.0".to_owned()),
        RequestTokenError::Other(why) => SsoError::Unfit(shortened(&why)),
    }
}

fn shortened(text: &impl Display) -> String {
    let text = text.to_string();
    text[..text.floor_char_boundary(REASON_BYTES_MAX)].to_owned()
}
