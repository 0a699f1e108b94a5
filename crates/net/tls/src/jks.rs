//! Reads Java's old store format, JKS.
//!
//! The crate `jks` is not used: it allocates by the lengths in the file, panics on a truncated
//! key, and misreads passwords that are not ASCII.

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use x509_cert::der::{AnyRef, Decode as _};

use crate::store::{Entries, KeyEntry, StoreError};

const DIGEST_BYTES: usize = 20;
/// Java hashes this text between the password and the contents.
const DIGEST_TEXT: &[u8] = b"Mighty Aphrodite";
/// The version that names the type of each certificate.
const VERSION_WITH_TYPES: u32 = 2;
const KEY_TAG: u32 = 1;
const TRUSTED_TAG: u32 = 2;

/// The entries of a store, with their keys still encrypted. As in Java, the digest of the store is
/// checked only if there is a password.
pub(crate) fn read(bytes: &[u8], password: Option<&str>) -> Result<Entries, StoreError> {
    let (contents, stored) = bytes.split_last_chunk::<DIGEST_BYTES>().ok_or(StoreError::Damaged)?;
    let entries = Reader(contents).entries().ok_or(StoreError::Damaged)?;
    if let Some(password) = password
        && sha1(&[&utf16(password), DIGEST_TEXT, contents]) != stored
    {
        return Err(StoreError::StorePassword);
    }
    Ok(entries)
}

/// The key in PKCS#8 form, or `None` if the password is wrong.
pub(crate) fn decrypt(encrypted: &[u8], password: &str) -> Option<Vec<u8>> {
    let fields = Vec::<AnyRef<'_>>::from_der(encrypted).ok()?;
    let [_algorithm, data] = fields[..] else { return None };
    let (salt, rest) = data.value().split_at_checked(DIGEST_BYTES)?;
    let (hidden, check) = rest.split_last_chunk::<DIGEST_BYTES>()?;
    let password = utf16(password);
    let mut mask = salt.to_vec();
    let mut key = Vec::new();
    for block in hidden.chunks(DIGEST_BYTES) {
        mask = sha1(&[&password, &mask]);
        key.extend(block.iter().zip(&mask).map(|(byte, mask)| byte ^ mask));
    }
    if sha1(&[&password, &key]) == check { Some(key) } else { None }
}

fn sha1(parts: &[&[u8]]) -> Vec<u8> {
    digest(&SHA1_FOR_LEGACY_USE_ONLY, &parts.concat()).as_ref().to_vec()
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

/// The bytes that have not been read. Every item takes some, so no count can cause a long loop.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn entries(mut self) -> Option<Entries> {
        let _magic = self.number()?;
        let version = self.number()?;
        let mut entries = Entries::default();
        for _ in 0..self.number()? {
            let tag = self.number()?;
            let _alias = self.text()?;
            let _created_at = self.take(8)?;
            match tag {
                KEY_TAG => {
                    let key = self.sized()?.to_vec();
                    let mut chain = Vec::new();
                    for _ in 0..self.number()? {
                        chain.push(self.certificate(version)?.into());
                    }
                    entries.keys.push(KeyEntry { key, chain });
                }
                TRUSTED_TAG => entries.trusted.push(self.certificate(version)?.into()),
                _ => return None,
            }
        }
        Some(entries)
    }

    fn certificate(&mut self, version: u32) -> Option<Vec<u8>> {
        if version == VERSION_WITH_TYPES {
            self.text()?;
        }
        Some(self.sized()?.to_vec())
    }

    fn take(&mut self, bytes: usize) -> Option<&'a [u8]> {
        self.0.split_off(..bytes)
    }

    fn number(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }

    fn sized(&mut self) -> Option<&'a [u8]> {
        let bytes = usize::try_from(self.number()?).ok()?;
        self.take(bytes)
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        let bytes = u16::from_be_bytes(self.take(2)?.try_into().ok()?);
        self.take(bytes.into())
    }
}
