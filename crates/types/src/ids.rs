//! Ids of nodes, disks, clusters, topics, partitions, segments, operations and plans.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use uuid::Uuid;

use crate::offset::{Epoch, Offset};

/// Kafka's broker id. Printed as `n1`, read from `1` or `n1`.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
#[derive(utoipa::ToSchema)]
pub struct NodeId(pub i32);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

/// A text that is not an id of the expected kind.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{given:?} is not a valid {what}: {expected}")]
pub struct ParseIdError {
    given: String,
    what: &'static str,
    expected: &'static str,
}

impl FromStr for NodeId {
    type Err = ParseIdError;

    fn from_str(given: &str) -> Result<Self, ParseIdError> {
        let digits = given.strip_prefix('n').unwrap_or(given);
        match digits.parse::<i32>() {
            Ok(id) if id >= 0 && !digits.starts_with('+') => Ok(Self(id)),
            _ => Err(ParseIdError {
                given: given.into(),
                what: "node id",
                expected: "use a number from 0 to 2147483647, like 1 or n1",
            }),
        }
    }
}

/// Kafka's directory id, and the node's id in Raft: random, created with the data directory.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
#[derive(utoipa::ToSchema)]
pub struct StorageId(pub Uuid);

/// Kafka's cluster id, printed as Kafka does: 22 characters of URL-safe base64.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ClusterId(pub Uuid);

/// Kafka's topic id, printed as 22 characters of URL-safe base64. A topic that is deleted and
/// created again has a new one.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct TopicId(pub Uuid);

impl TopicId {
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(Uuid::from_bytes(bytes))
    }

    /// Parses an id as it is printed.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        from_base64_url(text).map(Self)
    }
}

impl fmt::Display for StorageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&base64_url(self.0))
    }
}

impl fmt::Display for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&base64_url(self.0))
    }
}

impl ClusterId {
    /// Parses an id as it is printed.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        from_base64_url(text).map(Self)
    }
}

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

fn from_base64_url(text: &str) -> Option<Uuid> {
    let mut bits = 0_u128;
    for (digit, sign) in text.bytes().enumerate() {
        let six = ALPHABET.iter().position(|known| *known == sign)? as u128;
        bits = if digit < 21 { bits << 6 | six } else { bits << 2 | six >> 4 };
    }
    Some(Uuid::from_u128(bits)).filter(|id| base64_url(*id) == text)
}

/// URL-safe base64 without padding (RFC 4648 §5) of the 16 bytes: always 22 characters.
fn base64_url(id: Uuid) -> String {
    let bits = id.as_u128();
    // 128 bits are 21 digits of 6 bits, and 2 bits that are the upper ones of the last digit.
    (0..22)
        .map(|digit| {
            let six = if digit < 21 { bits >> (122 - 6 * digit) } else { bits << 4 };
            char::from(ALPHABET[usize::try_from(six & 63).expect("six bits fit")])
        })
        .collect()
}

/// A partition's number within its topic, from 0.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
#[derive(utoipa::ToSchema)]
pub struct PartitionIndex(pub i32);

impl fmt::Display for PartitionIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// One partition of one topic.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct TopicPartition {
    pub topic: TopicId,
    pub partition: PartitionIndex,
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.topic, self.partition)
    }
}

/// A segment: the records of a partition from offset `base` on, written in one leader epoch.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(
    from = "(TopicPartition, Offset, RevisedEpoch)",
    into = "(TopicPartition, Offset, RevisedEpoch)"
)]
pub struct SegmentId {
    pub partition: TopicPartition,
    /// Its first offset.
    pub base: Offset,
    /// Its number, which is the leader epoch of its records.
    pub epoch: Epoch,
    /// The run of the compaction that wrote it; 0 for a segment as its leader wrote it.
    pub revision: u32,
}

impl SegmentId {
    /// A segment as its leader writes it.
    #[must_use]
    pub const fn original(partition: TopicPartition, base: Offset, epoch: Epoch) -> Self {
        Self { partition, base, epoch, revision: 0 }
    }
}

impl fmt::Display for SegmentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}.{}", self.partition, self.base, self.epoch)?;
        if self.revision > 0 { write!(f, ".r{}", self.revision) } else { Ok(()) }
    }
}

/// Epoch and revision of a segment in messages and in the metadata log: one number, with the revision
/// above the 32 bits of the epoch. Postcard writes numbers without their width, so revision 0 has
/// the same bytes as in versions that know no revisions.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct RevisedEpoch(i64);

impl RevisedEpoch {
    #[must_use]
    pub fn new(epoch: Epoch, revision: u32) -> Self {
        Self((i64::from(revision) << 32).wrapping_add(epoch.0.into()))
    }

    #[must_use]
    pub fn split(self) -> (Epoch, u32) {
        let [.., a, b, c, d] = self.0.to_be_bytes();
        let epoch = i32::from_be_bytes([a, b, c, d]);
        let [a, b, c, d, ..] = self.0.wrapping_sub(epoch.into()).to_be_bytes();
        (Epoch(epoch), u32::from_be_bytes([a, b, c, d]))
    }
}

impl From<SegmentId> for (TopicPartition, Offset, RevisedEpoch) {
    fn from(id: SegmentId) -> Self {
        (id.partition, id.base, RevisedEpoch::new(id.epoch, id.revision))
    }
}

impl From<(TopicPartition, Offset, RevisedEpoch)> for SegmentId {
    fn from((partition, base, epoch): (TopicPartition, Offset, RevisedEpoch)) -> Self {
        let (epoch, revision) = epoch.split();
        Self { partition, base, epoch, revision }
    }
}

/// A replica of a segment: a node with the disk that it had when it got the segment. The same node
/// with another disk is another replica (M2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ReplicaId {
    pub node: NodeId,
    pub storage: StorageId,
}

/// Kafka's broker epoch: it increases with every start of the node.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
#[derive(utoipa::ToSchema)]
#[schema(as = Incarnation)]
pub struct BrokerEpoch(pub u64);

impl fmt::Display for BrokerEpoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A long-running operation of the cluster. The number is the index of its first entry in the
/// metadata log.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
#[derive(utoipa::ToSchema)]
pub struct OperationId(pub u64);

impl fmt::Display for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for OperationId {
    type Err = ParseIdError;

    fn from_str(given: &str) -> Result<Self, ParseIdError> {
        // `parse` alone would also accept a sign.
        if given.bytes().all(|byte| byte.is_ascii_digit())
            && let Ok(number) = given.parse()
        {
            return Ok(Self(number));
        }
        Err(ParseIdError {
            given: given.into(),
            what: "operation id",
            expected: "use a number that walrusctl op list shows",
        })
    }
}

/// A plan that the controller made for an operation: 48 random bits, written as 12 hex digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, utoipa::ToSchema)]
#[schema(value_type = String)]
pub struct PlanId(u64);

impl PlanId {
    const DIGITS: usize = 12;

    /// Uses the low 48 bits.
    pub const fn of(bits: u64) -> Self {
        Self(bits & 0xffff_ffff_ffff)
    }
}

impl fmt::Display for PlanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:0width$x}", self.0, width = Self::DIGITS)
    }
}

impl FromStr for PlanId {
    type Err = ParseIdError;

    fn from_str(given: &str) -> Result<Self, ParseIdError> {
        let fits =
            given.len() == Self::DIGITS && given.bytes().all(|byte| byte.is_ascii_hexdigit());
        if fits && let Ok(number) = u64::from_str_radix(given, 16) {
            return Ok(Self(number));
        }
        Err(ParseIdError {
            given: given.chars().take(40).collect(),
            what: "plan id",
            expected: "use the 12 hex digits that --dry-run shows",
        })
    }
}

impl Serialize for PlanId {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if to.is_human_readable() { to.collect_str(self) } else { to.serialize_u64(self.0) }
    }
}

impl<'de> Deserialize<'de> for PlanId {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        if from.is_human_readable() {
            String::deserialize(from)?.parse().map_err(serde::de::Error::custom)
        } else {
            u64::deserialize(from).map(Self::of)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_printed_with_its_letter_and_read_with_or_without() {
        assert_eq!(NodeId(7).to_string(), "n7");
        for given in ["7", "n7"] {
            assert_eq!(given.parse::<NodeId>(), Ok(NodeId(7)));
        }
        for given in ["", "n", "-1", "n-1", "+1", "7 ", "N7", "99999999999"] {
            assert!(given.parse::<NodeId>().is_err(), "{given:?}");
        }
    }

    #[test]
    fn a_plan_is_twelve_hex_digits_and_an_operation_a_number() {
        assert_eq!(PlanId::of(u64::MAX).to_string(), "ffffffffffff");
        assert_eq!(PlanId::of(0x9c1f).to_string(), "000000009c1f");
        assert_eq!("000000009C1f".parse(), Ok(PlanId::of(0x9c1f)));
        for given in ["", "9c1f", "0000000009c1f", "+00000009c1f", "00000009c1fg"] {
            assert!(given.parse::<PlanId>().is_err(), "{given:?}");
        }
        assert_eq!("42".parse(), Ok(OperationId(42)));
        for given in ["", "+1", "-1", "1 ", "x", "99999999999999999999"] {
            assert!(given.parse::<OperationId>().is_err(), "{given:?}");
        }
    }

    #[test]
    fn ids_are_printed_as_kafka_prints_them() {
        // The vectors follow from RFC 4648: all zeros are all 'A', all ones end in a two-bit digit.
        assert_eq!(ClusterId(Uuid::nil()).to_string(), "A".repeat(22));
        assert_eq!(ClusterId(Uuid::max()).to_string(), format!("{}w", "_".repeat(21)));
        let id = Uuid::from_u128(0x0001_0203_0405_0607_0809_0a0b_0c0d_0e0f);
        assert_eq!(TopicId(id).to_string(), "AAECAwQFBgcICQoLDA0ODw");
    }
}
