//! How this program connects to a secured cluster and proves who it is.

use std::{io, path::Path, process::Command, sync::Arc};

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use walrus_admin_api::{ApiError, Endpoint};
use walrus_host::net::TcpStream;
use walrus_http::Login;
use walrus_kafka_client::Security;
use walrus_login::{Secret, oauth, plain};
use walrus_sso::{Session, SsoError};
use walrus_tls::{Connector, Files, Stream, TlsError, folder};

use crate::{
    authorization::{Authorization, Lender, Token},
    login_file,
};

/// Why the login of a context or of the environment cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CredentialsError {
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("cannot read {path}: {error}")]
    Unread { path: String, error: io::Error },
    #[error("{path} can be read by other users of this machine; next: chmod 600 {path}")]
    Open { path: String },
    #[error("{path} is empty")]
    Empty { path: String },
    #[error("{command} did not print a token: {why}")]
    Exec { command: String, why: String },
    #[error("certificate and key belong together: give both")]
    Half,
    #[error("a user needs a password-file, and the other way round")]
    NoPassword,
    #[error(transparent)]
    Stored(#[from] SsoError),
}

/// What a context says about the login. Secrets stand in files of their own, never here.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LoginSettings {
    /// A directory of `walrusctl tls init`, for its administrator.
    pub tls_dir: Option<String>,
    /// The authority that the certificates of the nodes come from.
    pub ca: Option<String>,
    pub certificate: Option<String>,
    pub key: Option<String>,
    /// A token of the admin API, from the environment.
    #[serde(skip)]
    pub token: Option<Secret>,
    /// A file with such a token.
    pub token_file: Option<String>,
    pub user: Option<String>,
    pub password_file: Option<String>,
    /// A command that prints a token, with its arguments.
    pub exec: Vec<String>,
    /// The URL of the schema registry, if it is not that of the cluster.
    pub registry: Option<String>,
    /// A file with the properties of a client of that registry, for TLS and login.
    pub registry_config: Option<String>,
}

impl LoginSettings {
    /// These settings with those of the command line and the environment, which come first.
    #[must_use]
    pub fn with_own(self, tls_dir: Option<String>, token: Option<String>) -> Self {
        let tls_dir = tls_dir.or(self.tls_dir);
        Self { tls_dir, token: token.map(Secret::new).or(self.token), ..self }
    }

    /// The same with the files of `tls_dir` by name, and with paths that hold in any working directory.
    fn resolved(mut self) -> Self {
        let text = |path: &Path| path.display().to_string();
        if let Some(dir) = self.tls_dir.take() {
            let files = folder::admin(Path::new(&dir)).or_key_store();
            // Without the administrator's files the directory still has the authority of the nodes.
            let has_key = files.key.try_exists().unwrap_or(true);
            self.ca = Some(text(&files.authority));
            self.certificate = has_key.then(|| text(&files.certificate));
            self.key = has_key.then(|| text(&files.key));
        }
        let Self { ca, certificate, key, token_file, password_file, .. } = &mut self;
        for path in [ca, certificate, key, token_file, password_file].into_iter().flatten() {
            if let Ok(absolute) = std::path::absolute(&*path) {
                *path = text(&absolute);
            }
        }
        self
    }
}

/// The login of this program. The default has none and uses no TLS.
#[derive(Debug, Clone, Default)]
pub struct Credentials {
    settings: Arc<LoginSettings>,
    tls: Option<Connector>,
    authorization: Authorization,
    /// For the Kafka protocol.
    login: Option<(String, Secret)>,
}

impl Credentials {
    /// Reads the files that the settings name.
    ///
    /// # Errors
    /// [`CredentialsError`].
    pub fn load(settings: &LoginSettings) -> Result<Self, CredentialsError> {
        let settings = Arc::new(settings.clone().resolved());
        let mut token = settings.token.clone();
        if let Some(path) = &settings.token_file {
            token = Some(secret_in(path)?);
        }
        if let [program, arguments @ ..] = settings.exec.as_slice() {
            token = Some(printed_by(program, arguments)?);
        }
        let login = match (&settings.user, &settings.password_file) {
            (Some(user), Some(path)) => Some((user.clone(), secret_in(path)?)),
            (None, None) => None,
            (Some(_), None) | (None, Some(_)) => return Err(CredentialsError::NoPassword),
        };
        let authorization = match (token, &login) {
            (Some(token), _) => Authorization::Token(Token::Fixed(token)),
            (None, Some((user, password))) => basic(user, password),
            (None, None) => Authorization::None,
        };
        Ok(Self { tls: connector(&settings)?, settings, authorization, login })
    }

    /// The same for the cluster at these endpoints. If the settings have no login, that of
    /// `walrusctl login` is used.
    ///
    /// # Errors
    /// [`CredentialsError`].
    pub fn for_cluster(
        endpoints: &[Endpoint],
        settings: &LoginSettings,
    ) -> Result<Self, CredentialsError> {
        let mut credentials = Self::load(settings)?;
        if !credentials.has_login()
            && let Some(file) = login_file(endpoints, &credentials)?
            && let Some(session) = Session::of_file(file)?
        {
            credentials.authorization = Authorization::Token(Token::Renewed(Arc::new(session)));
        }
        Ok(credentials)
    }

    /// No login, at the same cluster. It keeps only the authority of this one, so that another user
    /// gets nothing by this program's certificate, token or registry.
    ///
    /// # Errors
    /// The file of the authority cannot be used.
    pub fn of_nobody(&self) -> Result<Self, CredentialsError> {
        Self::load(&LoginSettings { ca: self.settings.ca.clone(), ..LoginSettings::default() })
    }

    #[must_use]
    pub fn with_password(self, user: &str, password: Secret) -> Self {
        let authorization = basic(user, &password);
        Self { authorization, login: Some((user.to_owned(), password)), ..self }
    }

    #[must_use]
    pub fn with_session(self, session: Arc<Session>) -> Self {
        Self { authorization: Authorization::Token(Token::Renewed(session)), login: None, ..self }
    }

    /// At admin ports, these use whichever login the lender has at the time of a request.
    #[must_use]
    pub fn borrowing(self, lender: Lender) -> Self {
        Self { authorization: Authorization::Borrowed(lender), login: None, ..self }
    }

    /// Lets the clients of `lender` use this password or token from now on.
    pub fn lend(&self, lender: &Lender) {
        lender.set(self.authorization.clone());
    }

    /// Whether there is a certificate, a password or a token.
    pub fn has_login(&self) -> bool {
        self.settings.certificate.is_some() || !matches!(self.authorization, Authorization::None)
    }

    /// TLS and login for the client port.
    pub fn for_kafka(&self) -> Security {
        match (&self.tls, self.provider_token()) {
            (Some(tls), Some(token)) => Security::with_tokens(tls.clone(), Arc::new(token.clone())),
            _ => Security::new(self.tls.clone(), self.login.clone()),
        }
    }

    /// Whether the login at the client port is a token of the identity provider.
    pub fn is_single_sign_on(&self) -> bool {
        self.provider_token().is_some()
    }

    fn provider_token(&self) -> Option<&Token> {
        let Authorization::Token(token) = &self.authorization else { return None };
        let is_only_login = self.login.is_none() && self.settings.certificate.is_none();
        let is_of_admin_api = matches!(token, Token::Fixed(text) if !oauth::is_jwt(text.expose()));
        (is_only_login && !is_of_admin_api).then_some(token)
    }

    /// The files of this login, for another process. `tls_dir` is replaced by its files.
    pub fn settings(&self) -> &LoginSettings {
        &self.settings
    }

    /// Whether connections are encrypted.
    pub const fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    pub const fn tls(&self) -> Option<&Connector> {
        self.tls.as_ref()
    }

    /// User and password for the Kafka protocol.
    pub const fn login(&self) -> Option<&(String, Secret)> {
        self.login.as_ref()
    }

    /// Encrypts a connection, if the cluster uses TLS.
    ///
    /// # Errors
    /// The handshake failed.
    pub async fn begin(&self, host: &str, stream: TcpStream) -> io::Result<Stream> {
        match &self.tls {
            Some(connector) => {
                connector.connect(host, stream).await.map_err(|why| self.with_own_ca(why))
            }
            None => Ok(stream.into()),
        }
    }

    /// Names the trusted CA if the node has another one, because the usual cause is the login of
    /// another cluster.
    fn with_own_ca(&self, why: io::Error) -> io::Error {
        let is_unknown_ca = walrus_tls::failure_in(&why).is_some_and(|tls| tls.is_unknown_ca());
        let Some(ca) = self.settings.ca.as_ref().filter(|_| is_unknown_ca) else { return why };
        let text = format!(
            "the node's certificate has no chain to a trusted CA in {ca}; next: check that \
             --tls-dir, WALRUS_TLS_DIR or the context names the CA of this cluster; if so, add \
             the intermediate certificates to the node's certificate file"
        );
        io::Error::new(why.kind(), text)
    }
}

impl Login for Credentials {
    fn header(&self) -> BoxFuture<'_, Result<Option<Secret>, ApiError>> {
        Box::pin(self.authorization.header())
    }

    fn begin<'a>(&'a self, host: &'a str, stream: TcpStream) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(self.begin(host, stream))
    }
}

fn connector(settings: &LoginSettings) -> Result<Option<Connector>, CredentialsError> {
    let Some(ca) = &settings.ca else {
        return if settings.certificate.is_none() && settings.key.is_none() {
            Ok(None)
        } else {
            Err(CredentialsError::Half)
        };
    };
    let authority = ca.into();
    Ok(Some(match (&settings.certificate, &settings.key) {
        (None, None) => Connector::trusting(Path::new(ca))?,
        (Some(certificate), Some(key)) => {
            Connector::load(&Files { certificate: certificate.into(), key: key.into(), authority })?
        }
        (Some(_), None) | (None, Some(_)) => return Err(CredentialsError::Half),
    }))
}

fn basic(user: &str, password: &Secret) -> Authorization {
    Authorization::Header(Secret::new(format!("Basic {}", plain::to_basic(user, password))))
}

/// The first line of a file that only its owner can read.
///
/// # Errors
/// [`CredentialsError`].
pub fn secret_in(path: &str) -> Result<Secret, CredentialsError> {
    use std::os::unix::fs::PermissionsExt as _;
    let unread = |error| CredentialsError::Unread { path: path.to_owned(), error };
    let mode = std::fs::metadata(path).map_err(unread)?.permissions().mode();
    if mode & 0o077 != 0 {
        return Err(CredentialsError::Open { path: path.to_owned() });
    }
    let text =
        std::fs::File::open(path).and_then(walrus_admin_api::settings::verbatim).map_err(unread)?;
    let first = text.lines().next().unwrap_or("");
    if first.is_empty() {
        return Err(CredentialsError::Empty { path: path.to_owned() });
    }
    Ok(Secret::new(first.to_owned()))
}

fn printed_by(program: &str, arguments: &[String]) -> Result<Secret, CredentialsError> {
    let failed = |why: String| CredentialsError::Exec { command: program.to_owned(), why };
    let output = Command::new(program)
        .args(arguments)
        .stderr(std::process::Stdio::inherit())
        .output()
        .map_err(|error| failed(error.to_string()))?;
    if !output.status.success() {
        return Err(failed(output.status.to_string()));
    }
    let text = String::from_utf8(output.stdout).map_err(|error| failed(error.to_string()))?;
    let token = text.trim();
    if token.is_empty() { Err(failed("no output".into())) } else { Ok(Secret::new(token.into())) }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn file(text: &str, mode: u32) -> tempfile::NamedTempFile {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        std::fs::set_permissions(file.path(), std::fs::Permissions::from_mode(mode)).unwrap();
        file
    }

    fn path(file: &tempfile::NamedTempFile) -> Option<String> {
        Some(file.path().display().to_string())
    }

    fn header(credentials: &Credentials) -> String {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let header = runtime.block_on(credentials.header());
        header.unwrap().unwrap().expose().to_owned()
    }

    #[test]
    fn a_borrowed_login_is_the_one_that_was_lent_last_and_only_for_admin_ports() {
        let lender = Lender::default();
        let borrowed = Credentials::default().borrowing(lender.clone());
        for user in ["alice", "bob"] {
            let own = Credentials::default().with_password(user, Secret::new("x".into()));
            own.lend(&lender);
            assert_eq!(header(&borrowed), header(&own));
        }
        assert!(borrowed.login().is_none() && !borrowed.is_single_sign_on());
    }

    #[test]
    fn secrets_come_from_files_that_only_their_owner_can_read() {
        let good = file("secret\r\n", 0o600);
        let open = file("secret", 0o644);
        let of = |token: &tempfile::NamedTempFile| {
            Credentials::load(&LoginSettings {
                token_file: path(token),
                ..LoginSettings::default()
            })
        };
        let loaded = of(&good).unwrap();
        assert_eq!(header(&loaded), "Bearer secret");
        assert!(matches!(of(&open), Err(CredentialsError::Open { .. })));
        assert!(matches!(of(&file("\n", 0o600)), Err(CredentialsError::Empty { .. })));
    }

    #[test]
    fn halves_of_a_login_are_refused() {
        let password = file("secret", 0o600);
        let nothing = LoginSettings::default;
        for settings in [
            LoginSettings { user: Some("alice".into()), ..nothing() },
            LoginSettings { password_file: path(&password), ..nothing() },
            LoginSettings { certificate: Some("c".into()), ..nothing() },
        ] {
            assert!(Credentials::load(&settings).is_err(), "{settings:?}");
        }
        let exec = vec!["echo".to_owned(), "abc".to_owned()];
        let loaded = Credentials::load(&LoginSettings { exec, ..nothing() }).unwrap();
        assert_eq!(header(&loaded), "Bearer abc");
    }
}
