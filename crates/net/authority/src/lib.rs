//! Makes authorities and certificates, for `walrusctl tls` and for tests.

pub mod join;

use std::{
    fs, io,
    net::IpAddr,
    num::NonZeroU32,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use aws_lc_rs::pbkdf2;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData,
};

use walrus_tls::{
    Certificate, Files,
    folder::{self, CA, CA_KEY, NODE_CA, NODE_CA_KEY, PEER_NAME},
};

/// Authorities are valid for this time, and no certificate is of use for longer.
pub const AUTHORITY_DAYS: u64 = 3650;
/// Certificates that clocks which are a little behind already accept.
const BEFORE: Duration = Duration::from_secs(3600);
/// Whoever has seen a certificate can test guesses of the password that its CA was derived from.
/// This makes each guess slow.
const DERIVATION_ROUNDS: NonZeroU32 = NonZeroU32::new(200_000).expect("it is not 0");
/// An Ed25519 key in PKCS#8 form is these bytes and its seed (RFC 8410, section 7).
const BEFORE_SEED: [u8; 16] =
    [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// Why a certificate cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum IssueError {
    #[error("cannot write {}: {error}", path.display())]
    Write { path: PathBuf, error: io::Error },
    #[error("cannot read {}: {error}", path.display())]
    Read { path: PathBuf, error: io::Error },
    #[error("{} exists already; next: use walrusctl tls issue or tls rotate, or another directory", path.display())]
    Exists { path: PathBuf },
    #[error("{name:?} cannot stand in a certificate: {error}")]
    Name { name: String, error: rcgen::Error },
    #[error("{}: {error}", path.display())]
    Authority { path: PathBuf, error: rcgen::Error },
    #[error(transparent)]
    Make(#[from] rcgen::Error),
}

/// An authority with its key.
#[derive(Debug)]
pub struct Authority(Issuer<'static, KeyPair>);

/// What a certificate is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A node, for clients and operators.
    Server,
    /// A node, for other nodes: it accepts connections and makes them.
    Peer,
    /// A client or an operator.
    Client,
}

/// What a new certificate says.
#[derive(Debug, Clone)]
pub struct Wanted<'a> {
    pub purpose: Purpose,
    /// The common name: that of the machine or of the user.
    pub name: &'a str,
    /// One of [`folder::ADMINS`], [`folder::OPERATORS`] and [`folder::VIEWERS`].
    pub organisation: Option<&'a str>,
    /// Host names and addresses.
    pub hosts: &'a [String],
    pub days: u64,
}

/// Makes a new directory with both authorities.
///
/// # Errors
/// [`IssueError`]; a directory that has an authority is not changed.
pub fn make_authorities(folder: &Path) -> Result<(Authority, Authority), IssueError> {
    for name in [CA, CA_KEY, NODE_CA, NODE_CA_KEY] {
        let path = folder.join(name);
        match path.try_exists() {
            Ok(false) => {}
            Ok(true) => return Err(IssueError::Exists { path }),
            Err(error) => return Err(IssueError::Read { path, error }),
        }
    }
    fs::create_dir_all(folder).map_err(|error| IssueError::Write { path: folder.into(), error })?;
    let clients = new_authority("Walrus clients", &folder.join(CA), &folder.join(CA_KEY))?;
    let nodes = new_authority("Walrus nodes", &folder.join(NODE_CA), &folder.join(NODE_CA_KEY))?;
    Ok((clients, nodes))
}

fn new_authority(name: &str, at: &Path, key_at: &Path) -> Result<Authority, IssueError> {
    let key = new_key()?;
    write_secret(key_at, &key.serialize_pem())?;
    authority_with(key, name, at)
}

/// Writes the certificate of an authority, but not its key.
fn authority_with(key: KeyPair, name: &str, at: &Path) -> Result<Authority, IssueError> {
    // Each authority has its own name. Otherwise a certificate of another cluster would seem to be
    // forged instead of unknown.
    let digits = key.public_key_raw().iter().skip(1).take(4).map(|byte| format!("{byte:02x}"));
    let mut params = CertificateParams::default();
    params.distinguished_name = named(&format!("{name} {}", digits.collect::<String>()), None);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    set_validity(&mut params, AUTHORITY_DAYS);
    let certificate = params.self_signed(&key)?;
    write(at, &certificate.pem(), 0o644)?;
    Ok(Authority(Issuer::new(params, key)))
}

impl Authority {
    /// A new authority whose key is never stored. Its certificate is written to `at`.
    ///
    /// # Errors
    /// [`IssueError`] names the file.
    pub fn for_one_use(name: &str, at: &Path) -> Result<Self, IssueError> {
        authority_with(new_key()?, name, at)
    }

    /// The authority that everybody gets who knows this user and password, so that nodes which
    /// share nothing else trust each other. Its certificate is written to `at`.
    ///
    /// # Errors
    /// [`IssueError`] names the file.
    pub fn of_password(user: &str, password: &str, at: &Path) -> Result<Self, IssueError> {
        let salt = format!("Walrus nodes of {user}");
        let mut seed = [0; 32];
        let algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
        pbkdf2::derive(
            algorithm,
            DERIVATION_ROUNDS,
            salt.as_bytes(),
            password.as_bytes(),
            &mut seed,
        );
        let key = KeyPair::try_from([&BEFORE_SEED[..], &seed].concat())?;
        authority_with(key, "Walrus nodes", at)
    }

    /// Reads the authority that clients trust.
    ///
    /// # Errors
    /// [`IssueError`] names the file.
    pub fn of_clients(folder: &Path) -> Result<Self, IssueError> {
        Self::read(&folder.join(CA), &folder.join(CA_KEY))
    }

    /// Reads the authority of the connections between nodes.
    ///
    /// # Errors
    /// [`IssueError`] names the file.
    pub fn of_nodes(folder: &Path) -> Result<Self, IssueError> {
        Self::read(&folder.join(NODE_CA), &folder.join(NODE_CA_KEY))
    }

    fn read(at: &Path, key_at: &Path) -> Result<Self, IssueError> {
        let wrong = |path: &Path| {
            let path = path.to_owned();
            move |error| IssueError::Authority { path, error }
        };
        let key = KeyPair::from_pem(&text(key_at)?).map_err(wrong(key_at))?;
        Ok(Self(Issuer::from_ca_cert_pem(&text(at)?, key).map_err(wrong(at))?))
    }

    /// Makes a certificate with a new key, and writes both. Existing files are replaced.
    ///
    /// # Errors
    /// [`IssueError`].
    pub fn issue(&self, wanted: &Wanted<'_>, files: &Files) -> Result<Certificate, IssueError> {
        let key = new_key()?;
        let certificate = self.sign(wanted, &key)?;
        write_pair(files, &key, &certificate.pem())?;
        let read = Certificate::read(certificate.der());
        read.ok_or(IssueError::Make(rcgen::Error::CouldNotParseCertificate))
    }

    fn sign(
        &self,
        wanted: &Wanted<'_>,
        key: &impl PublicKeyData,
    ) -> Result<rcgen::Certificate, IssueError> {
        let mut hosts: Vec<String> = wanted.hosts.to_vec();
        if wanted.purpose == Purpose::Peer {
            hosts.push(PEER_NAME.to_owned());
        }
        let mut params = CertificateParams::new(hosts)
            .map_err(|error| IssueError::Name { name: wanted.hosts.join(", "), error })?;
        params.distinguished_name = named(wanted.name, wanted.organisation);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = match wanted.purpose {
            Purpose::Server => vec![ExtendedKeyUsagePurpose::ServerAuth],
            Purpose::Client => vec![ExtendedKeyUsagePurpose::ClientAuth],
            Purpose::Peer => {
                vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth]
            }
        };
        params.use_authority_key_identifier_extension = true;
        set_validity(&mut params, wanted.days);
        Ok(params.signed_by(key, &self.0)?)
    }
}

fn write_pair(files: &Files, key: &KeyPair, certificate: &str) -> Result<(), IssueError> {
    // The key first: a node that reads the files in between keeps its old certificate.
    write_secret(&files.key, &key.serialize_pem())?;
    write(&files.certificate, certificate, 0o644)
}

fn text(path: &Path) -> Result<String, IssueError> {
    fs::read_to_string(path).map_err(|error| IssueError::Read { path: path.into(), error })
}

/// A key on the curve P-256, which signs quickly.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

/// Writes certificate and key into one file, as Java's `ssl.keystore.location` needs them.
///
/// # Errors
/// [`IssueError`] names the file.
pub fn write_both(files: &Files, to: &Path) -> Result<(), IssueError> {
    write_secret(to, &(text(&files.key)? + &text(&files.certificate)?))
}

/// The names of this machine that its certificate needs: `localhost`, its loopback addresses, and
/// `given`.
pub fn hosts_of(given: &[String]) -> Vec<String> {
    let always = ["localhost", "127.0.0.1", "::1"].map(str::to_owned);
    let mut hosts: Vec<String> = Vec::new();
    for host in given.iter().chain(&always) {
        // One address may be written in several ways.
        let host = host.parse::<IpAddr>().map_or_else(|_| host.clone(), |ip| ip.to_string());
        if !hosts.contains(&host) {
            hosts.push(host);
        }
    }
    hosts
}

/// The directory's files for a certificate of this name, such as `alice.pem` and `alice.key`.
pub fn client_files(folder: &Path, name: &str) -> Files {
    Files {
        certificate: folder.join(format!("{name}.pem")),
        key: folder.join(format!("{name}.key")),
        authority: folder::admin(folder).authority,
    }
}

fn named(name: &str, organisation: Option<&str>) -> DistinguishedName {
    let mut full = DistinguishedName::new();
    if let Some(organisation) = organisation {
        full.push(DnType::OrganizationName, organisation);
    }
    full.push(DnType::CommonName, name);
    full
}

fn set_validity(params: &mut CertificateParams, days: u64) {
    let now = SystemTime::now();
    params.not_before = (now - BEFORE).into();
    params.not_after = (now + Duration::from_secs(days * 86_400)).into();
}

fn write_secret(path: &Path, text: &str) -> Result<(), IssueError> {
    write(path, text, 0o600)
}

/// Replaces the file as a whole, so that nobody reads half of it.
fn write(path: &Path, text: &str, mode: u32) -> Result<(), IssueError> {
    use std::{io::Write as _, os::unix::fs::OpenOptionsExt as _};
    let failed = |error| IssueError::Write { path: path.into(), error };
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".new");
    let beside = path.with_file_name(name);
    let write = || {
        match fs::remove_file(&beside) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        let mut file =
            fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(&beside)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&beside, path)
    };
    write().map_err(failed)
}
