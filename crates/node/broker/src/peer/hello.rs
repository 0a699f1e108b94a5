//! The handshake of the peer port. No request is sent before both ends know each other.
//!
//! Hello and welcome end with the feature level of the sender. Brokers of level 1 do not send it
//! and ignore it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use walrus_metadata::{FeatureLevel, Malformed};
use walrus_raft::Lane;
use walrus_types::{BrokerEpoch, ClusterId, NodeId, StorageId};

/// The version of the peer protocol.
pub(crate) const PROTOCOL: u16 = 2;

/// How a broker identifies itself to others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerIdentity {
    /// `None` until it has joined a cluster.
    pub cluster: Option<ClusterId>,
    pub node: NodeId,
    /// The id in its data directory.
    pub storage: StorageId,
    pub broker_epoch: BrokerEpoch,
    /// The highest feature level that its program supports. Sent in [`Knows`].
    #[serde(skip)]
    pub level: FeatureLevel,
}

/// Follows a hello or a welcome since feature level 2. Later versions may add fields at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Knows {
    level: u16,
}

impl PeerIdentity {
    fn knows(&self) -> Knows {
        Knows { level: self.level.0 }
    }

    /// Adds the feature level from the bytes after a hello or welcome.
    fn with_rest(self, rest: &[u8]) -> Result<Self, Malformed> {
        if rest.is_empty() {
            return Ok(Self { level: FeatureLevel::FIRST, ..self });
        }
        let (Knows { level }, _newer) = postcard::take_from_bytes(rest)?;
        Ok(Self { level: FeatureLevel(level).max(FeatureLevel::FIRST), ..self })
    }
}

/// The first frame of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The first field in every version.
    pub protocol: u16,
    pub from: PeerIdentity,
    #[serde(with = "lane")]
    pub lane: Lane,
}

/// Why a broker's connection is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum HelloRefusal {
    #[error("peer protocol version {given} is not supported: this broker speaks version {ours}")]
    OtherProtocol { ours: u16, given: u16 },
    #[error("wrong cluster: this broker belongs to cluster {ours}, the other one to {given}")]
    OtherCluster { ours: ClusterId, given: ClusterId },
    /// The id is registered with another disk.
    #[error("node {node} is registered with storage {known} but has storage {given}")]
    OtherStorage {
        node: NodeId,
        /// The registered one.
        known: StorageId,
        /// The one of the connecting broker.
        given: StorageId,
    },
    /// The broker was removed from the cluster.
    #[error(
        "node {node} with storage {storage} was removed from the cluster, by an operator or by walrusd recover"
    )]
    Removed { node: NodeId, storage: StorageId },
    #[error("malformed hello: {0}")]
    Malformed(String),
    /// The program is too old for the cluster's feature level. Only sent to brokers that can decode
    /// it: see [`HelloRefusal::old_program`].
    #[error(
        "this cluster uses feature level {needs}, and {node} knows levels up to {knows}: start {node} \
         with the newer walrusd that the other nodes run"
    )]
    OldProgram {
        node: NodeId,
        /// The finalized level of the cluster.
        needs: u16,
        /// The highest level that the broker supports.
        knows: u16,
    },
}

impl HelloRefusal {
    /// Refuses a broker with an old program, in a form that it can decode.
    pub fn old_program(peer: &PeerIdentity, needs: FeatureLevel) -> Self {
        let refusal = Self::OldProgram { node: peer.node, needs: needs.0, knows: peer.level.0 };
        if peer.level == FeatureLevel::FIRST {
            // The released version knows only the variants above; it shows the text of this one.
            return Self::Malformed(refusal.to_string());
        }
        refusal
    }
}

impl Hello {
    pub fn encode(&self) -> Bytes {
        let bytes = postcard::to_vec(&(self, self.from.knows()));
        Bytes::from(bytes.expect("a hello has only plain data"))
    }

    /// Decodes a hello of this protocol version.
    pub fn decode(bytes: &[u8]) -> Result<Self, HelloRefusal> {
        let malformed = |why: Malformed| HelloRefusal::Malformed(why.to_string());
        let (given, _) =
            postcard::take_from_bytes::<u16>(bytes).map_err(|why| malformed(why.into()))?;
        if given != PROTOCOL {
            return Err(HelloRefusal::OtherProtocol { ours: PROTOCOL, given });
        }
        let (hello, rest) =
            postcard::take_from_bytes::<Self>(bytes).map_err(|why| malformed(why.into()))?;
        Ok(Self { from: hello.from.with_rest(rest).map_err(malformed)?, ..hello })
    }
}

/// The response to a hello.
pub(crate) type Welcome = Result<PeerIdentity, HelloRefusal>;

pub(crate) fn encode_welcome(welcome: &Welcome) -> Bytes {
    let bytes = match welcome {
        Ok(here) => postcard::to_vec(&(welcome, here.knows())),
        Err(_) => postcard::to_vec(welcome),
    };
    Bytes::from(bytes.expect("a welcome has only plain data"))
}

pub(crate) fn decode_welcome(bytes: &[u8]) -> Result<Welcome, Malformed> {
    match postcard::take_from_bytes::<Welcome>(bytes)? {
        (Ok(there), rest) => there.with_rest(rest).map(Ok),
        (refused @ Err(_), _) => Ok(refused),
    }
}

mod lane {
    use serde::{Deserialize as _, Deserializer, Serializer, de::Error as _};
    use walrus_raft::Lane;

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for a reference")]
    pub(super) fn serialize<S: Serializer>(lane: &Lane, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u8(match lane {
            Lane::Control => 1,
            Lane::Bulk => 2,
            Lane::Append => 3,
            Lane::Copy => 4,
            Lane::Request => 5,
            Lane::Operator => 6,
        })
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Lane, D::Error> {
        match u8::deserialize(from)? {
            1 => Ok(Lane::Control),
            2 => Ok(Lane::Bulk),
            3 => Ok(Lane::Append),
            4 => Ok(Lane::Copy),
            5 => Ok(Lane::Request),
            6 => Ok(Lane::Operator),
            other => Err(D::Error::custom(format!("no lane has the number {other}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn hello() -> Hello {
        let from = PeerIdentity {
            cluster: Some(ClusterId(Uuid::from_u128(1))),
            node: NodeId(2),
            storage: StorageId(Uuid::from_u128(3)),
            broker_epoch: BrokerEpoch(4),
            level: FeatureLevel(700),
        };
        Hello { protocol: PROTOCOL, from, lane: Lane::Bulk }
    }

    #[test]
    fn a_hello_comes_back_as_it_went_and_no_part_of_it_does() {
        for lane in
            [Lane::Control, Lane::Bulk, Lane::Append, Lane::Copy, Lane::Request, Lane::Operator]
        {
            let hello = Hello { lane, ..hello() };
            assert_eq!(Hello::decode(&hello.encode()), Ok(hello));
        }
        let bytes = hello().encode();
        for cut in (0..bytes.len()).filter(|cut| *cut != released::HELLO.len()) {
            assert!(Hello::decode(&bytes[..cut]).is_err(), "cut at {cut}");
        }
    }

    /// The format of the released version (feature level 1).
    mod released {
        pub(super) const HELLO: &[u8] = &[
            2, // protocol
            1, 16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, // cluster
            4, // node
            16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 3, // storage
            4, // broker_epoch
            2, // lane
        ];

        /// The identity of a hello after a variant number.
        pub(super) fn welcome() -> Vec<u8> {
            [&[0], &HELLO[1..HELLO.len() - 1]].concat()
        }

        /// The released version ignores what follows the value.
        pub(super) fn read<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> T {
            postcard::from_bytes(bytes).unwrap()
        }
    }

    #[test]
    fn both_ends_learn_the_level_of_the_other_and_a_released_node_has_the_first() {
        let newer = hello();
        let first = FeatureLevel::FIRST;
        let old = PeerIdentity { level: first, ..newer.from };
        assert_eq!(Hello::decode(released::HELLO), Ok(Hello { from: old, ..newer }));
        assert_eq!(decode_welcome(&released::welcome()), Ok(Ok(old)));
        assert_eq!(decode_welcome(&encode_welcome(&Ok(newer.from))), Ok(Ok(newer.from)));
        // How the released version decodes ours.
        assert!(newer.encode().starts_with(released::HELLO));
        assert_eq!(released::read::<Hello>(&newer.encode()), Hello { from: old, ..newer });
        let welcome = encode_welcome(&Ok(newer.from));
        assert!(welcome.starts_with(&released::welcome()));
        assert_eq!(released::read::<Welcome>(&welcome), Ok(old));
    }

    #[test]
    fn what_a_later_version_adds_to_the_end_is_ignored() {
        let longer = |bytes: Bytes| [&bytes[..], b"more"].concat();
        assert_eq!(Hello::decode(&longer(hello().encode())), Ok(hello()));
        let from = hello().from;
        assert_eq!(decode_welcome(&longer(encode_welcome(&Ok(from)))), Ok(Ok(from)));
    }

    #[test]
    fn another_version_is_named_whatever_follows() {
        let newer = Hello { protocol: PROTOCOL + 1, ..hello() }.encode();
        let refused = HelloRefusal::OtherProtocol { ours: PROTOCOL, given: PROTOCOL + 1 };
        assert_eq!(Hello::decode(&newer[..1]), Err(refused));
    }

    #[test]
    fn an_old_program_reads_why_it_is_sent_away() {
        let newer = PeerIdentity { level: FeatureLevel(2), ..hello().from };
        let old = PeerIdentity { level: FeatureLevel::FIRST, ..newer };
        let read = |peer: &PeerIdentity| {
            let refusal = HelloRefusal::old_program(peer, FeatureLevel(3));
            released::read::<Welcome>(&encode_welcome(&Err(refusal))).unwrap_err()
        };
        assert!(matches!(read(&newer), HelloRefusal::OldProgram { needs: 3, knows: 2, .. }));
        let HelloRefusal::Malformed(words) = read(&old) else { panic!("it cannot read others") };
        assert!(words.contains("feature level 3") && words.contains("start n2 with"), "{words}");
    }

    #[test]
    fn a_refusal_names_both_ids() {
        let refusal = HelloRefusal::OtherStorage {
            node: NodeId(2),
            known: StorageId(Uuid::from_u128(7)),
            given: StorageId(Uuid::from_u128(8)),
        };
        let back = decode_welcome(&encode_welcome(&Err(refusal.clone()))).unwrap();
        assert_eq!(back, Err(refusal.clone()));
        let text = refusal.to_string();
        for id in [7, 8].map(|id| StorageId(Uuid::from_u128(id)).to_string()) {
            assert!(text.contains(&id), "{text}");
        }
    }
}
