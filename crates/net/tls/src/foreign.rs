//! TLS as the properties of a Kafka client describe it: with passwords that are not in files, with
//! a trust store, and perhaps without the check of the server's name.

use std::{path::Path, sync::Arc};

use rustls::{
    DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor,
    },
    crypto::WebPkiSupportedAlgorithms,
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};

use crate::{
    Checks, Connector, Files, StoreError, TlsError,
    files::{self, Form},
    identity, java,
    provider::provider,
    store,
};

/// How a client connects to a cluster or a registry that is not part of this cluster.
#[derive(Clone, Copy)]
pub struct Foreign<'a> {
    /// The trusted CAs, in PEM form or in a PKCS#12 or JKS trust store.
    pub authority: &'a Path,
    /// The passwords to try for a trust store.
    pub authority_passwords: &'a [&'a str],
    /// The files of a client that shows a certificate.
    pub own: Option<&'a Files>,
    /// The passwords to try for its key, before the one in the file beside the key.
    pub key_passwords: &'a [&'a str],
    pub names: ServerNames,
}

/// For which names the certificate of a server must be valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerNames {
    /// For the host to which the client connects.
    OfHost,
    /// For any name. It must still be valid, and come from a trusted CA.
    Any,
}

impl Foreign<'_> {
    /// Reads the files.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn connector(&self) -> Result<Connector, TlsError> {
        let trusted = self.trusted()?;
        let roots = files::roots_of(self.authority, trusted.clone())?;
        let mut own = None;
        if let Some(files) = self.own {
            let mut contents = files.read()?;
            contents.given_passwords = self.key_passwords.iter().map(ToString::to_string).collect();
            own = Some(Arc::new(identity::read(files, &contents, Checks::AsJava)?));
        }
        let connector = Connector::new(Arc::clone(&roots), own);
        if self.names == ServerNames::OfHost {
            return Ok(connector);
        }
        Ok(connector.verified_by(AnyName::new(Some(roots), trusted)))
    }

    fn trusted(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let bytes = files::read(self.authority)?;
        if matches!(Form::of(&bytes), Form::Pem) {
            return files::certificates(self.authority, &bytes);
        }
        for password in self.authority_passwords.iter().copied().map(Some).chain([None]) {
            match store::trusted(&bytes, password) {
                Ok(trusted) => return Ok(trusted),
                Err(StoreError::StorePassword) => {}
                Err(why) => {
                    return Err(TlsError::unusable(self.authority, why.to_string(), why.next()));
                }
            }
        }
        let why = "is a PKCS#12 trust store that cannot be opened";
        Err(TlsError::unusable(self.authority, why, "check ssl.truststore.password"))
    }
}

/// Checks everything about the certificate of a server except its names.
#[derive(Debug)]
pub(crate) struct AnyName {
    /// `None` only for [`inspect`](crate::inspect), which trusts nothing that it gets.
    roots: Option<Arc<RootCertStore>>,
    /// For the certificates that only Java accepts.
    trusted: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl AnyName {
    pub(crate) fn new(
        roots: Option<Arc<RootCertStore>>,
        trusted: Vec<CertificateDer<'static>>,
    ) -> Arc<Self> {
        Arc::new(Self { roots, trusted, algorithms: provider().signature_verification_algorithms })
    }
}

impl ServerCertVerifier for AnyName {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some(roots) = &self.roots
            && !java::accepts(own, &self.trusted, now)
        {
            let own = ParsedCertificate::try_from(own)?;
            let algorithms = self.algorithms.all;
            verify_server_cert_signed_by_trust_anchor(&own, roots, intermediates, now, algorithms)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        java::verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        java::verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
