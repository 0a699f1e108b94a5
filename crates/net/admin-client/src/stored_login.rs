//! Finds the file in which `walrusctl login` keeps the login for a cluster.

use std::{collections::BTreeSet, fmt::Write as _, path::PathBuf};

use walrus_admin_api::Endpoint;
use walrus_host::process;
use walrus_login::credential::token_digest;
use walrus_sso::LoginFile;

use crate::{Credentials, CredentialsError};

/// The file for the cluster at these endpoints. `None` without TLS, or without a home directory.
///
/// Its name is a digest of the endpoints and of the CA that their certificates come from. So if a
/// context is changed to another cluster, the token of the first is not sent there.
///
/// # Errors
/// The file of the CA cannot be read.
pub fn login_file(
    endpoints: &[Endpoint],
    credentials: &Credentials,
) -> Result<Option<LoginFile>, CredentialsError> {
    let (Some(ca), Some(directory)) = (&credentials.settings().ca, directory()) else {
        return Ok(None);
    };
    let certificates =
        std::fs::read(ca).map_err(|error| CredentialsError::Unread { path: ca.clone(), error })?;
    let endpoints: BTreeSet<String> = endpoints.iter().map(ToString::to_string).collect();
    let cluster =
        format!("{}\n{}", Vec::from_iter(endpoints).join(","), certificates.escape_ascii());
    let mut name = String::new();
    for byte in &token_digest(&cluster)[..16] {
        let _infallible = write!(name, "{byte:02x}");
    }
    Ok(Some(LoginFile::at(directory.join(name).with_extension("json"))))
}

/// It is not beside the contexts, because people share those and keep them in git.
fn directory() -> Option<PathBuf> {
    let path = |name| process::var(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let state = path("XDG_STATE_HOME").or_else(|| Some(path("HOME")?.join(".local/state")))?;
    Some(state.join("walrus/logins"))
}
