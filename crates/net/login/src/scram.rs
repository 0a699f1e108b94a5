//! SCRAM (RFC 5802, RFC 7677): client and server prove to each other that they know a password,
//! without sending it.
//!
//! ```text
//!  client first   n,,n=alice,r=CLIENT                       Opening::read
//!  server first   r=CLIENTSERVER,s=SALT,i=8192              Opening::challenge
//!  client final   c=biws,r=CLIENTSERVER,p=PROOF             Challenge::finish
//!  server final   v=SIGNATURE
//! ```

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use subtle::ConstantTimeEq as _;
use walrus_security::{Credential, Mechanism};

use crate::{
    Secret,
    credential::{ITERATIONS, algorithms},
};

/// Why a login fails. The client gets one text for all causes but the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ScramError {
    #[error("a SCRAM message is malformed")]
    Malformed,
    #[error("the client asks to act for another user")]
    OtherIdentity,
    #[error("the client requires channel binding, which is not supported")]
    ChannelBinding,
    #[error("the nonce is not that of this exchange")]
    Nonce,
    #[error("the password is wrong")]
    Proof,
    /// Only for clients.
    #[error("the server asks for {0} iterations, which is out of range")]
    Iterations(u32),
    /// Only for clients.
    #[error("the server does not know the password: it may be another machine")]
    Server,
}

/// The first message of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Opening {
    mechanism: Mechanism,
    user: String,
    /// `n,,` and variants; the last message repeats it.
    header: String,
    /// The message without the header.
    bare: String,
    nonce: String,
}

impl Opening {
    /// Reads the first message.
    ///
    /// # Errors
    /// [`ScramError`].
    pub fn read(mechanism: Mechanism, message: &[u8]) -> Result<Self, ScramError> {
        let text = std::str::from_utf8(message).ok().ok_or(ScramError::Malformed)?;
        let mut parts = text.splitn(3, ',');
        let binding = next(&mut parts)?;
        let acts_as = next(&mut parts)?;
        let bare = next(&mut parts)?;
        match binding {
            "n" | "y" => {}
            other if other.starts_with("p=") => return Err(ScramError::ChannelBinding),
            _ => return Err(ScramError::Malformed),
        }
        let mut fields = bare.split(',');
        let user = name_of(field(fields.next(), "n=")?)?;
        let nonce = field(fields.next(), "r=")?;
        if user.is_empty() || nonce.is_empty() {
            return Err(ScramError::Malformed);
        }
        if !acts_as.is_empty() && name_of(field(Some(acts_as), "a=")?)? != user {
            return Err(ScramError::OtherIdentity);
        }
        let header = format!("{binding},{acts_as},");
        let bare = bare.to_owned();
        let nonce = nonce.to_owned();
        Ok(Self { mechanism, user, header, bare, nonce })
    }

    /// The name of the user who wants to log in.
    pub fn user(&self) -> &str {
        &self.user
    }

    /// The server's first message. `server_nonce` must be random.
    pub fn challenge(self, credential: Credential, server_nonce: &str) -> (Vec<u8>, Challenge) {
        let nonce = format!("{}{server_nonce}", self.nonce);
        let salt = BASE64.encode(&credential.salt);
        let message = format!("r={nonce},s={salt},i={}", credential.iterations);
        let challenge = Challenge { opening: self, credential, nonce, message: message.clone() };
        (message.into_bytes(), challenge)
    }
}

/// An exchange that waits for the proof of the client.
#[derive(Debug)]
pub struct Challenge {
    opening: Opening,
    credential: Credential,
    nonce: String,
    message: String,
}

impl Challenge {
    /// Checks the proof. Returns the user and the server's last message.
    ///
    /// # Errors
    /// [`ScramError`].
    pub fn finish(self, message: &[u8]) -> Result<(String, Vec<u8>), ScramError> {
        let text = std::str::from_utf8(message).ok().ok_or(ScramError::Malformed)?;
        let (without_proof, proof) = text.rsplit_once(",p=").ok_or(ScramError::Malformed)?;
        let mut fields = without_proof.split(',');
        let binding = field(fields.next(), "c=")?;
        let nonce = field(fields.next(), "r=")?;
        if BASE64.decode(binding).ok().as_deref() != Some(self.opening.header.as_bytes()) {
            return Err(ScramError::ChannelBinding);
        }
        // librdkafka before 2.6.1 repeats its own nonce in front.
        let is_old_librdkafka = nonce.strip_prefix(&self.opening.nonce) == Some(&self.nonce);
        if nonce != self.nonce && !is_old_librdkafka {
            return Err(ScramError::Nonce);
        }
        let algorithms = algorithms(self.opening.mechanism);
        let Credential { stored_key, server_key, .. } = &self.credential;
        let signed = format!("{},{},{without_proof}", self.opening.bare, self.message);
        let signature = algorithms.sign(stored_key, signed.as_bytes());
        let proof = BASE64.decode(proof).ok().ok_or(ScramError::Malformed)?;
        if proof.len() != signature.len() {
            return Err(ScramError::Proof);
        }
        let client_key = xor(&proof, &signature);
        if !bool::from(algorithms.hash(&client_key).ct_eq(stored_key)) {
            return Err(ScramError::Proof);
        }
        let signature = BASE64.encode(algorithms.sign(server_key, signed.as_bytes()));
        Ok((self.opening.user, format!("v={signature}").into_bytes()))
    }
}

/// The side of a client.
#[derive(Debug)]
pub struct ClientExchange {
    mechanism: Mechanism,
    password: Secret,
    bare: String,
    nonce: String,
}

impl ClientExchange {
    /// Begins an exchange, and returns the first message. `nonce` must be random and without commas.
    pub fn begin(
        mechanism: Mechanism,
        user: &str,
        password: Secret,
        nonce: &str,
    ) -> (Vec<u8>, Self) {
        let user = user.replace('=', "=3D").replace(',', "=2C");
        let bare = format!("n={user},r={nonce}");
        let message = format!("n,,{bare}").into_bytes();
        (message, Self { mechanism, password, bare, nonce: nonce.to_owned() })
    }

    /// The last message of the client, and what the server has to answer to it. This takes
    /// milliseconds.
    ///
    /// # Errors
    /// [`ScramError`].
    pub fn prove(self, server_first: &[u8]) -> Result<(Vec<u8>, ExpectedAnswer), ScramError> {
        let text = std::str::from_utf8(server_first).ok().ok_or(ScramError::Malformed)?;
        let mut fields = text.split(',');
        let nonce = field(fields.next(), "r=")?;
        let salt = BASE64.decode(field(fields.next(), "s=")?).ok().ok_or(ScramError::Malformed)?;
        let iterations = field(fields.next(), "i=")?.parse().ok().ok_or(ScramError::Malformed)?;
        if !nonce.starts_with(&self.nonce) || nonce == self.nonce {
            return Err(ScramError::Nonce);
        }
        // A malicious server could keep this program busy for hours.
        if iterations == 0 || iterations > *ITERATIONS.end() * 8 {
            return Err(ScramError::Iterations(iterations));
        }
        let algorithms = algorithms(self.mechanism);
        let salted = algorithms.salted(self.password.expose(), &salt, iterations);
        let client_key = algorithms.sign(&salted, b"Client Key");
        let without_proof = format!("c=biws,r={nonce}");
        let signed = format!("{},{text},{without_proof}", self.bare);
        let signature = algorithms.sign(&algorithms.hash(&client_key), signed.as_bytes());
        let proof = BASE64.encode(xor(&client_key, &signature));
        let server_key = algorithms.sign(&salted, b"Server Key");
        let expected = BASE64.encode(algorithms.sign(&server_key, signed.as_bytes()));
        let message = format!("{without_proof},p={proof}").into_bytes();
        Ok((message, ExpectedAnswer(format!("v={expected}"))))
    }
}

/// The last message of a server that knows the password too.
#[derive(Debug)]
pub struct ExpectedAnswer(String);

impl ExpectedAnswer {
    /// Checks the server's last message.
    ///
    /// # Errors
    /// [`ScramError::Server`].
    pub fn check(&self, server_final: &[u8]) -> Result<(), ScramError> {
        let is_right = self.0.as_bytes().ct_eq(server_final);
        if is_right.into() { Ok(()) } else { Err(ScramError::Server) }
    }
}

fn next<'a>(parts: &mut impl Iterator<Item = &'a str>) -> Result<&'a str, ScramError> {
    parts.next().ok_or(ScramError::Malformed)
}

/// The value of a field that must begin with `name`.
fn field<'a>(field: Option<&'a str>, name: &str) -> Result<&'a str, ScramError> {
    field.and_then(|field| field.strip_prefix(name)).ok_or(ScramError::Malformed)
}

/// A name whose `=` and `,` are escaped. kafka-python does not escape them, so a lone `=` stays.
fn name_of(escaped: &str) -> Result<String, ScramError> {
    if escaped.is_empty() {
        return Err(ScramError::Malformed);
    }
    Ok(escaped.replace("=2C", ",").replace("=3D", "="))
}

fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(one, other)| one ^ other).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::credential::of_password;

    /// The exchange in RFC 7677, section 3.
    #[test]
    fn the_exchange_of_the_rfc_is_accepted() {
        let mechanism = Mechanism::ScramSha256;
        let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        let stored = of_password(mechanism, "pencil", salt, 4096);
        let opening = Opening::read(mechanism, b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO").unwrap();
        assert_eq!(opening.user(), "user");
        let (first, challenge) = opening.challenge(stored, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
        let expected = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                        s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
        assert_eq!(first, expected.as_bytes());
        let last = b"c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                     p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        let (user, answer) = challenge.finish(last).unwrap();
        assert_eq!(user, "user");
        assert_eq!(answer, b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    }

    fn exchange(mechanism: Mechanism, user: &str, password: &str) -> Result<String, ScramError> {
        let stored = of_password(mechanism, "right", vec![3; 24], 4096);
        let secret = Secret::new(password.to_owned());
        let (first, client) = ClientExchange::begin(mechanism, user, secret, "here");
        let (first, server) = Opening::read(mechanism, &first)?.challenge(stored, "there");
        let (last, expected) = client.prove(&first)?;
        let (user, answer) = server.finish(&last)?;
        expected.check(&answer)?;
        assert_eq!(expected.check(b"v=other"), Err(ScramError::Server));
        Ok(user)
    }

    #[test]
    fn both_sides_of_this_crate_agree_for_every_name() {
        for mechanism in Mechanism::ALL {
            for user in ["alice", "a,b=c", "=2C", "Zoë", "a b"] {
                assert_eq!(exchange(mechanism, user, "right"), Ok(user.to_owned()));
                assert_eq!(exchange(mechanism, user, "wrong"), Err(ScramError::Proof));
            }
        }
    }

    #[test]
    fn invalid_first_messages_are_refused() {
        for (message, expected) in [
            ("", ScramError::Malformed),
            ("n,,", ScramError::Malformed),
            ("n,,n=,r=x", ScramError::Malformed),
            ("n,,n=a,r=", ScramError::Malformed),
            ("n,,r=x,n=a", ScramError::Malformed),
            ("q,,n=a,r=x", ScramError::Malformed),
            ("n,a=root,n=a,r=x", ScramError::OtherIdentity),
            ("p=tls-unique,,n=a,r=x", ScramError::ChannelBinding),
        ] {
            let read = Opening::read(Mechanism::ScramSha512, message.as_bytes());
            assert_eq!(read, Err(expected), "{message}");
        }
        assert!(Opening::read(Mechanism::ScramSha512, b"n,a=a,n=a,r=x").is_ok());
    }

    #[test]
    fn the_last_nonce_must_be_that_of_the_exchange() {
        let stored = of_password(Mechanism::ScramSha256, "right", vec![3; 24], 4096);
        for (nonce, expected) in [
            ("herethere", ScramError::Proof),
            // librdkafka before 2.6.1.
            ("hereherethere", ScramError::Proof),
            ("here", ScramError::Nonce),
            ("herethere2", ScramError::Nonce),
            ("thereherethere", ScramError::Nonce),
        ] {
            let opening = Opening::read(Mechanism::ScramSha256, b"n,,n=a,r=here").unwrap();
            let (_, server) = opening.challenge(stored.clone(), "there");
            let last = format!("c=biws,r={nonce},p={}", BASE64.encode([0; 32]));
            assert_eq!(server.finish(last.as_bytes()), Err(expected), "{nonce}");
        }
    }
}
