//! Keeps a consumer in its group, with the classic protocol or with the consumer protocol (KIP-848).

use std::{collections::BTreeSet, time::Duration};

use bytes::{Buf as _, Bytes};
use tokio::time::Instant;
use walrus_types::TopicId;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        ConsumerGroupHeartbeatRequest, ConsumerProtocolAssignment, ConsumerProtocolSubscription,
        GroupId, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest,
        SyncGroupRequest, consumer_group_heartbeat_request::TopicPartitions,
        consumer_protocol_assignment::TopicPartition, join_group_request::JoinGroupRequestProtocol,
        sync_group_request::SyncGroupRequestAssignment,
    },
    protocol::{Decodable as _, Encodable},
};

use super::{
    connection::{text, topic_name},
    error::Error,
    offsets::Committer,
    session::{Session, Target},
};
use crate::scenario::{Topic, workloads::GroupProtocol};

const CLASSIC_SESSION_MS: i32 = 6_000;
const CLASSIC_BEAT_EVERY: Duration = Duration::from_secs(1);
const REBALANCE_MS: i32 = 8_000;
/// The responses to JoinGroup and SyncGroup wait for other members.
const JOIN_MAX: Duration = Duration::from_secs(13);
/// A member gives up its partitions after this time without a heartbeat, as librdkafka does.
const SILENCE_MAX: Duration = Duration::from_secs(10);
const PROTOCOL_TYPE: &str = "consumer";
const ASSIGNOR: &str = "roundrobin";
const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;

pub(super) struct Membership<'a> {
    pub(super) committer: Committer,
    protocol: GroupProtocol,
    topic: &'a Topic,
    /// It is known as soon as the member has had partitions by the consumer protocol.
    topic_id: TopicId,
    must_join: bool,
    /// Whether the last heartbeat had no error, so that the next one may omit the subscription.
    is_in_step: bool,
    heard_at: Instant,
    beat_at: Instant,
}

/// What has become of the partitions of a member.
pub(super) enum Change {
    None,
    /// It commits those that it gives up, and continues with these.
    Assigned(BTreeSet<i32>),
    /// Other members may have them already.
    Lost,
}

impl<'a> Membership<'a> {
    pub(super) fn new(session: &mut Session, protocol: GroupProtocol, topic: &'a Topic) -> Self {
        let mut committer = Committer::outside(&session.name);
        if protocol == GroupProtocol::Consumer {
            committer.member = format!("{:016x}", session.random.draw());
        }
        Self {
            committer,
            protocol,
            topic,
            topic_id: TopicId::default(),
            must_join: true,
            is_in_step: false,
            heard_at: Instant::now(),
            beat_at: Instant::now(),
        }
    }

    /// Joins, or sends a heartbeat if one is due. `owned` are the partitions that the member has.
    pub(super) async fn keep_up(
        &mut self,
        session: &mut Session,
        owned: &BTreeSet<i32>,
    ) -> Result<Change, Error> {
        if Instant::now() < self.beat_at {
            return Ok(Change::None);
        }
        let answered = match self.protocol {
            GroupProtocol::Classic if self.must_join => self.join(session).await,
            GroupProtocol::Classic => self.classic_heartbeat(session).await,
            GroupProtocol::Consumer => self.consumer_heartbeat(session, owned).await,
        };
        self.is_in_step = answered.is_ok();
        let why = match answered {
            Ok(change) => {
                self.heard_at = Instant::now();
                return Ok(change);
            }
            Err(why) => why,
        };
        let change = match why.code() {
            Some(ResponseError::RebalanceInProgress) => Change::Assigned(BTreeSet::new()),
            Some(ResponseError::IllegalGeneration | ResponseError::FencedMemberEpoch) => {
                Change::Lost
            }
            Some(ResponseError::UnknownMemberId) => {
                if self.protocol == GroupProtocol::Classic {
                    self.committer.member.clear();
                }
                Change::Lost
            }
            _ => {
                session.back_off(why.clone()).await?;
                if self.heard_at.elapsed() < SILENCE_MAX {
                    return Ok(Change::None);
                }
                Change::Lost
            }
        };
        session.run.note_trouble(&session.name, why);
        self.must_join = true;
        Ok(change)
    }

    /// Leaves the group. It tries once, because the session ends by itself too.
    pub(super) async fn leave(&self, session: &mut Session) -> Result<(), Error> {
        let target = Target::Group(&self.committer.group);
        let member = text(&self.committer.member);
        let code = match self.protocol {
            GroupProtocol::Classic if member.is_empty() => return Ok(()),
            GroupProtocol::Classic => {
                let request = LeaveGroupRequest::default()
                    .with_group_id(self.group_id())
                    .with_member_id(member);
                session.ask(target, 2, &request).await.map(|response| response.error_code)
            }
            GroupProtocol::Consumer => {
                let request = ConsumerGroupHeartbeatRequest::default()
                    .with_group_id(self.group_id())
                    .with_member_id(member)
                    .with_member_epoch(LEAVE_EPOCH);
                session.ask(target, 1, &request).await.map(|response| response.error_code)
            }
        };
        match code.and_then(|code| Error::check(code, self.about("leaving"))) {
            Err(why) if !why.is_outdated_member() => session.tolerate(why),
            _ => Ok(()),
        }
    }

    async fn consumer_heartbeat(
        &mut self,
        session: &mut Session,
        owned: &BTreeSet<i32>,
    ) -> Result<Change, Error> {
        let mut topics = Vec::new();
        if !owned.is_empty() {
            let topic = TopicPartitions::default().with_topic_id(self.topic_id.0);
            topics.push(topic.with_partitions(owned.iter().copied().collect()));
        }
        let mut request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(self.group_id())
            .with_member_id(text(&self.committer.member))
            .with_member_epoch(if self.must_join { JOIN_EPOCH } else { self.committer.epoch })
            .with_topic_partitions(Some(topics));
        if !self.is_in_step {
            request.rebalance_timeout_ms = REBALANCE_MS;
            request.subscribed_topic_names = Some(vec![topic_name(&self.topic.name)]);
        }
        let response = session.ask(Target::Group(&self.committer.group), 1, &request).await?;
        Error::check(response.error_code, self.about("ConsumerGroupHeartbeat"))?;
        self.must_join = false;
        self.committer.epoch = response.member_epoch;
        if let Some(assignment) = response.assignment {
            let mut assigned = BTreeSet::new();
            for topic in assignment.topic_partitions {
                self.topic_id = TopicId(topic.topic_id);
                assigned.extend(topic.partitions);
            }
            // The next heartbeat stays due, because it acknowledges the assignment.
            if assigned != *owned {
                return Ok(Change::Assigned(assigned));
            }
        }
        let interval_ms = response.heartbeat_interval_ms.unsigned_abs();
        self.beat_at = Instant::now() + Duration::from_millis(interval_ms.into());
        Ok(Change::None)
    }

    async fn classic_heartbeat(&mut self, session: &mut Session) -> Result<Change, Error> {
        let request = HeartbeatRequest::default()
            .with_group_id(self.group_id())
            .with_member_id(text(&self.committer.member))
            .with_generation_id(self.committer.epoch);
        let response = session.ask(Target::Group(&self.committer.group), 4, &request).await?;
        Error::check(response.error_code, self.about("Heartbeat"))?;
        self.beat_at = Instant::now() + CLASSIC_BEAT_EVERY;
        Ok(Change::None)
    }

    async fn join(&mut self, session: &mut Session) -> Result<Change, Error> {
        let subscription =
            ConsumerProtocolSubscription::default().with_topics(vec![text(&self.topic.name)]);
        let protocol = JoinGroupRequestProtocol::default()
            .with_name(text(ASSIGNOR))
            .with_metadata(with_version(&subscription));
        let request = JoinGroupRequest::default()
            .with_group_id(self.group_id())
            .with_member_id(text(&self.committer.member))
            .with_session_timeout_ms(CLASSIC_SESSION_MS)
            .with_rebalance_timeout_ms(REBALANCE_MS)
            .with_protocol_type(text(PROTOCOL_TYPE))
            .with_protocols(vec![protocol]);
        let node = session.find(Target::Group(&self.committer.group)).await?;
        let joined = session.ask_node(node, 7, request, JOIN_MAX).await?;
        if joined.error_code == ResponseError::MemberIdRequired.code() {
            self.committer.member = joined.member_id.to_string();
            return Ok(Change::None);
        }
        Error::check(joined.error_code, self.about("JoinGroup"))?;
        self.committer.member = joined.member_id.to_string();
        self.committer.epoch = joined.generation_id;
        let request = SyncGroupRequest::default()
            .with_group_id(self.group_id())
            .with_member_id(joined.member_id.clone())
            .with_generation_id(joined.generation_id)
            .with_protocol_type(Some(text(PROTOCOL_TYPE)))
            .with_protocol_name(Some(text(ASSIGNOR)))
            .with_assignments(self.assign(&joined));
        let synced = session.ask_node(node, 5, request, JOIN_MAX).await?;
        Error::check(synced.error_code, self.about("SyncGroup"))?;
        let assigned = partitions_in(synced.assignment).ok_or_else(|| {
            Error::Invalid(format!(
                "{}: no leader has sent that assignment",
                self.about("SyncGroup")
            ))
        })?;
        self.must_join = false;
        self.beat_at = Instant::now() + CLASSIC_BEAT_EVERY;
        Ok(Change::Assigned(assigned))
    }

    /// The assignments of the members. Only the response to the leader lists any.
    fn assign(&self, joined: &JoinGroupResponse) -> Vec<SyncGroupRequestAssignment> {
        let mut assignments = Vec::new();
        for (rank, member) in joined.members.iter().enumerate() {
            let partitions = (0..self.topic.partitions).skip(rank).step_by(joined.members.len());
            let topic = TopicPartition::default()
                .with_topic(topic_name(&self.topic.name))
                .with_partitions(partitions.collect());
            let assigned =
                ConsumerProtocolAssignment::default().with_assigned_partitions(vec![topic]);
            let assignment = SyncGroupRequestAssignment::default()
                .with_member_id(member.member_id.clone())
                .with_assignment(with_version(&assigned));
            assignments.push(assignment);
        }
        assignments
    }

    fn group_id(&self) -> GroupId {
        GroupId(text(&self.committer.group))
    }

    fn about(&self, request: &str) -> String {
        format!("{request} of member {:?} of {}", self.committer.member, self.committer.group)
    }
}

/// A subscription or an assignment of version 0, which begins with that number.
fn with_version(message: &impl Encodable) -> Bytes {
    let mut bytes = 0_i16.to_be_bytes().to_vec();
    message.encode(&mut bytes, 0).expect("the message has only fields of version 0");
    bytes.into()
}

fn partitions_in(mut assignment: Bytes) -> Option<BTreeSet<i32>> {
    let version = assignment.try_get_i16().ok()?;
    let assignment = ConsumerProtocolAssignment::decode(&mut assignment, version).ok()?;
    Some(assignment.assigned_partitions.into_iter().flat_map(|topic| topic.partitions).collect())
}
