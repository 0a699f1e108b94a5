//! Join tokens: a new node gets its certificates, and no private key leaves a machine.
//!
//! ```text
//!  new node    two public keys                     HMAC(secret, "request", keys)
//!  authority   two certificates, two authorities   HMAC(secret, request, response)
//! ```
//!
//! Both messages are public, so they are signed and not encrypted. Only the token has the secret. The
//! names in the certificates are those of the invitation: the new node cannot choose them.

use std::{fs, path::Path};

use aws_lc_rs::{digest::SHA256_OUTPUT_LEN, hmac, rand::SystemRandom};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use rcgen::{KeyPair, SubjectPublicKeyInfo};
use walrus_tls::folder::{self, CA, NODE_CA};

use crate::{Authority, IssueError, Purpose, Wanted, new_key, text, write, write_pair};

/// The longest message.
pub const MESSAGE_BYTES_MAX: u64 = 256 << 10;
const PREFIX: &str = "walrus-join-";
const REQUEST: &[u8] = b"request";
/// Stands between the parts of a message, which are in PEM form.
const SEPARATOR: &str = "\0";

/// Why a message has no result.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error("the other side has another token")]
    OtherToken,
    #[error(transparent)]
    Issue(#[from] IssueError),
}

/// Where an invitation waits, and its secret.
pub struct Token {
    pub address: String,
    secret: [u8; 32],
}

impl Token {
    /// A token with a new secret.
    ///
    /// # Errors
    /// The system has no random numbers.
    pub fn new(address: String) -> Result<Self, IssueError> {
        let secret = aws_lc_rs::rand::generate(&SystemRandom::new());
        let secret = secret.map_err(|_unspecified| rcgen::Error::RingUnspecified)?.expose();
        Ok(Self { address, secret })
    }

    /// Reads the text of [`Token::expose`].
    pub fn read(text: &str) -> Option<Self> {
        let (secret, address) = text.trim().strip_prefix(PREFIX)?.split_once('@')?;
        Some(Self { address: address.into(), secret: BASE64.decode(secret).ok()?.try_into().ok()? })
    }

    /// The token with its secret, as one word.
    pub fn expose(&self) -> String {
        format!("{PREFIX}{}@{}", BASE64.encode(self.secret), self.address)
    }

    /// Each message has a key of its own, so none can be sent in the place of another.
    fn key(&self, context: &[u8]) -> hmac::Key {
        let derived = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.secret), context);
        hmac::Key::new(hmac::HMAC_SHA256, derived.as_ref())
    }

    fn sign(&self, context: &[u8], parts: &[String]) -> Vec<u8> {
        let body = parts.join(SEPARATOR).into_bytes();
        [hmac::sign(&self.key(context), &body).as_ref(), &body].concat()
    }

    fn verify<'a, const N: usize>(
        &self,
        context: &[u8],
        message: &'a [u8],
    ) -> Option<[&'a str; N]> {
        let (signature, body) = message.split_at_checked(SHA256_OUTPUT_LEN)?;
        hmac::verify(&self.key(context), body, signature).ok()?;
        str::from_utf8(body).ok()?.split(SEPARATOR).collect::<Vec<_>>().try_into().ok()
    }
}

/// The side that has the authorities.
pub struct Invitation<'a> {
    pub token: Token,
    /// The directory of the authorities.
    pub folder: &'a Path,
    pub name: &'a str,
    pub hosts: &'a [String],
    pub days: u64,
}

impl Invitation<'_> {
    /// Signs the keys of a request. The caller answers one request only.
    ///
    /// # Errors
    /// [`JoinError`].
    pub fn answer(&self, request: &[u8]) -> Result<Vec<u8>, JoinError> {
        let &Self { ref token, folder, name, hosts, days } = self;
        let [server, peer] = token.verify(REQUEST, request).ok_or(JoinError::OtherToken)?;
        let sign = |authority: Authority, purpose, key| {
            let wanted = Wanted { purpose, name, organisation: None, hosts, days };
            authority.sign(&wanted, &SubjectPublicKeyInfo::from_pem(key)?).map(|made| made.pem())
        };
        let parts = [
            sign(Authority::of_clients(folder)?, Purpose::Server, server)?,
            sign(Authority::of_nodes(folder)?, Purpose::Peer, peer)?,
            text(&folder.join(CA))?,
            text(&folder.join(NODE_CA))?,
        ];
        Ok(token.sign(request, &parts))
    }
}

/// The side of the new node.
pub struct NewNode<'a> {
    token: Token,
    folder: &'a Path,
    server: KeyPair,
    peer: KeyPair,
}

impl<'a> NewNode<'a> {
    /// Makes the keys, and the directory for its `--tls-dir`.
    ///
    /// # Errors
    /// [`IssueError`].
    pub fn new(token: Token, folder: &'a Path) -> Result<Self, IssueError> {
        fs::create_dir_all(folder)
            .map_err(|error| IssueError::Write { path: folder.into(), error })?;
        Ok(Self { token, folder, server: new_key()?, peer: new_key()? })
    }

    pub fn request(&self) -> Vec<u8> {
        self.token.sign(REQUEST, &[self.server.public_key_pem(), self.peer.public_key_pem()])
    }

    /// Writes the keys and the certificates of the response.
    ///
    /// # Errors
    /// [`JoinError`].
    pub fn finish(&self, response: &[u8]) -> Result<(), JoinError> {
        let parts = self.token.verify(&self.request(), response);
        let [server, peer, ca, node_ca] = parts.ok_or(JoinError::OtherToken)?;
        write(&self.folder.join(CA), ca, 0o644)?;
        write(&self.folder.join(NODE_CA), node_ca, 0o644)?;
        write_pair(&folder::server(self.folder), &self.server, server)?;
        Ok(write_pair(&folder::peer(self.folder), &self.peer, peer)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_side_accepts_only_the_unchanged_message_of_its_token() {
        let ours = tempfile::tempdir().unwrap();
        let theirs = tempfile::tempdir().unwrap();
        crate::make_authorities(ours.path()).unwrap();
        let new = || Token::new("h:1".into()).unwrap();
        let invitation =
            Invitation { token: new(), folder: ours.path(), name: "n2", hosts: &[], days: 1 };
        let node = |token| NewNode::new(token, theirs.path()).unwrap();
        let invited = || node(Token::read(&format!(" {}\r\n", invitation.token.expose())).unwrap());
        let first = invited();
        let second = invited();
        let changed = |message: &[u8]| [message, b"\n"].concat();
        for wrong in [node(new()).request(), changed(&first.request()), Vec::new()] {
            assert!(matches!(invitation.answer(&wrong), Err(JoinError::OtherToken)));
        }
        let response = invitation.answer(&first.request()).unwrap();
        let of_second = invitation.answer(&second.request()).unwrap();
        for wrong in [of_second, changed(&response), first.request(), Vec::new()] {
            assert!(matches!(first.finish(&wrong), Err(JoinError::OtherToken)));
        }
        assert_eq!(fs::read_dir(theirs.path()).unwrap().count(), 0);
        first.finish(&response).unwrap();
        assert_eq!(fs::read_dir(theirs.path()).unwrap().count(), 6);
    }
}
