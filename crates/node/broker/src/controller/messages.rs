//! Messages between brokers and the controller: one postcard value per frame.
//!
//! Fields of a later feature level follow the released message as a second value. It is sent only
//! to brokers that know the level; from others the defaults are used.

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use walrus_controller::{
    liveness::{Answer, Heartbeat},
    placement::Fullness,
};
use walrus_metadata::{Feature, FeatureLevel, Malformed, Placement, Reason};
use walrus_replication::isr::{LagReport, Published};
use walrus_types::{Epoch, NodeId, TimestampMs, TopicPartition};

use crate::{nodes::Loads, peer::PeerError};

/// A heartbeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeatRequest {
    pub node: NodeId,
    pub beat: Heartbeat,
    /// Lagging followers of the partitions that the broker leads.
    pub lag: LagReport,
    /// From time to time. Follows [`BeatFacts`] with [`Feature::BeatLoads`].
    #[serde(skip)]
    pub load: Option<LoadReport>,
}

/// What the balance needs to know of a broker and of the partitions that it leads.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LoadReport {
    /// Those with producers without idempotence.
    pub unsequenced: Vec<TopicPartition>,
    /// Bytes since the last report.
    pub written: Vec<(TopicPartition, u64)>,
    pub fullness: Fullness,
}

/// The reply to a heartbeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeatReply {
    /// Whether the lease is extended.
    pub answer: Answer,
    /// The Raft term of the controller.
    pub term: u64,
    /// `None` when the receiver is not the controller.
    pub controller: Option<NodeId>,
    /// Brokers without heartbeats, and for how many milliseconds.
    pub silent: Vec<(NodeId, u64)>,
    /// Brokers that reported that they cannot reach others.
    pub unreachable: Vec<(NodeId, Vec<NodeId>)>,
    /// Lagging followers of all partitions.
    pub lag: Published,
    /// Brokers with full disks. Sent in [`ReplyFacts`].
    #[serde(skip)]
    pub full_disks: Vec<NodeId>,
    /// The controller's time. Sent in [`ReplyFacts`].
    #[serde(skip)]
    pub clock: Option<TimestampMs>,
    /// Follows [`ReplyFacts`] with [`Feature::BeatLoads`].
    #[serde(skip)]
    pub loads: Loads,
    /// Brokers to which most others cannot open a new connection. Follows the loads with
    /// [`Feature::BeatDials`].
    #[serde(skip)]
    pub undialable: Vec<NodeId>,
}

/// Follows a heartbeat with [`Feature::BeatDisksAndClocks`].
#[derive(Debug, Default, Serialize, Deserialize)]
struct BeatFacts {
    disk_full: bool,
    wall_clock: Option<TimestampMs>,
}

/// Follows a reply with [`Feature::BeatDisksAndClocks`].
#[derive(Debug, Default, Serialize, Deserialize)]
struct ReplyFacts {
    full_disks: Vec<NodeId>,
    clock: Option<TimestampMs>,
}

impl BeatRequest {
    /// Encodes for a controller with that feature level.
    pub fn encode(&self, to: FeatureLevel) -> Bytes {
        let Heartbeat { disk_full, wall_clock, .. } = self.beat;
        let facts = BeatFacts { disk_full, wall_clock };
        encode_with(self, &facts, &self.load, &self.beat.dials, to)
    }

    /// Decodes a heartbeat of a broker with that feature level.
    pub fn decode(bytes: &[u8], from: FeatureLevel) -> Result<Self, PeerError> {
        let (mut request, facts, load, dials) = decode_with::<Self, BeatFacts, _, _>(bytes, from)?;
        request.beat.dials = dials;
        (request.beat.disk_full, request.beat.wall_clock) = (facts.disk_full, facts.wall_clock);
        Ok(Self { load, ..request })
    }
}

impl BeatReply {
    /// Encodes for a broker with that feature level.
    pub fn encode(&self, to: FeatureLevel) -> Bytes {
        let facts = ReplyFacts { full_disks: self.full_disks.clone(), clock: self.clock };
        encode_with(self, &facts, &self.loads, &self.undialable, to)
    }

    /// Decodes a reply of a controller with that feature level.
    pub fn decode(bytes: &[u8], from: FeatureLevel) -> Result<Self, PeerError> {
        let (reply, ReplyFacts { full_disks, clock }, loads, undialable) =
            decode_with::<Self, _, _, _>(bytes, from)?;
        Ok(Self { full_disks, clock, loads, undialable, ..reply })
    }
}

/// Appends what the receiver knows.
fn encode_with(
    message: &impl Serialize,
    facts: &impl Serialize,
    loads: &impl Serialize,
    dials: &impl Serialize,
    to: FeatureLevel,
) -> Bytes {
    if to.knows(Feature::BeatDials) {
        encode(&(message, facts, loads, dials))
    } else if to.knows(Feature::BeatLoads) {
        encode(&(message, facts, loads))
    } else if to.knows(Feature::BeatDisksAndClocks) {
        encode(&(message, facts))
    } else {
        encode(message)
    }
}

fn decode_with<T, F, L, D>(bytes: &[u8], from: FeatureLevel) -> Result<(T, F, L, D), PeerError>
where
    T: DeserializeOwned,
    F: DeserializeOwned + Default,
    L: DeserializeOwned + Default,
    D: DeserializeOwned + Default,
{
    if from.knows(Feature::BeatDials) {
        decode(bytes)
    } else if from.knows(Feature::BeatLoads) {
        decode(bytes).map(|(message, facts, loads)| (message, facts, loads, D::default()))
    } else if from.knows(Feature::BeatDisksAndClocks) {
        decode(bytes).map(|(message, facts)| (message, facts, L::default(), D::default()))
    } else {
        decode(bytes).map(|message| (message, F::default(), L::default(), D::default()))
    }
}

/// A roll that the controller requests from a leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    pub partition: TopicPartition,
    /// The epoch of the segment to roll; any other segment is left alone.
    pub epoch: Epoch,
    pub reason: Reason,
    /// The replicas of the next segment.
    pub placement: Placement,
}

/// Roll requests to one leader.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Orders(pub Vec<Order>);

pub fn encode<T: Serialize>(message: &T) -> Bytes {
    Bytes::from(postcard::to_vec(message).expect("a message has only plain data"))
}

pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, PeerError> {
    if bytes.is_empty() {
        // A broker that is starting answers with an empty frame; no message is empty.
        return Err(PeerError::not_ready("the broker is still starting"));
    }
    match postcard::take_from_bytes(bytes).map_err(Malformed::from) {
        Ok((message, [])) => Ok(message),
        Ok((_, rest)) => {
            Err(PeerError::Failed(format!("malformed: {} bytes too many", rest.len())))
        }
        Err(why) => Err(PeerError::Failed(format!("malformed: {why}"))),
    }
}

#[cfg(test)]
mod tests {
    use walrus_controller::liveness::Dial;
    use walrus_replication::isr::{Edition, OutOfSync};
    use walrus_types::BrokerEpoch;

    use super::*;

    fn edition() -> Edition {
        Edition { term: 3, number: 1 }
    }

    fn laggards() -> Vec<OutOfSync> {
        let partition = TopicPartition::default();
        vec![OutOfSync { partition, epoch: Epoch(7), replicas: vec![NodeId(3)] }]
    }

    fn request() -> BeatRequest {
        let beat = Heartbeat {
            broker_epoch: BrokerEpoch(7),
            applied: 300,
            flush_age_ms: 2,
            unreachable: vec![NodeId(3)],
            is_leaving: true,
            disk_full: true,
            wall_clock: Some(TimestampMs(64)),
            dials: Some(vec![Dial { node: NodeId(3), broker_epoch: BrokerEpoch(1), works: false }]),
        };
        let lag = LagReport { version: 4, list: Some(laggards()), edition: edition() };
        BeatRequest {
            node: NodeId(2),
            beat,
            lag,
            load: Some(LoadReport {
                written: vec![(TopicPartition::default(), 7)],
                ..LoadReport::default()
            }),
        }
    }

    fn reply() -> BeatReply {
        BeatReply {
            answer: Answer::Withheld,
            term: 3,
            controller: Some(NodeId(1)),
            silent: vec![(NodeId(3), 1200)],
            unreachable: vec![(NodeId(2), vec![NodeId(3)])],
            lag: Published { version: 4, edition: edition(), list: Some(laggards()) },
            full_disks: vec![NodeId(2)],
            clock: Some(TimestampMs(65)),
            loads: [(NodeId(2), (Fullness::Tight, 7))].into(),
            undialable: vec![NodeId(3)],
        }
    }

    /// The messages above as the released version (feature level 1) writes and reads them.
    mod released {
        pub(super) const REQUEST: &[u8] = &[
            4, 7, 172, 2, 2, 1, 6, 1, // node, epoch, applied, flush, unreachable, leaving
            4, 1, 1, // version and length of the list
            16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 14, 1, 6, // who lags
            3, 1, // edition
        ];
        pub(super) const REPLY: &[u8] = &[
            2, 3, 1, 2, 1, 6, 176, 9, 1, 4, 1, 6, // answer to unreachable
            4, 3, 1, 1, 1, // version, edition and length of the list
            16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 14, 1, 6, // who lags
        ];
    }

    #[test]
    fn a_released_node_gets_and_sends_its_own_form_and_the_defaults_stand_for_the_rest() {
        let first = FeatureLevel::FIRST;
        assert_eq!(request().encode(first), released::REQUEST);
        let mut plain = request();
        plain.load = None;
        plain.beat.dials = None;
        let second = [released::REQUEST, &[1, 1, 128, 1]].concat();
        assert_eq!(request().encode(FeatureLevel(2)), second);
        assert_eq!(BeatRequest::decode(&second, FeatureLevel(2)), Ok(plain.clone()));
        (plain.beat.disk_full, plain.beat.wall_clock) = (false, None);
        assert_eq!(BeatRequest::decode(released::REQUEST, first), Ok(plain));
        assert_eq!(reply().encode(first), released::REPLY);
        let plain = BeatReply {
            full_disks: vec![],
            clock: None,
            loads: Loads::new(),
            undialable: vec![],
            ..reply()
        };
        assert_eq!(BeatReply::decode(released::REPLY, first), Ok(plain));
    }

    #[test]
    fn a_node_of_level_3_gets_no_dials() {
        let third = FeatureLevel(3);
        let facts = BeatFacts { disk_full: true, wall_clock: Some(TimestampMs(64)) };
        assert_eq!(request().encode(third), encode(&(request(), facts, request().load)));
        let facts = ReplyFacts { full_disks: reply().full_disks, clock: reply().clock };
        assert_eq!(reply().encode(third), encode(&(reply(), facts, reply().loads)));
    }

    #[test]
    fn a_message_comes_back_as_it_went_and_no_part_of_it_does() {
        let newest = Feature::BeatDials.since();
        assert_eq!(BeatRequest::decode(&request().encode(newest), newest), Ok(request()));
        assert_eq!(BeatReply::decode(&reply().encode(newest), newest), Ok(reply()));
        for level in [FeatureLevel::FIRST, FeatureLevel(2), FeatureLevel(3), newest] {
            no_part_is_read(&request().encode(level), |bytes| BeatRequest::decode(bytes, level));
            no_part_is_read(&reply().encode(level), |bytes| BeatReply::decode(bytes, level));
        }
    }
    fn no_part_is_read<T>(bytes: &[u8], read: impl Fn(&[u8]) -> Result<T, PeerError>) {
        for cut in 0..bytes.len() {
            assert!(read(&bytes[..cut]).is_err(), "cut at {cut}");
        }
        assert!(read(&[bytes, &[0]].concat()).is_err());
    }
}
