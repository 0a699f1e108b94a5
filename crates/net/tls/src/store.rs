//! Keystores and truststores as Kafka reads them: PEM, PKCS#12 and JKS. The first bytes show the
//! format, because files of all three are often named `.jks`.

use p12_keystore::{KeyStore, KeyStoreEntry, Pkcs12Archive, Pkcs12ImportPolicy};
use pkcs8::{
    EncryptedPrivateKeyInfoRef,
    der::pem::{self, LineEnding},
};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use x509_cert::der::{Any, Encode as _, Tag, TagNumber, oid::ObjectIdentifier};

use crate::{files::Form, jks};

/// The first bytes of a store of the type JCEKS.
const JCEKS: [u8; 4] = [0xce; 4];
const ENCRYPTED_KEY: &str = "ENCRYPTED PRIVATE KEY";
const CONTENT_IS_DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.1");
const BAG_HAS_ENCRYPTED_KEY: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.2.840.113549.1.12.10.1.2");

/// Why a store cannot be used. The text follows the name of the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    #[error("is damaged")]
    Damaged,
    #[error("has the format JCEKS")]
    Jceks,
    #[error("does not open with its password")]
    StorePassword,
    #[error("has a key that does not open with its password")]
    KeyPassword,
    #[error("has no private key in PKCS#12, JKS or PEM form, or one with a Proc-Type header")]
    NoKey,
    #[error("has no certificate, or none that is marked as trusted")]
    NoCertificate,
}

impl StoreError {
    /// What the operator should do.
    pub fn next(self) -> &'static str {
        match self {
            Self::Damaged => "copy it again",
            Self::Jceks => "convert it: keytool -importkeystore -deststoretype PKCS12",
            Self::StorePassword => "correct the password; keytool -list tests it",
            Self::KeyPassword => {
                "correct the password of the key; one that is encrypted with RC4 must be converted \
                 with openssl pkcs8 -topk8 -v2 aes256"
            }
            Self::NoKey => "use the keystore, not the truststore; openssl pkey converts an old key",
            Self::NoCertificate => "add one with keytool -importcert, or use a PEM file",
        }
    }
}

type Chain = Vec<CertificateDer<'static>>;

#[derive(Default)]
pub(crate) struct Entries {
    pub(crate) keys: Vec<KeyEntry>,
    pub(crate) trusted: Chain,
}

pub(crate) struct KeyEntry {
    pub(crate) key: Vec<u8>,
    pub(crate) chain: Chain,
}

/// A private key with its certificates. It has no `Debug`, because of the key.
pub struct OwnKey {
    pub(crate) key: PrivateKeyDer<'static>,
    pub(crate) chain: Chain,
}

impl OwnKey {
    /// Reads the first key of a keystore. Without a password of its own, the key has the store's.
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn read(
        bytes: &[u8],
        password: Option<&str>,
        key_password: Option<&str>,
    ) -> Result<Self, StoreError> {
        let key_password = key_password.or(password).unwrap_or_default();
        let Some(entries) = entries(bytes, password)? else {
            return Ok(Self { key: pem_key(bytes, key_password)?, chain: pem_chain(bytes)? });
        };
        let KeyEntry { mut key, chain } =
            entries.keys.into_iter().next().ok_or(StoreError::NoKey)?;
        if matches!(Form::of(bytes), Form::Jks) {
            key = jks::decrypt(&key, key_password).ok_or(StoreError::KeyPassword)?;
        }
        Ok(Self { key: PrivateKeyDer::Pkcs8(key.into()), chain })
    }

    /// The key in PEM form, not encrypted.
    pub fn key_pem(&self) -> String {
        let label = match self.key {
            PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
            PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
            _ => "PRIVATE KEY",
        };
        encoded(label, self.key.secret_der())
    }

    pub fn chain_pem(&self) -> String {
        chain_pem(&self.chain)
    }
}

/// The certificates of a truststore in PEM form.
///
/// # Errors
/// [`StoreError`].
pub fn trusted_pem(bytes: &[u8], password: Option<&str>) -> Result<String, StoreError> {
    Ok(chain_pem(&trusted(bytes, password)?))
}

pub(crate) fn trusted(bytes: &[u8], password: Option<&str>) -> Result<Chain, StoreError> {
    let Some(Entries { keys, mut trusted }) = entries(bytes, password)? else {
        return pem_chain(bytes);
    };
    // Java also trusts the certificate of each key, but not its issuers.
    trusted.extend(keys.into_iter().filter_map(|entry| entry.chain.into_iter().next()));
    if trusted.is_empty() { Err(StoreError::NoCertificate) } else { Ok(trusted) }
}

/// `None` for PEM.
fn entries(bytes: &[u8], password: Option<&str>) -> Result<Option<Entries>, StoreError> {
    match Form::of(bytes) {
        Form::Jks => jks::read(bytes, password).map(Some),
        Form::Pkcs12 => pkcs12(bytes, password.unwrap_or_default()).map(Some),
        Form::Pem if bytes.starts_with(&JCEKS) => Err(StoreError::Jceks),
        Form::Pem => Ok(None),
    }
}

fn pkcs12(bytes: &[u8], password: &str) -> Result<Entries, StoreError> {
    let store = KeyStore::from_pkcs12(bytes, password, Pkcs12ImportPolicy::Strict);
    let store = store.map_err(|_locked| StoreError::StorePassword)?;
    let der = |certificate: &p12_keystore::Certificate| {
        CertificateDer::from(certificate.as_der().to_vec())
    };
    let mut entries = Entries::default();
    for (_, entry) in store.entries() {
        match entry {
            KeyStoreEntry::PrivateKeyChain(own) => entries.keys.push(KeyEntry {
                key: own.key().as_der().to_vec(),
                chain: own.certs().iter().map(der).collect(),
            }),
            KeyStoreEntry::Certificate(certificate) => entries.trusted.push(der(certificate)),
            KeyStoreEntry::Secret(_) => {}
        }
    }
    Ok(entries)
}

/// The label and the bytes of each block; no bytes if it is damaged. In Kafka's settings, blanks
/// or the two characters `\n` may stand where a file has line breaks.
fn pem_blocks(bytes: &[u8]) -> Vec<(String, Vec<u8>)> {
    let text = String::from_utf8_lossy(bytes).replace("\\n", " ");
    let mut blocks = Vec::new();
    for block in text.split("-----BEGIN ").skip(1) {
        let mut parts = block.split("-----");
        let (Some(label), Some(body)) = (parts.next(), parts.next()) else { continue };
        let digits: String = body.split(|c: char| c.is_whitespace() || c == '\\').collect();
        // The parser of rustls decodes any body under the label of a certificate.
        let whole = format!("-----BEGIN CERTIFICATE-----\n{digits}\n-----END CERTIFICATE-----\n");
        let der = CertificateDer::from_pem_slice(whole.as_bytes());
        blocks.push((label.to_owned(), der.map(|der| der.to_vec()).unwrap_or_default()));
    }
    blocks
}

fn pem_chain(bytes: &[u8]) -> Result<Chain, StoreError> {
    let mut chain = Vec::new();
    for (_, der) in pem_blocks(bytes).into_iter().filter(|(label, _)| label == "CERTIFICATE") {
        if der.is_empty() {
            return Err(StoreError::Damaged);
        }
        chain.push(der.into());
    }
    if chain.is_empty() { Err(StoreError::NoCertificate) } else { Ok(chain) }
}

fn pem_key(bytes: &[u8], password: &str) -> Result<PrivateKeyDer<'static>, StoreError> {
    let found = pem_blocks(bytes).into_iter().find(|(label, _)| label.ends_with("PRIVATE KEY"));
    let (label, mut der) = found.ok_or(StoreError::NoKey)?;
    if label == ENCRYPTED_KEY {
        der = decrypt(&der, password).ok_or(StoreError::KeyPassword)?;
    }
    PrivateKeyDer::try_from(der).map_err(|_unknown| StoreError::NoKey)
}

fn decrypt(encrypted: &[u8], password: &str) -> Option<Vec<u8>> {
    if let Ok(key) = EncryptedPrivateKeyInfoRef::try_from(encrypted) {
        return Some(key.decrypt(password).ok()?.as_bytes().to_vec());
    }
    // Kafka's PEM keys mostly have PBE-SHA1-3DES, which only the crate for PKCS#12 decrypts.
    let archive = Pkcs12Archive::from_pkcs12(&as_pkcs12(encrypted)?, password).ok()?;
    Some(archive.keys.first()?.key.as_der().to_vec())
}

/// A PKCS#12 store that has only this encrypted key (RFC 7292, section 4).
fn as_pkcs12(encrypted: &[u8]) -> Option<Vec<u8>> {
    let tagged = |tag: Tag, value: Vec<u8>| Any::new(tag, value).ok()?.to_der().ok();
    let explicit = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
    let of_kind = |kind: ObjectIdentifier, value: Vec<u8>| {
        tagged(Tag::Sequence, [kind.to_der().ok()?, tagged(explicit, value)?].concat())
    };
    let content_with = |item: Vec<u8>| {
        of_kind(CONTENT_IS_DATA, tagged(Tag::OctetString, tagged(Tag::Sequence, item)?)?)
    };
    let bag = of_kind(BAG_HAS_ENCRYPTED_KEY, encrypted.to_vec())?;
    let version = 3_u8.to_der().ok()?;
    tagged(Tag::Sequence, [version, content_with(content_with(bag)?)?].concat())
}

fn chain_pem(chain: &Chain) -> String {
    chain.iter().map(|der| encoded("CERTIFICATE", der)).collect()
}

fn encoded(label: &str, der: &[u8]) -> String {
    pem::encode_string(label, LineEnding::LF, der).expect("the label is valid")
}
