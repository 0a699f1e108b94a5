//! Detects clients that connect to the peer port by mistake. The log names each client once, with
//! the correct setting; the client itself only sees that the connection is closed.

use std::{collections::BTreeSet, net::SocketAddr};

use parking_lot::Mutex;
use tracing::warn;
use walrus_wire::text::{Protocol, sniff};

/// Bytes to inspect: the first request of a Kafka client has its client id there.
pub(super) const FIRST_BYTES: usize = 128;
/// Clients to remember; more are not logged.
const REMEMBERED_MAX: usize = 1_000;

/// The clients that were logged.
#[derive(Debug, Default)]
pub(super) struct MisdirectedClients(Mutex<BTreeSet<(std::net::IpAddr, String)>>);

impl MisdirectedClients {
    /// Whether these first bytes come from a client. Logs each client once.
    pub(super) fn note(&self, first: &[u8], address: SocketAddr) -> bool {
        let Some(who) = recognise(first) else { return false };
        let mut named = self.0.lock();
        if named.len() < REMEMBERED_MAX && named.insert((address.ip(), who.clone())) {
            warn!(
                %address,
                "{who} connected to the peer port, which is for nodes, and is rejected; next: \
                 give it an address of the client port (--client-port)"
            );
        }
        true
    }
}

/// The kind of client, by its first bytes; `None` for a broker, or when it is unclear.
fn recognise(first: &[u8]) -> Option<String> {
    /// The frame kind of a broker's hello. A Kafka request has its API key there.
    const HELLO: u8 = 1;
    if first.get(4) == Some(&HELLO) {
        return None;
    }
    match sniff(first)? {
        Protocol::Kafka => Some(match client_id(first) {
            Some(client_id) => format!("the Kafka client {client_id:?}"),
            None => "a Kafka client".into(),
        }),
        Protocol::Text => Some("a client of the text protocol".into()),
        Protocol::Http => Some("an HTTP client".into()),
        Protocol::Tls => Some("a TLS client".into()),
        Protocol::Unknown => None,
    }
}

/// The client id of a Kafka request follows length, API key, version and correlation id.
fn client_id(first: &[u8]) -> Option<&str> {
    let (length, rest) = first.get(12..)?.split_first_chunk::<2>()?;
    let length = usize::try_from(i16::from_be_bytes(*length)).ok()?;
    std::str::from_utf8(rest.get(..length)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_speaks_to_the_peer_port_is_recognised() {
        let kafka = b"\0\0\0\x20\0\x12\0\x03\0\0\0\x01\0\x03app\0";
        for (first, who) in [
            (&kafka[..], Some("the Kafka client \"app\"")),
            (&kafka[..13], Some("a Kafka client")),
            (b"\0\0\0\x20\0\x12\0\x03\0\0\0\x01\xff\xff\0", Some("a Kafka client")),
            (b"GET / HTTP/1.1\r\n", Some("an HTTP client")),
            (b"\x16\x03\x01\x02\0\x01\0", Some("a TLS client")),
            (b"\x04\0\0\0PUT t x", Some("a client of the text protocol")),
            // A broker's hello, and too few bytes to tell.
            (b"\0\0\0\x40\x01\0\0\0\0\0", None),
            (b"\0\0\0", None),
        ] {
            assert_eq!(recognise(first).as_deref(), who, "{first:?}");
        }
    }

    #[test]
    fn a_client_is_refused_every_time() {
        let strangers = MisdirectedClients::default();
        let address = SocketAddr::from(([127, 0, 0, 1], 9));
        for _ in 0..2 {
            assert!(strangers.note(b"GET / HTTP/1.1\r\n", address));
        }
        assert_eq!(strangers.0.lock().len(), 1);
    }
}
