//! Which certificates get in, and for how long. The same check holds for a new session, a resumed
//! one and an open connection.

use std::{collections::BTreeSet, io, sync::Arc};

use parking_lot::RwLock;
use rustls::{
    CertificateError, Error, RootCertStore,
    pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime, pem::PemObject as _},
    server::{WebPkiClientVerifier, danger::ClientCertVerifier},
};
use tokio::sync::watch;
use x509_cert::{der::Decode as _, name::Name};

use crate::{
    Certificate, Checks, Failure, Files, TlsError,
    certificate::{serial_of, whole_name},
    files::{self, Contents},
    java,
    provider::provider,
};

/// The serial numbers that the cluster has revoked.
pub(crate) type Revoked = Arc<RwLock<BTreeSet<String>>>;

/// The CAs of a port.
#[derive(Debug)]
pub(crate) struct Trust {
    pub(crate) roots: Arc<RootCertStore>,
    pub(crate) authorities: Vec<Certificate>,
    pub(crate) verifier: Arc<dyn ClientCertVerifier>,
    pub(crate) revoked: Revoked,
    pub(crate) checks: Checks,
    pub(crate) trusted: Vec<CertificateDer<'static>>,
    /// False if certificates are trusted only one by one.
    has_signers: bool,
    /// Each CA that has a revocation list, with its serial numbers.
    lists: Vec<(String, BTreeSet<String>)>,
}

impl Trust {
    pub(crate) fn read(
        files: &Files,
        contents: &Contents,
        revoked: Revoked,
        checks: Checks,
    ) -> Result<Self, TlsError> {
        let trusted = files::certificates(&files.authority, &contents.authority)?;
        let mut signers = trusted.clone();
        if checks == Checks::AsJava {
            signers.retain(java::may_sign);
        }
        let has_signers = !signers.is_empty();
        // A verifier cannot be built without a CA. In that case `check` does not ask it.
        let roots =
            files::roots_of(&files.authority, if has_signers { signers } else { trusted.clone() })?;
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), provider());
        let lists = contents.revocations.as_deref().map_or(Some(Vec::new()), lists_in);
        let lists = lists.ok_or_else(|| {
            let why = "is not a revocation list in PEM or DER form";
            TlsError::unusable(&files.revocations(), why, "copy it again, or remove it")
        })?;
        Ok(Self {
            roots,
            authorities: facts(&trusted),
            verifier: verifier.build().expect("there is a CA"),
            revoked,
            checks,
            trusted,
            has_signers,
            lists,
        })
    }

    /// Checks the chain of a client or of another node.
    pub(crate) fn check(&self, chain: &[CertificateDer<'_>], now: UnixTime) -> Result<(), Error> {
        let (own, rest) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        if !self.java_accepts(own, now) {
            if !self.has_signers {
                return Err(CertificateError::UnknownIssuer.into());
            }
            self.verifier.verify_client_cert(own, rest, now)?;
        }
        let read = facts(chain);
        if read.len() < chain.len() {
            return Err(CertificateError::BadEncoding.into());
        }
        self.check_revoked(&read)
    }

    /// Whether the certificate gets in by a rule that only Java has.
    pub(crate) fn java_accepts(&self, own: &CertificateDer<'_>, now: UnixTime) -> bool {
        self.checks == Checks::AsJava && java::accepts(own, &self.trusted, now)
    }

    /// Serial numbers are unique only within a CA, so those of the cluster never hit an intermediate.
    pub(crate) fn check_revoked(&self, chain: &[Certificate]) -> Result<(), Error> {
        let is_listed = |certificate: &Certificate| {
            self.lists.iter().any(|(ca, serials)| {
                *ca == certificate.issuer && serials.contains(&certificate.serial)
            })
        };
        let is_revoked = chain.iter().any(is_listed)
            || chain.first().is_some_and(|own| self.revoked.read().contains(&own.serial));
        if is_revoked { Err(CertificateError::Revoked.into()) } else { Ok(()) }
    }

    /// Whether a chain that was refused is meant for other services.
    pub(crate) fn is_foreign(&self, chain: &[CertificateDer<'_>], why: &Error) -> bool {
        let is_ours = |certificate: &Certificate| {
            self.authorities.iter().any(|ca| ca.subject == certificate.issuer)
        };
        Failure(why.clone()).is_unknown_ca() || !facts(chain).iter().any(is_ours)
    }
}

pub(crate) fn facts(chain: &[CertificateDer<'_>]) -> Vec<Certificate> {
    chain.iter().filter_map(|der| Certificate::read(der)).collect()
}

/// The second in which the next certificate of a chain ends.
pub(crate) fn next_end(chain: &[CertificateDer<'_>], now: UnixTime) -> u64 {
    let ends = facts(chain).into_iter().map(|certificate| certificate.valid.1.as_secs());
    ends.filter(|end| *end >= now.as_secs()).min().unwrap_or(0)
}

/// The file is trusted as that of the CAs is, so neither signatures nor dates are checked.
fn lists_in(file: &[u8]) -> Option<Vec<(String, BTreeSet<String>)>> {
    let read = |der: &[u8]| {
        let ([], list) = x509_parser::parse_x509_crl(der).ok()? else { return None };
        let serials = list.iter_revoked_certificates().map(|entry| serial_of(entry.raw_serial()));
        Some((whole_name(&Name::from_der(list.issuer().as_raw()).ok()?), serials.collect()))
    };
    let in_pem = CertificateRevocationListDer::pem_slice_iter(file).map(|der| read(&der.ok()?));
    let in_pem: Vec<_> = in_pem.collect::<Option<_>>()?;
    Some(if in_pem.is_empty() { vec![read(file)?] } else { in_pem })
}

/// The certificate of the other side of an open connection.
#[derive(Debug)]
pub(crate) struct Admitted {
    chain: Vec<CertificateDer<'static>>,
    trust: watch::Receiver<Arc<Trust>>,
    /// The last check holds until this second, unless the trust changes.
    until: u64,
}

impl Admitted {
    pub(crate) fn new(
        chain: &[CertificateDer<'static>],
        trust: watch::Receiver<Arc<Trust>>,
    ) -> Result<Self, Error> {
        let mut new = Self { chain: chain.to_vec(), trust, until: 0 };
        new.check_again(UnixTime::now())?;
        Ok(new)
    }

    /// Fails from the moment at which a new connection would be refused.
    pub(crate) fn check(&mut self) -> io::Result<()> {
        let now = UnixTime::now();
        let was_valid = self.until > 0;
        if now.as_secs() <= self.until && !self.trust.has_changed().unwrap_or(false) {
            return Ok(());
        }
        let Err(why) = self.check_again(now).map_err(Failure) else { return Ok(()) };
        if was_valid && let Some(Certificate { subject, serial, .. }) = facts(&self.chain).first() {
            tracing::info!(
                subject,
                serial,
                why = why.cause(),
                "a connection ends with its certificate"
            );
        }
        Err(why.into())
    }

    fn check_again(&mut self, now: UnixTime) -> Result<(), Error> {
        self.until = 0;
        let trust = Arc::clone(&self.trust.borrow_and_update());
        trust.check(&self.chain, now)?;
        self.until = next_end(&self.chain, now);
        Ok(())
    }
}
