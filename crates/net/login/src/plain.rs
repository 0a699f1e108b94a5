//! PLAIN (RFC 4616): user and password in one message. Only for connections that are encrypted.

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};

use crate::Secret;

/// User and password of a message `[authzid] NUL authcid NUL password`.
///
/// `None` if the message is malformed, or asks for another identity than the user's own: nobody may
/// act for others.
pub fn read(message: &[u8]) -> Option<(&str, Secret)> {
    let mut parts = std::str::from_utf8(message).ok()?.split('\0');
    let acts_as = parts.next()?;
    let user = parts.next()?;
    let password = parts.next()?;
    let is_own = acts_as.is_empty() || acts_as == user;
    let is_whole = parts.next().is_none() && !user.is_empty() && !password.is_empty();
    (is_own && is_whole).then(|| (user, Secret::new(password.to_owned())))
}

/// User and password of an HTTP header `Authorization: Basic`.
pub fn basic(encoded: &str) -> Option<(String, Secret)> {
    let decoded = String::from_utf8(BASE64.decode(encoded).ok()?).ok()?;
    let (user, password) = decoded.split_once(':')?;
    (!user.is_empty() && !password.is_empty())
        .then(|| (user.to_owned(), Secret::new(password.to_owned())))
}

/// The value of such a header, after `Basic`.
pub fn to_basic(user: &str, password: &Secret) -> String {
    BASE64.encode(format!("{user}:{}", password.expose()))
}

/// The message of a client.
pub fn message(user: &str, password: &Secret) -> Vec<u8> {
    format!("\0{user}\0{}", password.expose()).into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_comes_back_as_it_went() {
        let password = Secret::new("a:b ü".into());
        assert_eq!(basic(&to_basic("alice", &password)), Some(("alice".into(), password)));
        for wrong in ["", "alice", "YWxpY2U=", "Og=="] {
            assert_eq!(basic(wrong), None, "{wrong:?}");
        }
    }

    #[test]
    fn a_message_names_its_own_user_only() {
        for (message, expected) in [
            (&b"\0alice\0secret"[..], Some("alice")),
            (b"alice\0alice\0secret", Some("alice")),
            (b"root\0alice\0secret", None),
            (b"\0alice\0", None),
            (b"\0\0secret", None),
            (b"\0alice", None),
            (b"\0alice\0secret\0", None),
            (b"\0\xff\0secret", None),
            (b"", None),
        ] {
            let read = read(message);
            assert_eq!(read.as_ref().map(|(user, _)| *user), expected, "{message:?}");
            assert!(read.is_none_or(|(_, password)| password.expose() == "secret"));
        }
        assert_eq!(read(&message("bob", &Secret::new("x".into()))).unwrap().0, "bob");
    }
}
