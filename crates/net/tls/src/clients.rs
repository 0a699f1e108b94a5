//! What a port asks of its clients in the handshake.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use rustls::{
    DigitallySignedStruct, DistinguishedName, Error, SignatureScheme,
    client::danger::HandshakeSignatureValid,
    pki_types::{CertificateDer, UnixTime},
    server::{
        ParsedCertificate, ProducesTickets,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};

use crate::{
    Checks, java,
    trust::{Trust, next_end},
};

/// Whether clients have to show a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Clients {
    /// They are not asked for one.
    ShowNone,
    /// They can, and one of another CA counts as none.
    MayShowAny,
    /// They can. What they show must come from the authority.
    MayShow,
    MustShow,
}

impl Clients {
    /// Whether a client continues without the certificate that was refused.
    pub(crate) fn go_on(self, trust: &Trust, chain: &[CertificateDer<'_>], why: &Error) -> bool {
        self == Self::MayShowAny && trust.is_foreign(chain, why)
    }
}

/// Refuses within one handshake, so that the client learns why. Who it is, is decided afterwards.
#[derive(Debug)]
pub(crate) struct Handshake {
    trust: Arc<Trust>,
    clients: Clients,
    tickets: Arc<dyn ProducesTickets>,
    /// The last second of the client's certificates.
    until: AtomicU64,
}

impl Handshake {
    pub(crate) fn new(
        trust: Arc<Trust>,
        clients: Clients,
        tickets: Arc<dyn ProducesTickets>,
    ) -> Self {
        Self { trust, clients, tickets, until: u64::MAX.into() }
    }

    /// The key in a certificate of version 1 cannot be read. The strict checks never admit one, so
    /// its signature has nothing to prove.
    fn unless_unread(
        &self,
        own: &CertificateDer<'_>,
        why: Error,
    ) -> Result<HandshakeSignatureValid, Error> {
        let is_unread =
            self.clients == Clients::MayShowAny && ParsedCertificate::try_from(own).is_err();
        if is_unread { Ok(HandshakeSignatureValid::assertion()) } else { Err(why) }
    }
}

/// A ticket holds for ports that ask the same, and ends with the client's certificate.
impl ProducesTickets for Handshake {
    fn enabled(&self) -> bool {
        true
    }

    fn lifetime(&self) -> u32 {
        self.tickets.lifetime()
    }

    fn encrypt(&self, session: &[u8]) -> Option<Vec<u8>> {
        let until = self.until.load(Relaxed).to_le_bytes();
        self.tickets.encrypt(&[&[self.clients as u8], &until[..], session].concat())
    }

    fn decrypt(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        let plain = self.tickets.decrypt(ticket)?;
        let (until, session) = plain.strip_prefix(&[self.clients as u8])?.split_first_chunk()?;
        let until = u64::from_le_bytes(*until);
        if until < UnixTime::now().as_secs() {
            return None;
        }
        self.until.store(until, Relaxed);
        Some(session.to_vec())
    }
}

impl ClientCertVerifier for Handshake {
    fn offer_client_auth(&self) -> bool {
        self.clients != Clients::ShowNone
    }

    fn client_auth_mandatory(&self) -> bool {
        self.clients == Clients::MustShow
    }

    /// No CA is named. Otherwise a client with a certificate of another CA would show none, and
    /// nobody would learn why it is not accepted.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        rest: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let chain = [std::slice::from_ref(own), rest].concat();
        self.until.store(next_end(&chain, now), Relaxed);
        match self.trust.check(&chain, now) {
            Err(why) if !self.clients.go_on(&self.trust, &chain, &why) => Err(why),
            _ => Ok(ClientCertVerified::assertion()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.trust.checks == Checks::AsJava {
            return java::verify_tls12_signature(message, own, signed);
        }
        let verified = self.trust.verifier.verify_tls12_signature(message, own, signed);
        verified.or_else(|why| self.unless_unread(own, why))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.trust.checks == Checks::AsJava {
            return java::verify_tls13_signature(message, own, signed);
        }
        let verified = self.trust.verifier.verify_tls13_signature(message, own, signed);
        verified.or_else(|why| self.unless_unread(own, why))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.verifier.supported_verify_schemes()
    }
}
