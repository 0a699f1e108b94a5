//! Passes the operator's login on to the Kafka clients of a run.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use walrus_admin_client::{Client, Credentials};
use walrus_login::Secret;

use crate::{
    error::{Error, Kind},
    local::secured::USER,
};

/// The variable in which `walrus-load` finds its password.
const PASSWORD: &str = "WALRUS_LOAD_PASSWORD";

/// The login for a cluster. Kafka clusters have none.
pub fn of(admin: Option<&Client>) -> Credentials {
    admin.map(Client::credentials).cloned().unwrap_or_default()
}

/// Adds the login to a command line of `walrus-load`. The password goes by the environment, which
/// other users cannot read.
pub fn pass_to(load: &mut Command, login: &Credentials) {
    let protocol = match (login.has_tls(), login.login()) {
        (false, None) => return,
        (false, Some(_)) => "sasl_plaintext",
        (true, None) => "ssl",
        (true, Some(_)) => "sasl_ssl",
    };
    let settings = login.settings();
    for (key, value) in [
        ("security.protocol", Some(protocol)),
        ("ssl.ca.location", settings.ca.as_deref()),
        ("ssl.certificate.location", settings.certificate.as_deref()),
        ("ssl.key.location", settings.key.as_deref()),
        ("sasl.mechanism", login.login().map(|_| "SCRAM-SHA-256")),
        ("sasl.username", settings.user.as_deref()),
    ] {
        load.args(value.map(|value| format!("-X{key}={value}")));
    }
    load.envs(login.login().map(|(_, password)| (PASSWORD, password.expose())));
}

/// Adds the login through the tunnels of secured local nodes.
pub fn pass_tunnelled(load: &mut Command, password: &Secret) {
    load.args(["-Xsecurity.protocol=sasl_plaintext", "-Xsasl.mechanism=PLAIN"]);
    load.arg(format!("-Xsasl.username={USER}")).env(PASSWORD, password.expose());
}

/// Checks that this `walrus-load` can use the login.
///
/// # Errors
/// It was built without TLS, or the login is a token.
pub fn check(load: &Path, login: &Credentials) -> Result<(), Error> {
    let what = "the clients of the playbook cannot connect to this cluster";
    if login.is_single_sign_on() {
        let why = "they cannot log in with a token of the identity provider; next: use a context \
                   with a password or a certificate";
        return Err(Error::new(Kind::Refused, what, why));
    }
    let mut command = Command::new(load);
    pass_to(command.arg("check-properties").env("RUST_BACKTRACE", "0"), login);
    let output = command.stdin(Stdio::null()).output().map_err(|why| Error::failed(what, why))?;
    if output.status.success() {
        return Ok(());
    }
    let why = String::from_utf8_lossy(&output.stderr);
    Err(Error::new(Kind::Refused, what, why.trim().trim_start_matches("Error: ")))
}

/// The same login as in [`pass_tunnelled`], as the text of a link's login file.
pub fn for_link(password: &Secret) -> String {
    format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={USER}\n\
         sasl.password={}\n",
        password.expose()
    )
}
