//! The public keys of an identity provider: a JSON Web Key Set (RFC 7517).
//!
//! The libraries for tokens each bring another library of cryptography, which takes minutes to build.
//! So this file hands the keys to ring, which TLS uses too.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use serde_json::Value;

use super::error::TokenError;

/// The greatest number of keys in a set.
const KEYS_MAX: usize = 100;

/// Keys for signatures. The default has none and accepts no token.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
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

#[derive(Debug, Clone, PartialEq, Eq)]
struct Key {
    id: Option<String>,
    /// The only algorithm that the key is for, if the provider names one.
    algorithm: Option<String>,
    public: Public,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Public {
    Rsa { n: Vec<u8>, e: Vec<u8> },
    Point { curve: String, bytes: Vec<u8> },
}

#[derive(Clone, Copy)]
enum Algorithm {
    Rsa(&'static RsaParameters),
    Curve(&'static str, &'static dyn VerificationAlgorithm),
}

impl Algorithm {
    /// Neither `none` nor HMAC: with those, whoever knows a public key could sign.
    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "RS256" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Self::Curve("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => Self::Curve("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "EdDSA" => Self::Curve("Ed25519", &signature::ED25519),
            _ => return None,
        })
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
        self.0.iter().filter_map(|key| key.id.as_deref()).collect()
    }

    /// Verifies a signature with the key of this id; without an id, with each key.
    pub(super) fn verify(
        &self,
        name: &str,
        id: Option<&str>,
        signed: &[u8],
        signature: &[u8],
    ) -> Result<(), TokenError> {
        let algorithm = Algorithm::named(name).ok_or(TokenError::Algorithm)?;
        let mut keys =
            self.0.iter().filter(|key| id.is_none() || key.id.as_deref() == id).peekable();
        let is_known = id.is_some() && keys.peek().is_some();
        let has_signed = |key: &Key| {
            key.algorithm.as_ref().is_none_or(|only| only == name)
                && key.public.has_signed(algorithm, signed, signature)
        };
        match keys.any(has_signed) {
            true => Ok(()),
            false if is_known => Err(TokenError::Signature),
            false => Err(TokenError::UnknownKey),
        }
    }
}

impl Key {
    fn read(key: &Value) -> Option<Self> {
        let text = |name: &str| key[name].as_str().map(str::to_owned);
        let bytes = |name: &str| decoded(key[name].as_str()?);
        // Providers in Java write a zero before large numbers, which ring refuses.
        let number = |name| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect());
        let public = match (key["kty"].as_str()?, key["crv"].as_str()) {
            ("RSA", _) => Public::Rsa { n: number("n")?, e: number("e")? },
            ("EC", Some(curve @ ("P-256" | "P-384"))) => {
                // 4: both coordinates follow.
                let bytes = [vec![4], bytes("x")?, bytes("y")?].concat();
                Public::Point { curve: curve.into(), bytes }
            }
            ("OKP", Some(curve @ "Ed25519")) => {
                Public::Point { curve: curve.into(), bytes: bytes("x")? }
            }
            _ => return None,
        };
        let signs = text("use").is_none_or(|purpose| purpose == "sig");
        signs.then(|| Self { id: text("kid"), algorithm: text("alg"), public })
    }
}

impl Public {
    fn has_signed(&self, algorithm: Algorithm, signed: &[u8], signature: &[u8]) -> bool {
        match (self, algorithm) {
            (Self::Rsa { n, e }, Algorithm::Rsa(how)) => {
                RsaPublicKeyComponents { n, e }.verify(how, signed, signature).is_ok()
            }
            (Self::Point { curve, bytes }, Algorithm::Curve(needed, how)) if curve == needed => {
                UnparsedPublicKey::new(how, bytes).verify(signed, signature).is_ok()
            }
            _ => false,
        }
    }
}

/// Base64 for URLs. Some providers add padding, which the standard leaves out.
pub(super) fn decoded(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text.trim_end_matches('=')).ok()
}
