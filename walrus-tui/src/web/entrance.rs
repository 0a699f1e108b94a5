//! Responds to the requests that log in and out, and finds the visitor of all others.

use std::{sync::Arc, time::Duration};

use hyper::{Method, StatusCode};
use walrus_login::Secret;
use walrus_sso::{Session as Tokens, SsoError};

use super::{
    address::Address,
    cookies::Cookie,
    gate::Gate,
    http::{Fields, Request, Response},
    login_page::{self, LoginPage},
    logins::{LoginError, Logins},
    sso::SingleSignOn,
    visitor::Visitor,
};

/// The provider sends the browser back to this path.
pub(super) const CALLBACK: &str = "/login/callback";
/// The time for a login at the provider, which may include a second factor or a new password.
const LOGIN_MAX: Duration = Duration::from_secs(15 * 60);
/// A browser drops a cookie of more than 4 KiB, so a longer address leads to its page without its query.
const PENDING_BYTES_MAX: usize = 2_000;
/// The logins that one browser can have begun. Proxies allow 8 KiB for all its cookies.
const PENDING_MAX: usize = 3;
const STATE_BYTES_MAX: usize = 64;

pub(super) struct Entrance {
    pub(super) logins: Logins,
    pub(super) sso: SingleSignOn,
}

/// One request at the entrance.
pub(super) struct Arrival<'a> {
    pub(super) entrance: &'a Entrance,
    pub(super) gate: &'a Gate,
    pub(super) cookie: &'a Cookie,
    pub(super) request: &'a Request,
}

impl Arrival<'_> {
    /// The visitor of the request, or else the response to it. `address` is the page that it asks for.
    pub(super) fn admit(&self, address: Option<&Address>) -> Result<Arc<Visitor>, Response> {
        let Self { entrance, cookie, request, .. } = self;
        let back = address.cloned().unwrap_or_else(|| Address::back(request.fields.text("back")));
        match (&request.method, request.path.as_str()) {
            (&Method::GET, "/login") => return Err(Response::redirect(back)),
            (&Method::POST, "/login") => return Err(self.with_password(&back)),
            (&Method::GET, login_page::AT_PROVIDER) => {
                return Err(self.to_provider(&back).unwrap_or_else(|why| self.failed(&back, &why)));
            }
            (&Method::GET, CALLBACK) => return Err(self.back_from_provider()),
            (&Method::POST, "/logout") => {
                for value in request.cookies(&cookie.name) {
                    entrance.logins.log_out(value);
                }
                return Err(Response::redirect("/").with("set-cookie", cookie.remove()));
            }
            _ => {}
        }
        match self.visitor() {
            Ok(Some(visitor)) => Ok(visitor),
            Ok(None) => Err(self.page(StatusCode::UNAUTHORIZED, &back, None)),
            Err(why) => Err(self.failed(&back, &why)),
        }
    }

    fn visitor(&self) -> Result<Option<Arc<Visitor>>, LoginError> {
        let values = self.request.cookies(&self.cookie.name);
        let mut sessions = values.map(|value| self.entrance.logins.visitor(value));
        sessions.find_map(Result::transpose).transpose()
    }

    fn with_password(&self, back: &Address) -> Response {
        let Request { fields, from, .. } = self.request;
        let password = Secret::new(fields.text("password").to_owned());
        let user = fields.text("user").trim();
        self.finished(back, self.entrance.logins.with_password(user, password, *from))
    }

    /// The browser keeps what the return needs. So logins that are only begun take no memory here,
    /// and only the browser that has begun one can finish it.
    fn to_provider(&self, back: &Address) -> Result<Response, LoginError> {
        let login = self.entrance.sso.provider()?.begin_in_browser(&self.callback_url())?;
        let pending = |back: &str| pending_login(login.verifier.expose(), back);
        let choices = [back.to_string(), back.path()].map(|back| pending(&back));
        let fitting = choices.into_iter().find(|value| value.len() <= PENDING_BYTES_MAX);
        let value = fitting.unwrap_or_else(|| pending("/"));
        let cookie = self.cookie.of_login(&login.state).set_for(&value, LOGIN_MAX);
        let mut response = Response::redirect(login.url).with("set-cookie", cookie);
        let earlier = self.request.all_cookies().filter_map(|(name, _)| self.cookie.state_in(name));
        for state in Vec::from_iter(earlier).into_iter().rev().skip(PENDING_MAX - 1) {
            response = response.with("set-cookie", self.cookie.of_login(state).remove());
        }
        Ok(response)
    }

    fn back_from_provider(&self) -> Response {
        let Request { fields, from, .. } = self.request;
        let state = fields.text("state");
        let cookie = self.cookie.of_login(state);
        let value = self.request.cookies(&cookie.name).next();
        let (Some(value), 1..=STATE_BYTES_MAX) = (value, state.len()) else {
            // The back button of a visitor who has logged in leads here too.
            if let Ok(Some(_)) = self.visitor() {
                return Response::redirect("/");
            }
            return self.failed(&Address::back("/"), &LoginError::NotBegun);
        };
        let pending = Fields::parse(value.as_bytes());
        let back = Address::back(pending.text("back"));
        // The page of a failed login was reloaded, and its code is spent.
        if pending.given("verifier").is_none() {
            return Response::redirect(back).with("set-cookie", cookie.remove());
        }
        let redeem = || {
            let Some(code) = fields.given("code") else {
                let reasons = ["error", "error_description"].map(|name| fields.given(name));
                let reason = Vec::from_iter(reasons.into_iter().flatten()).join(": ");
                return Err(SsoError::Rejected(reason).into());
            };
            let provider = self.entrance.sso.provider()?;
            let verifier = Secret::new(pending.text("verifier").to_owned());
            let tokens = provider.finish_in_browser(&self.callback_url(), &code, &verifier)?;
            Ok(Tokens::in_memory(provider, tokens))
        };
        let session = self.entrance.logins.with_tokens(state, *from, redeem);
        let afterwards = match session {
            Ok(_) => cookie.remove(),
            Err(_) => cookie.set_for(&pending_login("", pending.text("back")), LOGIN_MAX),
        };
        self.finished(&back, session).with("set-cookie", afterwards)
    }

    fn callback_url(&self) -> String {
        self.gate.url_of(self.request) + CALLBACK
    }

    fn finished(&self, back: &Address, session: Result<Secret, LoginError>) -> Response {
        match session {
            Ok(value) => {
                Response::redirect(back).with("set-cookie", self.cookie.set(value.expose()))
            }
            Err(why) => self.failed(back, &why),
        }
    }

    fn failed(&self, back: &Address, why: &LoginError) -> Response {
        let status = match why {
            LoginError::Provider(SsoError::Unreachable { .. })
            | LoginError::TooManySessions
            | LoginError::Unchecked(_) => StatusCode::SERVICE_UNAVAILABLE,
            LoginError::Wrong | LoginError::Token(_) | LoginError::Provider(_) => {
                StatusCode::UNAUTHORIZED
            }
            LoginError::NoRole(_) => StatusCode::FORBIDDEN,
            LoginError::TooManyAttempts => StatusCode::TOO_MANY_REQUESTS,
            LoginError::NoProvider => StatusCode::NOT_FOUND,
            LoginError::NotBegun => StatusCode::BAD_REQUEST,
        };
        self.page(status, back, Some(why))
    }

    fn page(&self, status: StatusCode, back: &Address, why: Option<&LoginError>) -> Response {
        let offer = self.entrance.sso.offer();
        let failure = why.or(offer.as_ref().err());
        let page = LoginPage {
            back,
            user: self.request.fields.text("user").trim(),
            has_provider: matches!(offer, Ok(Some(_))),
            failure: failure.map(ToString::to_string),
            advice: match failure {
                Some(LoginError::Provider(why)) => {
                    walrus_admin_api::ApiError::from(why.clone()).hint
                }
                _ => None,
            },
            whoami: match failure {
                Some(LoginError::NoRole(whoami)) => whoami.as_deref(),
                _ => None,
            },
        };
        Response::html(status, login_page::page(&page))
    }
}

/// The value of the cookie of a login that was begun.
fn pending_login(verifier: &str, back: &str) -> String {
    let mut fields = form_urlencoded::Serializer::new(String::new());
    fields.append_pair("verifier", verifier).append_pair("back", back).finish()
}
