//! Reads the own certificate and key, in the forms in which CAs and tools deliver them.

use p12_keystore::{KeyStore, Pkcs12ImportPolicy};
use pkcs8::{EncryptedPrivateKeyInfoRef, SecretDocument};
use rustls::{
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    server::ParsedCertificate,
    sign::CertifiedKey,
};

use crate::{
    Certificate, Checks, Failure, Files, OwnKey, StoreError, TlsError,
    files::{self, Contents, Form},
    java,
    provider::provider,
    words::KEYS,
};

type Chain = Vec<CertificateDer<'static>>;

/// The key with its certificate first, and then each issuer, in whatever order the file has them.
pub(crate) fn read(
    files: &Files,
    contents: &Contents,
    checks: Checks,
) -> Result<CertifiedKey, TlsError> {
    let (mut rest, key) = match Form::of(&contents.certificate) {
        Form::Pkcs12 => key_store(files, contents)?,
        Form::Jks => java_key_store(files, contents)?,
        Form::Pem => {
            (files::certificates(&files.certificate, &contents.certificate)?, key(files, contents)?)
        }
    };
    let key = provider().key_provider.load_private_key(key).map_err(|_unknown| {
        TlsError::unusable(&files.key, "has an unsupported kind of key", format!("use {KEYS}"))
    })?;
    let is_own = |der: &CertificateDer<'_>| {
        let is_usable = checks == Checks::AsJava || ParsedCertificate::try_from(der).is_ok();
        is_usable && java::public_key(der).is_some_and(|public| Some(public) == key.public_key())
    };
    let first = rest.iter().position(is_own).ok_or_else(|| mismatch(files, &rest))?;
    let mut chain = vec![rest.remove(first)];
    while let Some(last) = chain.last().and_then(|last| Certificate::read(last))
        && let Some(issuer) = rest.iter().position(|der| has_subject(der, &last.issuer))
    {
        chain.push(rest.remove(issuer));
    }
    chain.append(&mut rest);
    Ok(CertifiedKey::new(chain, key))
}

fn has_subject(der: &CertificateDer<'_>, subject: &str) -> bool {
    Certificate::read(der).is_some_and(|certificate| certificate.subject == subject)
}

fn mismatch(files: &Files, chain: &Chain) -> TlsError {
    let (why, next) =
        match chain.iter().find_map(|der| ParsedCertificate::try_from(der).err()).map(Failure) {
            Some(why) => (format!("cannot be used: {}", why.cause()), why.next()),
            None => (
                format!("has no certificate for the key in {}", files.key.display()),
                "replace both files together".into(),
            ),
        };
    TlsError::unusable(&files.certificate, why, next)
}

/// The passwords to try. The last is the first line of the password's file, with all spaces.
fn passwords(contents: &Contents) -> impl Iterator<Item = &str> {
    let text = contents.password.as_deref().and_then(|bytes| str::from_utf8(bytes).ok());
    let of_file = text.and_then(|text| text.lines().next()).unwrap_or("");
    contents.given_passwords.iter().map(String::as_str).chain([of_file])
}

fn locked(files: &Files, contents: &Contents, what: &str, convert: &str) -> TlsError {
    let at = files.password().display().to_string();
    let (why, next) = match contents.password {
        _ if !contents.given_passwords.is_empty() => (
            format!("is {what} that the password in the properties does not open"),
            format!(
                "correct ssl.key.password or ssl.keystore.password; if the password is correct, \
                 convert the file: {convert}"
            ),
        ),
        None => {
            (format!("is {what}"), format!("put its password into {at}, readable for this user"))
        }
        Some(_) => (
            format!("is {what} that the password in {at} does not open"),
            format!(
                "correct the password; if the password is correct, convert the file: {convert}"
            ),
        ),
    };
    TlsError::unusable(&files.key, why, next)
}

fn key_store(
    files: &Files,
    contents: &Contents,
) -> Result<(Chain, PrivateKeyDer<'static>), TlsError> {
    let store = passwords(contents).find_map(|password| {
        KeyStore::from_pkcs12(&contents.certificate, password, Pkcs12ImportPolicy::Strict).ok()
    });
    let store = store.ok_or_else(|| {
        locked(files, contents, "a PKCS#12 key store", "openssl pkcs12 -in FILE -nodes")
    })?;
    let (_, entry) = store.private_key_chain().ok_or_else(|| {
        TlsError::unusable(
            &files.certificate,
            "has no private key",
            "use the key store, not the trust store",
        )
    })?;
    let chain = entry.certs().iter().map(|certificate| certificate.as_der().to_vec().into());
    Ok((chain.collect(), PrivateKeyDer::Pkcs8(entry.key().as_der().to_vec().into())))
}

fn java_key_store(
    files: &Files,
    contents: &Contents,
) -> Result<(Chain, PrivateKeyDer<'static>), TlsError> {
    for password in passwords(contents) {
        match OwnKey::read(&contents.certificate, None, Some(password)) {
            Ok(OwnKey { key, chain }) => return Ok((chain, key)),
            Err(StoreError::KeyPassword) => {}
            Err(why) => return Err(TlsError::unusable(&files.key, why.to_string(), why.next())),
        }
    }
    Err(locked(files, contents, "a JKS key store", "keytool -importkeystore"))
}

fn key(files: &Files, contents: &Contents) -> Result<PrivateKeyDer<'static>, TlsError> {
    const END: &str = "-----END ENCRYPTED PRIVATE KEY-----";
    const CONVERT: &str = "openssl pkey -in FILE -aes256 -out NEW";
    let text = String::from_utf8_lossy(&contents.key);
    let Some(start) = text.find("-----BEGIN ENCRYPTED PRIVATE KEY-----") else {
        let why = "has no private key in PEM form, or one with the old encryption (Proc-Type)";
        return PrivateKeyDer::from_pem_slice(&contents.key).map_err(|_not_pem| {
            TlsError::unusable(&files.key, why, format!("convert it: {CONVERT}"))
        });
    };
    let decrypt = || {
        let (_, document) =
            SecretDocument::from_pem(text[start..].split_inclusive(END).next()?).ok()?;
        let encrypted = EncryptedPrivateKeyInfoRef::try_from(document.as_bytes()).ok()?;
        passwords(contents).find_map(|password| encrypted.decrypt(password).ok())
    };
    let plain = decrypt().ok_or_else(|| locked(files, contents, "an encrypted key", CONVERT))?;
    Ok(PrivateKeyDer::Pkcs8(plain.as_bytes().to_vec().into()))
}

impl Certificate {
    /// All certificates of a file in PEM form, or of a key store.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn read_all(path: &std::path::Path) -> Result<Vec<Self>, TlsError> {
        let chain = if path.extension().is_some_and(|end| end == "p12") {
            let files =
                Files { certificate: path.into(), key: path.into(), authority: path.into() };
            read(&files, &files.read()?, Checks::Strict)?.cert
        } else {
            files::certificates(path, &files::read(path)?)?
        };
        let all: Option<Vec<_>> = chain.iter().map(|der| Self::read(der)).collect();
        all.ok_or_else(|| TlsError::NoCertificate { path: path.into() })
    }
}
