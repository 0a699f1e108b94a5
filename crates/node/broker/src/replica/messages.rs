//! Requests from the controller to replicas, and between replicas. Encoded with postcard; a read
//! returns batches as they are stored.
//!
//! `peer/append.rs` has the appends of a leader.

use bytes::{BufMut as _, Bytes, BytesMut};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tracing::debug;
use walrus_controller::seal::Report;
use walrus_metadata::{Digest, Malformed};
use walrus_replication::{Held, ReplicaId, Writer};
use walrus_types::{Offset, SegmentId, StorageId};

use crate::peer::PeerError;

/// Host and port of a broker's peer port.
pub type PeerAddress = (String, u16);

/// A broker epoch is fenced: its appends must be refused from now on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceRequest {
    /// The fence includes all earlier epochs of this broker.
    pub fenced: Writer,
    /// The metadata index of the fence, which the receiver must have applied.
    pub index: u64,
    /// The segments to report.
    pub segments: Vec<SegmentId>,
}

/// The fence and everything accepted before it are durable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceReply {
    /// In the order of the request.
    pub reports: Vec<(SegmentId, Report)>,
}

/// Asks a replica of a fenced segment to copy `[from, to)` from another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyOrder {
    pub segment: SegmentId,
    /// The replica that has the records.
    pub from_member: ReplicaId,
    pub from_addr: PeerAddress,
    /// The disk that should get them.
    pub to_storage: StorageId,
    /// The log end offset of the receiver, as the controller knows it.
    pub from: Offset,
    /// The log end offset to reach.
    pub to: Offset,
}

/// The reply to a [`CopyOrder`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyReply {
    /// What is durable now; `None` when the replica cannot vote on the end of the segment.
    pub held: Option<Held>,
}

/// Asks a broker to copy a sealed segment, in order to become a replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepairOrder {
    pub segment: SegmentId,
    /// The disk that should get it.
    pub to_storage: StorageId,
    /// The metadata index that the request is based on.
    pub index: u64,
    /// Replicas to copy from, in this order.
    pub sources: Vec<ReplicaId>,
    /// The average rate limit.
    pub bytes_per_second: u64,
}

/// The reply to a [`RepairOrder`], which is repeated until the copy is complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RepairReply {
    /// The copy is in progress.
    UnderWay,
    /// The copy is durable and was verified.
    Whole {
        bytes: u64,
        /// The checksum of all bytes.
        digest: Digest,
    },
}

/// Asks for whole batches of a segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadRequest {
    pub segment: SegmentId,
    /// The disk that should have them.
    pub storage: StorageId,
    /// The first batch returned contains this offset.
    pub from: Offset,
    /// Exclusive.
    pub to: Offset,
    /// The size limit; the first batch may be larger.
    pub bytes_max: u32,
}

/// Asks for the producer state at the end of a sealed segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducersRequest {
    pub segment: SegmentId,
    /// The disk that should have it.
    pub storage: StorageId,
}

/// A read request between brokers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wanted {
    Batches(ReadRequest),
    /// In the format of `ProducerTable::encode`.
    Producers(ProducersRequest),
}

pub fn encode(message: &impl Serialize) -> Bytes {
    Bytes::from(postcard::to_vec(message).expect("a message has only plain data"))
}

/// Reads what [`encode`] wrote.
///
/// # Errors
/// [`PeerError::NotReady`] for an empty response, otherwise [`PeerError::Failed`].
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, PeerError> {
    if bytes.is_empty() {
        return Err(PeerError::not_ready("the broker is not ready yet"));
    }
    let message = postcard::from_bytes(bytes).map_err(Malformed::from);
    message.map_err(|why| PeerError::Failed(format!("malformed: {why}")))
}

/// The bytes of a reply: none for [`PeerError::NotReady`].
pub(super) fn encode_reply<T: Serialize>(reply: Result<T, PeerError>) -> Bytes {
    match reply {
        Err(PeerError::NotReady(why)) => not_ready(&why),
        reply => encode(&reply.map_err(|why| why.to_string())),
    }
}

/// Reads what [`encode_reply`] wrote.
///
/// # Errors
/// The error of the other broker, or that the bytes are not a reply.
pub fn decode_reply<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, PeerError> {
    decode::<Result<T, String>>(bytes)?.map_err(PeerError::Failed)
}

/// The reply to a read: one byte, then the bytes or an error text. Empty for
/// [`PeerError::NotReady`].
pub(super) fn encode_found(found: &Result<Bytes, PeerError>) -> Bytes {
    let (code, rest) = match found {
        Ok(bytes) => (0, bytes.clone()),
        Err(PeerError::NotReady(why)) => return not_ready(why),
        Err(why) => (1, why.to_string().into()),
    };
    let mut out = BytesMut::with_capacity(1 + rest.len());
    out.put_u8(code);
    out.extend_from_slice(&rest);
    out.freeze()
}

/// Reads what [`encode_found`] wrote.
///
/// # Errors
/// The error of the other broker, or that the bytes are not a reply.
pub fn decode_found(bytes: &Bytes) -> Result<Bytes, PeerError> {
    match bytes.first() {
        Some(0) => Ok(bytes.slice(1..)),
        Some(1) => Err(PeerError::Failed(String::from_utf8_lossy(&bytes[1..]).into_owned())),
        Some(_) => Err(PeerError::failed("malformed response to a read")),
        None => Err(PeerError::not_ready("the broker is not ready yet")),
    }
}

/// The sender only learns that it should try again, so the reason is logged here.
fn not_ready(why: &str) -> Bytes {
    debug!(why, "a request of another broker cannot be served yet");
    Bytes::new()
}

#[cfg(test)]
mod tests {
    use walrus_types::{BrokerEpoch, NodeId};

    use super::*;

    #[test]
    fn requests_come_back_as_they_went_and_no_part_of_one_does() {
        let fenced = Writer { node: NodeId(3), broker_epoch: BrokerEpoch(4) };
        let request = FenceRequest { fenced, index: 99, segments: vec![SegmentId::default(); 2] };
        let bytes = encode(&request);
        assert_eq!(decode(&bytes), Ok(request));
        for cut in 0..bytes.len() {
            assert!(decode::<FenceRequest>(&bytes[..cut]).is_err(), "cut at {cut}");
        }
        let reply = FenceReply { reports: vec![(SegmentId::default(), Report::NoReplica)] };
        assert_eq!(decode_reply(&encode_reply(Ok(reply.clone()))), Ok(reply));
        let refused: Result<FenceReply, PeerError> = Err(PeerError::failed("still leads"));
        assert_eq!(decode_reply(&encode_reply(refused.clone())), refused);
    }

    #[test]
    fn reports_keep_the_numbers_that_released_nodes_send() {
        for (report, number) in [(Report::Sealed, 3_u8), (Report::Error, 4), (Report::NoReplica, 5)]
        {
            assert_eq!(postcard::to_vec(&report).unwrap(), [number], "{report:?}");
        }
    }

    /// The released version also takes a response without bytes for an error.
    #[test]
    fn a_broker_that_is_not_ready_sends_no_bytes_and_is_asked_again() {
        let busy = || PeerError::not_ready("the store is busy");
        let reply = encode_reply::<FenceReply>(Err(busy()));
        let found = encode_found(&Err(busy()));
        assert!(reply.is_empty() && found.is_empty());
        assert!(matches!(decode_reply::<FenceReply>(&reply), Err(PeerError::NotReady(_))));
        assert!(matches!(decode_found(&found), Err(PeerError::NotReady(_))));
    }

    #[test]
    fn what_was_read_is_told_apart_from_why_nothing_was() {
        for found in
            [Ok(Bytes::from_static(b"batches")), Ok(Bytes::new()), Err(PeerError::failed("gone"))]
        {
            assert_eq!(decode_found(&encode_found(&found)), found);
        }
        assert!(decode_found(&Bytes::from_static(&[7])).is_err());
    }
}
