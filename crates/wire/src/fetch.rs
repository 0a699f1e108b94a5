//! Encodes the response to Fetch without copying records.
//!
//! All fields except the records are written to a small buffer. The result is a list of slices for
//! one vectored write: parts of that buffer, and the log's own bytes between them. kafka-protocol's
//! encoder would copy each record into a growing buffer (17 to 42 µs for a megabyte). A test
//! encodes random responses with both and compares the bytes.
//!
//! ```text
//!  length · header · throttle · error · session · topics: name, partitions: … ┐ small buffer
//!  records of the first partition                                             ← Bytes of the log
//!  tags of that partition · the next partition …                              ┘ small buffer
//! ```
//!
//! Supports versions 4 to 18. The crate `frontend` decides which records are returned.

use bytes::{BufMut as _, Bytes, BytesMut};
use kafka_protocol::{messages::TopicName, protocol::StrBytes};
use uuid::Uuid;

use crate::response::EncodeError;

/// The first version with compact lengths and tagged fields.
const FLEXIBLE: i16 = 12;
/// The first version that names topics by id alone.
const TOPIC_IDS: i16 = 13;
/// The first version with the addresses of nodes (KIP-951).
const NODE_ENDPOINTS: i16 = 16;
/// The size of a partition without its records, tags and aborted transactions, rounded up.
const PARTITION_BYTES: usize = 64;

/// The response to a Fetch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fetched {
    /// How long the client should wait before its next request.
    pub throttle_time_ms: i32,
    /// An error of the whole request, such as an unknown session. Since version 7.
    pub error_code: i16,
    /// 0 without a session. Since version 7.
    pub session_id: i32,
    /// In the order of the request.
    pub topics: Vec<FetchedTopic>,
    /// The addresses of the nodes in `current_leader`. Since version 16.
    pub node_endpoints: Vec<NodeEndpoint>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FetchedTopic {
    /// For versions up to 12.
    pub name: TopicName,
    /// Since version 13.
    pub id: Uuid,
    /// In the order of the request.
    pub partitions: Vec<FetchedPartition>,
}

/// Numbers are -1 if there is no value, as on the wire.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchedPartition {
    pub index: i32,
    /// 0, or why there are no records.
    pub error_code: i16,
    pub high_watermark: i64,
    /// No transaction is open below this offset.
    pub last_stable_offset: i64,
    /// Since version 5.
    pub log_start_offset: i64,
    /// By offset; `None` unless the client has `isolation.level=read_committed`.
    pub aborted: Option<Vec<Aborted>>,
    /// The node from which the client should read instead, or -1. Since version 11.
    pub preferred_read_replica: i32,
    /// Where the client's log diverges from this one. Since version 12.
    pub diverging_epoch: Option<EpochEnd>,
    /// The leader, for a client that sent the request to another node. Since version 12.
    pub current_leader: Option<Leader>,
    /// Whole batches, in one or more pieces. No pieces encode an empty set, not null: clients treat
    /// these differently.
    pub records: Vec<Bytes>,
}

impl Default for FetchedPartition {
    fn default() -> Self {
        Self {
            index: 0,
            error_code: 0,
            high_watermark: -1,
            last_stable_offset: -1,
            log_start_offset: -1,
            aborted: None,
            preferred_read_replica: -1,
            diverging_epoch: None,
            current_leader: None,
            records: Vec::new(),
        }
    }
}

/// A transaction whose records consumers skip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Aborted {
    pub producer_id: i64,
    /// The first offset of the transaction. It ends at its abort marker.
    pub first_offset: i64,
}

/// A leader epoch and its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochEnd {
    /// The greatest epoch that client and broker have in common.
    pub epoch: i32,
    /// The offset after the last record of the epoch.
    pub end_offset: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leader {
    /// The node id.
    pub id: i32,
    /// The leader epoch.
    pub epoch: i32,
}

/// The address of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeEndpoint {
    pub id: i32,
    pub host: StrBytes,
    pub port: i32,
    pub rack: Option<StrBytes>,
}

/// An encoded response, as pieces to be written in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchReply {
    /// None of the pieces is empty.
    pub frames: Vec<Bytes>,
    /// The total size.
    pub bytes: usize,
}

impl FetchReply {
    /// Encodes `fetched` in a supported `version`.
    ///
    /// # Errors
    /// [`EncodeError`] if the frame would have 2 GiB or more, or if a name does not fit its length
    /// field.
    pub fn encode(
        correlation_id: i32,
        version: i16,
        fetched: &Fetched,
    ) -> Result<Self, EncodeError> {
        let mut writer = Writer::new(version, fetched);
        writer.small.put_i32(0); // The length, known at the end.
        writer.small.put_i32(correlation_id);
        if writer.flexible {
            writer.small.put_u8(0);
        }
        writer.body(fetched)?;
        writer.finish()
    }
}

struct Writer {
    version: i16,
    flexible: bool,
    small: BytesMut,
    /// Records, each with the position in `small` before which it belongs.
    spliced: Vec<(usize, Bytes)>,
    spliced_bytes: usize,
}

impl Writer {
    fn new(version: i16, fetched: &Fetched) -> Self {
        let partitions: usize = fetched.topics.iter().map(|topic| topic.partitions.len()).sum();
        let pieces = fetched.topics.iter().flat_map(|topic| &topic.partitions);
        let pieces = pieces.map(|partition| partition.records.len()).sum();
        let names = fetched.topics.len() * 48;
        Self {
            version,
            flexible: version >= FLEXIBLE,
            small: BytesMut::with_capacity(64 + names + partitions * PARTITION_BYTES),
            spliced: Vec::with_capacity(pieces),
            spliced_bytes: 0,
        }
    }

    fn body(&mut self, fetched: &Fetched) -> Result<(), EncodeError> {
        self.small.put_i32(fetched.throttle_time_ms);
        if self.version >= 7 {
            self.small.put_i16(fetched.error_code);
            self.small.put_i32(fetched.session_id);
        }
        self.count(fetched.topics.len())?;
        for topic in &fetched.topics {
            if self.version >= TOPIC_IDS {
                self.small.put_slice(topic.id.as_bytes());
            } else {
                self.string(topic.name.as_str())?;
            }
            self.count(topic.partitions.len())?;
            for partition in &topic.partitions {
                self.partition(partition)?;
            }
            if self.flexible {
                self.small.put_u8(0);
            }
        }
        if self.flexible {
            self.node_endpoints(&fetched.node_endpoints)?;
        }
        Ok(())
    }

    fn partition(&mut self, partition: &FetchedPartition) -> Result<(), EncodeError> {
        self.small.put_i32(partition.index);
        self.small.put_i16(partition.error_code);
        self.small.put_i64(partition.high_watermark);
        self.small.put_i64(partition.last_stable_offset);
        if self.version >= 5 {
            self.small.put_i64(partition.log_start_offset);
        }
        match &partition.aborted {
            None if self.flexible => self.small.put_u8(0),
            None => self.small.put_i32(-1),
            Some(aborted) => {
                self.count(aborted.len())?;
                for transaction in aborted {
                    self.small.put_i64(transaction.producer_id);
                    self.small.put_i64(transaction.first_offset);
                    if self.flexible {
                        self.small.put_u8(0);
                    }
                }
            }
        }
        if self.version >= 11 {
            self.small.put_i32(partition.preferred_read_replica);
        }
        self.records(&partition.records)?;
        if self.flexible {
            self.partition_tags(partition);
        }
        Ok(())
    }

    fn records(&mut self, records: &[Bytes]) -> Result<(), EncodeError> {
        // Bytes and arrays have lengths of the same form.
        self.count(records.iter().map(Bytes::len).sum())?;
        for piece in records.iter().filter(|piece| !piece.is_empty()) {
            self.spliced_bytes += piece.len();
            self.spliced.push((self.small.len(), piece.clone()));
        }
        Ok(())
    }

    /// These tags have fixed sizes, so no length has to be computed.
    fn partition_tags(&mut self, partition: &FetchedPartition) {
        let FetchedPartition { diverging_epoch, current_leader, .. } = partition;
        let tags = u8::from(diverging_epoch.is_some()) + u8::from(current_leader.is_some());
        self.small.put_u8(tags);
        if let Some(EpochEnd { epoch, end_offset }) = *diverging_epoch {
            self.small.put_slice(&[0, 4 + 8 + 1]);
            self.small.put_i32(epoch);
            self.small.put_i64(end_offset);
            self.small.put_u8(0);
        }
        if let Some(Leader { id, epoch }) = *current_leader {
            self.small.put_slice(&[1, 4 + 4 + 1]);
            self.small.put_i32(id);
            self.small.put_i32(epoch);
            self.small.put_u8(0);
        }
    }

    fn node_endpoints(&mut self, endpoints: &[NodeEndpoint]) -> Result<(), EncodeError> {
        if self.version < NODE_ENDPOINTS || endpoints.is_empty() {
            self.small.put_u8(0);
            return Ok(());
        }
        // The size of the tag precedes its value, so the value is written to another buffer first.
        let outer = std::mem::take(&mut self.small);
        self.count(endpoints.len())?;
        for endpoint in endpoints {
            self.small.put_i32(endpoint.id);
            self.string(&endpoint.host)?;
            self.small.put_i32(endpoint.port);
            match &endpoint.rack {
                Some(rack) => self.string(rack)?,
                None => self.small.put_u8(0),
            }
            self.small.put_u8(0);
        }
        let value = std::mem::replace(&mut self.small, outer);
        self.small.put_slice(&[1, 0]);
        self.varint(u32::try_from(value.len()).map_err(|_too_long| self.too_long("endpoints"))?);
        self.small.put_slice(&value);
        Ok(())
    }

    /// The length of an array or of bytes.
    fn count(&mut self, count: usize) -> Result<(), EncodeError> {
        let count = i32::try_from(count).map_err(|_too_long| self.too_long("an array"))?;
        if self.flexible {
            self.varint(count.cast_unsigned() + 1);
        } else {
            self.small.put_i32(count);
        }
        Ok(())
    }

    fn string(&mut self, text: &str) -> Result<(), EncodeError> {
        let length = i16::try_from(text.len()).map_err(|_too_long| self.too_long("a name"))?;
        if self.flexible {
            self.varint(u32::from(length.cast_unsigned()) + 1);
        } else {
            self.small.put_i16(length);
        }
        self.small.put_slice(text.as_bytes());
        Ok(())
    }

    fn varint(&mut self, mut value: u32) {
        while value >= 0x80 {
            self.small.put_u8(value.to_le_bytes()[0] | 0x80);
            value >>= 7;
        }
        self.small.put_u8(value.to_le_bytes()[0]);
    }

    fn too_long(&self, what: &str) -> EncodeError {
        EncodeError::new(self.version, format!("{what} is too long for its length field"))
    }

    fn finish(mut self) -> Result<FetchReply, EncodeError> {
        let bytes = self.small.len() + self.spliced_bytes;
        let length = i32::try_from(bytes - 4).map_err(|_too_long| self.too_long("the response"))?;
        self.small[..4].copy_from_slice(&length.to_be_bytes());
        let mut small = self.small.freeze();
        let mut frames = Vec::with_capacity(self.spliced.len() * 2 + 1);
        let mut cut = 0;
        for (at, records) in self.spliced {
            if at > cut {
                frames.push(small.split_to(at - cut));
                cut = at;
            }
            frames.push(records);
        }
        if !small.is_empty() {
            frames.push(small);
        }
        debug_assert_eq!(frames.iter().map(Bytes::len).sum::<usize>(), bytes);
        Ok(FetchReply { frames, bytes })
    }
}
