//! `walrusctl login` and `logout`.

mod browser;

use std::{sync::Arc, time::Duration};

use serde::{Serialize, de::DeserializeOwned};
use walrus_admin_api::{
    Endpoint, Kind, kind,
    login::{LoginOffer, Whoami},
    printable,
};
use walrus_admin_client::{Client, Credentials, context::Chosen, login_file};
use walrus_sso::{LoginFile, Provider, Session, SsoError, Tokens};

use super::{observed, whoami};
use crate::{
    cli::{Args, Command, Login},
    failure::{Exit, Failure},
    out::Console,
};

/// The result of `walrusctl logout`.
#[derive(Debug, Serialize)]
struct LoggedOut {
    was_logged_in: bool,
}

kind!(LoggedOut, "LoggedOut");

/// The admin ports of a cluster, with TLS but without a login.
struct Ports {
    endpoints: Vec<Endpoint>,
    nobody: Credentials,
    answer_max: Duration,
}

/// Runs `login` or `logout`. Neither reads the stored login first, so both work if it is damaged.
pub(crate) fn run(args: &Args, chosen: Chosen, console: &Console) -> Result<(), Failure> {
    if chosen.context.kafka.is_some() || !args.kafka.addresses.is_empty() {
        return Err(observed::only_walrus());
    }
    let endpoints = chosen.context.endpoints;
    let own = Credentials::load(&chosen.context.login)?;
    if !own.has_tls() {
        let why = "tokens are sent only with TLS, and no CA is known for this cluster";
        return Err(Failure::new(Exit::Usage, "there is no single sign-on", why)
            .next("walrusctl context create NAME --endpoint HOST:ADMINPORT --ca FILE"));
    }
    let Some(file) = login_file(&endpoints, &own)? else {
        let failure = Failure::new(Exit::Usage, "there is no place for a login", "HOME is not set");
        return Err(failure.next("set HOME or XDG_STATE_HOME to an absolute path"));
    };
    let Command::Login(how) = args.command else { return log_out(&file, console) };
    if own.has_login() {
        let why = "a certificate, a password or a token is configured, and would take precedence";
        return Err(Failure::new(Exit::Usage, "this login would not be used", why).next(
            "unset WALRUS_TLS_DIR and WALRUS_TOKEN, and use a context that has only endpoints and \
             a CA: walrusctl context create NAME --endpoint HOST:ADMINPORT --ca FILE",
        ));
    }
    log_in(how, &Ports { endpoints, nobody: own, answer_max: args.answer_timeout }, &file, console)
}

fn log_in(how: Login, ports: &Ports, file: &LoginFile, console: &Console) -> Result<(), Failure> {
    let offer: LoginOffer = ports.get(ports.nobody.clone(), "/v1/login").map_err(without_route)?;
    let Some(offer) = offer.provider else {
        let why = "the node has no oauth.client-id";
        return Err(Failure::new(Exit::Refused, "this cluster offers no single sign-on", why)
            .next("use a password or a certificate, or ask an administrator to set it"));
    };
    let provider = Provider::discover(offer)?;
    file.check_writable()?;
    let tokens = if how.device {
        with_device_code(&provider, console)?
    } else {
        browser::log_in(&provider, how.port.unwrap_or(0), console)?
    };

    // A token that the cluster rejects must not replace a login that works.
    let session = Arc::new(Session::in_memory(provider.clone(), tokens.clone()));
    let whoami: Whoami = ports.get(ports.nobody.clone().with_session(session), "/v1/whoami")?;
    let is_renewable = tokens.are_renewable();
    file.store(provider, tokens)?;

    console.note(format_args!("you are logged in as {}", printable(whoami.shown_name())));
    if !is_renewable {
        console.note(
            "warning: the identity provider has sent no refresh token, so this login ends with its \
             token; the nodes may need offline_access in oauth.scopes",
        );
    }
    console.show(&whoami, whoami::text)
}

/// A node before 0.5.0 demands a login for this route, as for any that it does not know.
fn without_route(failure: Failure) -> Failure {
    if failure.exit != Exit::Forbidden {
        return failure;
    }
    failure.next("single sign-on needs nodes of version 0.5.0 or later")
}

fn with_device_code(provider: &Provider, console: &Console) -> Result<Tokens, Failure> {
    let login = provider.begin_with_device_code()?;
    console.ask(format_args!(
        "Open {} on any machine, and enter the code {}\n",
        printable(login.url()),
        printable(login.user_code())
    ));
    Ok(provider.finish_with_device_code(&login)?)
}

fn log_out(file: &LoginFile, console: &Console) -> Result<(), Failure> {
    let not_revoked = |why: SsoError| {
        Failure::new(Exit::Failed, "the tokens are removed from this machine, but not revoked", why)
            .next("end the session in your account at the identity provider")
    };
    match file.remove() {
        Ok(Some((provider, tokens))) => provider.revoke(&tokens).map_err(not_revoked)?,
        Ok(None) => {
            let done = LoggedOut { was_logged_in: false };
            return console.show(&done, |_| "you were not logged in\n".to_owned());
        }
        Err(why @ SsoError::Damaged { .. }) => return Err(not_revoked(why)),
        Err(why) => return Err(why.into()),
    }
    console.show(&LoggedOut { was_logged_in: true }, |_| "you are logged out\n".to_owned())
}

impl Ports {
    /// The requests to the provider block, so no runtime lasts longer than one request.
    fn get<T: Kind + DeserializeOwned>(
        &self,
        login: Credentials,
        path: &str,
    ) -> Result<T, Failure> {
        let client = Client::new(self.endpoints.clone(), self.answer_max).with_credentials(login);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|why| Failure::new(Exit::Failed, "cannot start", why))?;
        let document = runtime.block_on(client.get(path));
        runtime.shutdown_background();
        document.map_err(Failure::of_new_route)
    }
}
