//! The text protocol, and the detection of the protocol on the client port.
//!
//! A command and its reply are one frame each: four bytes of length, **little-endian**, then as
//! many bytes.
//!
//! ```text
//!  REGISTER <topic>          creates a topic              OK
//!  PUT <topic> <payload>     appends a record             OK
//!  GET <topic>               reads the next record        OK <payload> · EMPTY
//!  STATE <topic>             JSON                         OK <payload>
//!  METRICS                   JSON                         OK <payload>
//!  AUTH <user> <password>    logs in, over TLS only       OK
//!                            any error                    ERR <message>
//! ```
//!
//! The payload begins after the single space that ends the topic, and has any bytes up to the end
//! of the frame. It may be empty, and may begin or end with spaces.
//!
//! This file has the formats only. The crate `frontend` carries out the commands.

use bytes::{BufMut as _, Bytes, BytesMut};

use crate::frame::{LENGTH_BYTES, Measure};

/// The protocol of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    Kafka,
    /// The text protocol.
    Text,
    /// A browser or a probe that should use the admin port.
    Http,
    /// A client that is configured to use TLS.
    Tls,
    Unknown,
}

/// Detects the protocol from the first bytes of a connection; `None` if more are needed. Five bytes
/// are enough, except in one case with six.
///
/// The fifth byte decides: it is 0 in Kafka, as the high byte of the API key, and a letter in the
/// text protocol. HTTP methods and TLS records are checked first, because as a length they exceed
/// every limit. There is one exception: a TLS record of less than 256 bytes may begin like a text
/// frame of 64 to 65 KiB. Then the sixth byte decides, which is 1 in a ClientHello.
#[must_use]
pub fn sniff(bytes: &[u8]) -> Option<Protocol> {
    const METHODS: [&[u8; 4]; 10] =
        [b"GET ", b"PUT ", b"HEAD", b"POST", b"DELE", b"CONN", b"OPTI", b"TRAC", b"PATC", b"PRI "];
    let (start, rest) = bytes.split_first_chunk::<4>()?;
    let (fifth, rest) = rest.split_first()?;
    if METHODS.contains(&start) {
        return Some(Protocol::Http);
    }
    if matches!(start, [0x16, 3, 0..=4, _]) {
        return match rest.first() {
            Some(1) => Some(Protocol::Tls),
            Some(_) if fifth.is_ascii_alphabetic() => Some(Protocol::Text),
            Some(_) => Some(Protocol::Unknown),
            None => None,
        };
    }
    Some(match fifth {
        0 => Protocol::Kafka,
        letter if letter.is_ascii_alphabetic() => Protocol::Text,
        _ => Protocol::Unknown,
    })
}

/// A command. Its parts are slices of the frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Command<'a> {
    /// Create a topic.
    Register {
        /// UTF-8 without spaces; not checked further.
        topic: &'a str,
    },
    /// Append a record.
    Put { topic: &'a str, payload: &'a [u8] },
    /// Read the next record.
    Get { topic: &'a str },
    /// The state of a topic.
    State { topic: &'a str },
    /// The state of the metadata quorum.
    Metrics,
    /// Log in. The password is the rest of the command.
    Auth { user: &'a str, password: Password<'a> },
}

/// A password, which is never printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Password<'a>(pub &'a str);

impl std::fmt::Debug for Password<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Password(set)")
    }
}

/// Why a frame or command was refused. The text follows `ERR `.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// The frame is too long. Its content must be skipped, or the connection closed.
    #[error("invalid frame length: {bytes} bytes, the limit is {limit}")]
    TooLarge { bytes: usize, limit: usize },
    #[error("unknown command: expected REGISTER, PUT, GET, STATE, METRICS or AUTH")]
    UnknownCommand,
    #[error("{0} needs a topic")]
    NoTopic(&'static str),
    /// Text follows the topic.
    #[error("{0} takes a topic and nothing else")]
    TooMuch(&'static str),
    #[error("the topic name is not valid UTF-8")]
    NotUtf8,
    #[error("AUTH needs a user and a password, both in UTF-8")]
    Login,
}

/// Checks the frame at the start of `bytes`.
///
/// # Errors
/// [`TextError::TooLarge`].
pub fn measure(bytes: &[u8], limit: usize) -> Result<Measure, TextError> {
    let Some(length) = bytes.first_chunk::<LENGTH_BYTES>() else {
        return Ok(Measure::Need(LENGTH_BYTES));
    };
    let length =
        usize::try_from(u32::from_le_bytes(*length)).expect("an address has 32 bits or more");
    if length > limit {
        return Err(TextError::TooLarge { bytes: length, limit });
    }
    Ok(Measure::Frame(LENGTH_BYTES + length))
}

/// Decodes a command without its length. Commands may be in lower case.
///
/// # Errors
/// [`TextError`], to be sent as [`Reply::Err`]. The connection stays open.
pub fn parse(frame: &[u8]) -> Result<Command<'_>, TextError> {
    let (word, rest) = split_word(frame);
    if word.eq_ignore_ascii_case(b"PUT") {
        let (topic, payload) = split_word(rest);
        return Ok(Command::Put { topic: topic_of("PUT", topic)?, payload });
    }
    if word.eq_ignore_ascii_case(b"AUTH") {
        let (user, password) = split_word(rest);
        let user = str::from_utf8(user);
        let password = str::from_utf8(password);
        return match (user, password) {
            (Ok(user), Ok(password)) if !user.is_empty() && !password.is_empty() => {
                Ok(Command::Auth { user, password: Password(password) })
            }
            _ => Err(TextError::Login),
        };
    }
    let alone = |command: &'static str| {
        let (topic, more) = split_word(rest.trim_ascii_end());
        if !more.is_empty() {
            return Err(TextError::TooMuch(command));
        }
        topic_of(command, topic)
    };
    if word.eq_ignore_ascii_case(b"GET") {
        Ok(Command::Get { topic: alone("GET")? })
    } else if word.eq_ignore_ascii_case(b"REGISTER") {
        Ok(Command::Register { topic: alone("REGISTER")? })
    } else if word.eq_ignore_ascii_case(b"STATE") {
        Ok(Command::State { topic: alone("STATE")? })
    } else if frame.trim_ascii_end().eq_ignore_ascii_case(b"METRICS") {
        Ok(Command::Metrics)
    } else {
        Err(TextError::UnknownCommand)
    }
}

/// The bytes before the first space, and those after it.
fn split_word(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes.iter().position(|byte| *byte == b' ') {
        Some(at) => (&bytes[..at], &bytes[at + 1..]),
        None => (bytes, &[]),
    }
}

fn topic_of<'a>(command: &'static str, topic: &'a [u8]) -> Result<&'a str, TextError> {
    if topic.is_empty() {
        return Err(TextError::NoTopic(command));
    }
    str::from_utf8(topic).map_err(|_not_utf8| TextError::NotUtf8)
}

/// The reply to a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reply<'a> {
    /// The command succeeded.
    Ok,
    /// The command succeeded and returns this. With an empty payload the reply is `OK `, with a
    /// space.
    Payload(&'a [u8]),
    /// There is no record.
    Empty,
    /// The command failed.
    Err(&'a str),
}

impl<'a> Reply<'a> {
    /// Reads a frame without its length, as clients receive it; `None` if it is not a reply.
    #[must_use]
    pub fn parse(frame: &'a [u8]) -> Option<Self> {
        match split_word(frame) {
            (b"OK", _) if frame.len() == 2 => Some(Self::Ok),
            (b"OK", payload) => Some(Self::Payload(payload)),
            (b"EMPTY", b"") => Some(Self::Empty),
            (b"ERR", message) => str::from_utf8(message).ok().map(Self::Err),
            _ => None,
        }
    }

    /// The frame of the reply.
    ///
    /// # Panics
    /// If the payload has 4 GiB or more, which no record has.
    #[must_use]
    pub fn encode(self) -> Bytes {
        let (word, rest): (&[u8], &[u8]) = match self {
            Self::Ok => (b"OK", b""),
            Self::Payload(payload) => (b"OK ", payload),
            Self::Empty => (b"EMPTY", b""),
            Self::Err(message) => (b"ERR ", message.as_bytes()),
        };
        let length = word.len() + rest.len();
        let mut frame = BytesMut::with_capacity(LENGTH_BYTES + length);
        frame.put_u32_le(u32::try_from(length).expect("an entry is below the frame limit"));
        frame.put_slice(word);
        frame.put_slice(rest);
        frame.freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(frame: &[u8], expected: Result<Command<'_>, TextError>) {
        assert_eq!(parse(frame), expected, "{:?}", String::from_utf8_lossy(frame));
    }

    #[test]
    fn commands_are_parsed() {
        check(b"REGISTER logs", Ok(Command::Register { topic: "logs" }));
        check(b"GET logs", Ok(Command::Get { topic: "logs" }));
        check(b"state logs\n", Ok(Command::State { topic: "logs" }));
        check(b"METRICS", Ok(Command::Metrics));
        check(b"METRICS\r\n", Ok(Command::Metrics));
    }

    #[test]
    fn a_payload_is_kept_byte_for_byte() {
        for payload in [&b"x"[..], b"", b" ", b"  a b\n", b"\0\xff\xfe", b"OK", b"\r\n"] {
            let frame = [b"PUT logs ", payload].concat();
            check(&frame, Ok(Command::Put { topic: "logs", payload }));
        }
        check(b"PUT logs", Ok(Command::Put { topic: "logs", payload: b"" }));
    }

    #[test]
    fn an_invalid_command_is_refused_with_the_reason() {
        check(b"", Err(TextError::UnknownCommand));
        check(b"FETCH logs 0 0", Err(TextError::UnknownCommand));
        check(b"METRICS now", Err(TextError::UnknownCommand));
        check(b"GET", Err(TextError::NoTopic("GET")));
        check(b"GET  logs", Err(TextError::TooMuch("GET")));
        check(b"PUT  payload", Err(TextError::NoTopic("PUT")));
        check(b"REGISTER a b", Err(TextError::TooMuch("REGISTER")));
        check(b"STATE \xff", Err(TextError::NotUtf8));
    }

    #[test]
    fn lengths_are_little_endian_and_limited() {
        assert_eq!(measure(&[5, 0, 0], 10), Ok(Measure::Need(4)));
        assert_eq!(measure(&[5, 0, 0, 0], 10), Ok(Measure::Frame(9)));
        assert_eq!(measure(&[10, 0, 0, 0, b'G'], 10), Ok(Measure::Frame(14)));
        let error = measure(&[11, 0, 0, 0], 10).unwrap_err();
        assert_eq!(error, TextError::TooLarge { bytes: 11, limit: 10 });
        assert!(error.to_string().contains("limit is 10"));
        assert!(measure(&[0xff; 4], 10).is_err());
    }

    #[test]
    fn replies_are_frames() {
        for (reply, text) in [
            (Reply::Ok, &b"OK"[..]),
            (Reply::Payload(b"a\0 b"), b"OK a\0 b"),
            (Reply::Payload(b""), b"OK "),
            (Reply::Empty, b"EMPTY"),
            (Reply::Err("no"), b"ERR no"),
        ] {
            let frame = reply.encode();
            assert_eq!(measure(&frame, 100), Ok(Measure::Frame(frame.len())));
            assert_eq!(frame[4..], *text);
            assert_eq!(Reply::parse(text), Some(reply));
        }
        for other in [&b""[..], b"NO", b"OKAY", b"EMPTY x", b"ERR \xff", b"HTTP/1.1 400"] {
            assert_eq!(Reply::parse(other), None, "{}", other.escape_ascii());
        }
    }

    #[test]
    fn the_first_bytes_identify_the_protocol() {
        for (start, expected) in [
            (&b"\0\0\0\x20\0\x12"[..], Protocol::Kafka), // ApiVersions
            (b"\x0d\0\0\0REG", Protocol::Text),
            (b"\x05\0\0\0GET a", Protocol::Text),
            (b"\0\0\0\x01PUT a", Protocol::Text), // 16 MiB
            (b"GET / HTTP/1.1", Protocol::Http),
            (b"PUT /x", Protocol::Http),
            (b"POST /", Protocol::Http),
            (b"DELETE /", Protocol::Http),
            (b"OPTIONS *", Protocol::Http),
            (b"PRI * HTTP/2", Protocol::Http),
            (b"\x16\x03\x01\x02\x00\x01", Protocol::Tls),
            (b"\x16\x03\x01\x00P\x01", Protocol::Tls), // a short ClientHello
            (b"\x16\x03\x01\x00PUT a", Protocol::Text), // 66,326 bytes
            (b"\x05\0\0\0 GET", Protocol::Unknown),
            (b"\xff\xff\xff\xff\xff\xff", Protocol::Unknown),
            (b"SSH-2.0", Protocol::Unknown),
        ] {
            assert_eq!(sniff(start), Some(expected), "{start:?}");
            assert_eq!(sniff(&start[..4]), None);
        }
        assert_eq!(sniff(b"\x16\x03\x01\x00P"), None, "could be both");
    }
}
