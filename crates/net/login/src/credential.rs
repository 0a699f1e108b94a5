//! What the cluster stores instead of a password (RFC 5802, section 3).

use std::num::NonZeroU32;

use aws_lc_rs::{digest, hmac, pbkdf2};
use subtle::ConstantTimeEq as _;
use walrus_security::{Credential, Mechanism};

/// The iterations that Kafka accepts.
pub const ITERATIONS: std::ops::RangeInclusive<u32> = 4_096..=16_384;
/// The iterations of new passwords, if nobody chooses.
pub const ITERATIONS_DEFAULT: u32 = 8_192;
/// The length of new salts.
pub const SALT_BYTES: usize = 24;

/// The algorithms of a mechanism.
#[derive(Clone, Copy)]
pub(crate) struct Algorithms {
    pub(crate) hmac: hmac::Algorithm,
    digest: &'static digest::Algorithm,
    pbkdf2: pbkdf2::Algorithm,
}

pub(crate) fn algorithms(mechanism: Mechanism) -> Algorithms {
    match mechanism {
        Mechanism::ScramSha256 => Algorithms {
            hmac: hmac::HMAC_SHA256,
            digest: &digest::SHA256,
            pbkdf2: pbkdf2::PBKDF2_HMAC_SHA256,
        },
        Mechanism::ScramSha512 => Algorithms {
            hmac: hmac::HMAC_SHA512,
            digest: &digest::SHA512,
            pbkdf2: pbkdf2::PBKDF2_HMAC_SHA512,
        },
    }
}

impl Algorithms {
    pub(crate) fn hash(self, data: &[u8]) -> Vec<u8> {
        digest::digest(self.digest, data).as_ref().to_vec()
    }

    pub(crate) fn sign(self, key: &[u8], data: &[u8]) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(self.hmac, key), data).as_ref().to_vec()
    }

    /// The salted password. This takes milliseconds, on purpose.
    pub(crate) fn salted(self, password: &str, salt: &[u8], iterations: u32) -> Vec<u8> {
        let mut salted = vec![0; self.digest.output_len()];
        let iterations = NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN);
        pbkdf2::derive(self.pbkdf2, iterations, salt, password.as_bytes(), &mut salted);
        salted
    }
}

/// The credential of a password. This takes milliseconds, on purpose: do not call it on a thread that
/// serves others.
pub fn of_password(
    mechanism: Mechanism,
    password: &str,
    salt: Vec<u8>,
    iterations: u32,
) -> Credential {
    let salted = algorithms(mechanism).salted(password, &salt, iterations);
    of_salted(mechanism, &salted, salt, iterations)
}

/// The form in which Kafka's tools send a new password. As slow as [`of_password`].
pub fn salted(mechanism: Mechanism, password: &str, salt: &[u8], iterations: u32) -> Vec<u8> {
    algorithms(mechanism).salted(password, salt, iterations)
}

/// The credential of a password that the client has salted itself, as Kafka's tools do.
pub fn of_salted(
    mechanism: Mechanism,
    salted: &[u8],
    salt: Vec<u8>,
    iterations: u32,
) -> Credential {
    let algorithms = algorithms(mechanism);
    let stored_key = algorithms.hash(&algorithms.sign(salted, b"Client Key"));
    let server_key = algorithms.sign(salted, b"Server Key");
    Credential { salt, iterations, stored_key, server_key }
}

/// Whether the password is that of the credential. As slow as [`of_password`].
pub fn matches(mechanism: Mechanism, credential: &Credential, password: &str) -> bool {
    let Credential { salt, iterations, stored_key, server_key: _ } = credential;
    let given = of_password(mechanism, password, salt.clone(), *iterations);
    given.stored_key.ct_eq(stored_key).into()
}

/// A credential for a user that does not exist. It looks like a real one, is always the same, and no
/// password matches it. So the exchange does not tell which users there are.
pub fn of_nobody(mechanism: Mechanism, user: &str, cluster_secret: &[u8]) -> Credential {
    let algorithms = algorithms(mechanism);
    let made = |what: &str| algorithms.sign(cluster_secret, format!("{what}{user}").as_bytes());
    let mut salt = made("salt of ");
    salt.truncate(SALT_BYTES);
    let stored_key = made("stored key of ");
    let server_key = made("server key of ");
    Credential { salt, iterations: ITERATIONS_DEFAULT, stored_key, server_key }
}

/// SHA-256 of a token, which is all that the cluster stores of it.
pub fn token_digest(token: &str) -> [u8; 32] {
    let digest = digest::digest(&digest::SHA256, token.as_bytes());
    digest.as_ref().try_into().expect("SHA-256 has 32 bytes")
}

/// Compares two digests in constant time.
pub fn is_equal(one: &[u8; 32], other: &[u8; 32]) -> bool {
    one.ct_eq(other).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_right_password_matches() {
        for mechanism in Mechanism::ALL {
            let stored = of_password(mechanism, "pencil", vec![7; SALT_BYTES], 4096);
            assert!(matches(mechanism, &stored, "pencil"));
            assert!(!matches(mechanism, &stored, "Pencil") && !matches(mechanism, &stored, ""));
            let salted = algorithms(mechanism).salted("pencil", &stored.salt, 4096);
            assert_eq!(of_salted(mechanism, &salted, stored.salt.clone(), 4096), stored);
        }
    }

    #[test]
    fn a_user_that_does_not_exist_always_has_the_same_salt() {
        let mechanism = Mechanism::ScramSha256;
        let credential = of_nobody(mechanism, "alice", b"secret");
        assert_eq!(credential, of_nobody(mechanism, "alice", b"secret"));
        assert_ne!(credential.salt, of_nobody(mechanism, "bob", b"secret").salt);
        assert_eq!(credential.salt.len(), SALT_BYTES);
    }
}
