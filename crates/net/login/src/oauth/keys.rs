//! The public keys of an identity provider: a JSON Web Key Set (RFC 7517).

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header, crypto};
use serde_json::Value;

use super::error::TokenError;

/// The greatest number of keys in a set.
const KEYS_MAX: usize = 100;

/// Keys for signatures. The default has none and accepts no token.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct KeySet(Vec<Key>);

/// Why a text is not a key set.
#[derive(Debug, thiserror::Error)]
pub enum KeySetError {
    #[error("it is not JSON: {0}")]
    Json(serde_json::Error),
    #[error("it has no list \"keys\"; an OpenID provider names its key set in jwks_uri")]
    NoList,
    #[error("it has no key for signatures of the types RSA, P-256, P-384 or Ed25519")]
    NoKey,
    #[error("it has more than {KEYS_MAX} keys")]
    TooMany,
}

#[derive(Debug, Clone)]
struct Key {
    /// As the provider wrote it.
    listed: Value,
    public: DecodingKey,
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.listed == other.listed
    }
}

impl KeySet {
    /// Reads a key set. Keys for encryption and keys of unknown types are left out.
    ///
    /// # Errors
    /// [`KeySetError`].
    pub fn read(text: &str) -> Result<Self, KeySetError> {
        let set: Value = serde_json::from_slice(text.as_bytes()).map_err(KeySetError::Json)?;
        let listed = set["keys"].as_array().ok_or(KeySetError::NoList)?;
        let keys: Vec<Key> = listed.iter().filter_map(Key::read).collect();
        match keys.len() {
            0 => Err(KeySetError::NoKey),
            1..=KEYS_MAX => Ok(Self(keys)),
            _ => Err(KeySetError::TooMany),
        }
    }

    /// The ids of the keys that have one.
    pub fn ids(&self) -> Vec<&str> {
        self.0.iter().filter_map(Key::id).collect()
    }

    /// Verifies a signature with the key that the header names; without an id, with each key.
    pub(super) fn verify(
        &self,
        header: &Header,
        signed: &str,
        signature: &str,
    ) -> Result<(), TokenError> {
        // With HMAC, whoever knows a public key could sign.
        if AlgorithmFamily::Hmac.algorithms().contains(&header.alg) {
            return Err(TokenError::Algorithm);
        }
        let id = header.kid.as_deref();
        let mut keys = self.0.iter().filter(|key| id.is_none() || key.id() == id).peekable();
        let is_known = id.is_some() && keys.peek().is_some();
        let has_signed = |key: &Key| {
            key.listed["alg"].as_str().is_none_or(|only| only.parse().ok() == Some(header.alg))
                && crypto::verify(signature, signed.as_bytes(), &key.public, header.alg)
                    .unwrap_or(false)
        };
        match keys.any(has_signed) {
            true => Ok(()),
            false if is_known => Err(TokenError::Signature),
            false => Err(TokenError::UnknownKey),
        }
    }
}

impl Key {
    /// Not `DecodingKey::from_jwk`, which refuses what some providers write: padding, and in Java a
    /// zero before large numbers.
    fn read(key: &Value) -> Option<Self> {
        let text = |name: &str| Some(key[name].as_str()?.trim_end_matches('='));
        let number = |name| -> Option<Vec<u8>> {
            Some(
                BASE64
                    .decode(text(name)?)
                    .ok()?
                    .into_iter()
                    .skip_while(|byte| *byte == 0)
                    .collect(),
            )
        };
        let public = match (text("kty")?, text("crv")) {
            ("RSA", _) => DecodingKey::from_rsa_raw_components(&number("n")?, &number("e")?),
            ("EC", Some("P-256" | "P-384")) => {
                DecodingKey::from_ec_components(text("x")?, text("y")?).ok()?
            }
            ("OKP", Some("Ed25519")) => DecodingKey::from_ed_components(text("x")?).ok()?,
            _ => return None,
        };
        let signs = text("use").is_none_or(|purpose| purpose == "sig");
        signs.then(|| Self { listed: key.clone(), public })
    }

    fn id(&self) -> Option<&str> {
        self.listed["kid"].as_str()
    }
}
