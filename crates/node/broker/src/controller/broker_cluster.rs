//! [`Cluster`] for a running broker.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::{sync::watch, time::timeout};
use tracing::{debug, info};
use walrus_admin_parts::node::FenceCause;
use walrus_config::RepairConfig;
use walrus_controller::{
    liveness::{Fence, FenceReason, Heartbeat},
    seal::Report,
};
use walrus_metadata::{
    Address, Command, Feature, Metadata, Reply, Topic, journal, quorum::MembershipChange,
};
use walrus_raft::{Lane, LeaderAndTerm, MembershipError, ProposeError, RaftId};
use walrus_replication::{Held, ReplicaId, UptimeMs};
use walrus_types::{NodeId, SegmentId, StorageId, TimestampMs};

use crate::{
    Broker,
    controller::{
        balance::roll_reason,
        cluster::{Cluster, Copying, FENCE_MAX, Fencing},
        heartbeat, messages,
        messages::{BeatReply, BeatRequest, Orders},
        term,
    },
    disk,
    nodes::TopicTerms,
    peer::{PeerError, PeerIdentity, Recipient, Subject},
    peer_node as node,
    replica::{
        messages as members,
        messages::{CopyOrder, CopyReply, FenceReply, FenceRequest, RepairOrder, RepairReply},
    },
    runtimes::run_on,
};

/// Timeout for a replica to copy missing records.
const COPY_MAX: Duration = Duration::from_secs(30);
/// How long a broker that stops waits for the next controller.
const HAND_OVER_MAX: Duration = Duration::from_millis(500);
/// Timeout for one response about the progress of a copy.
const REPAIR_MAX: Duration = Duration::from_secs(20);
/// Timeout of a roll request.
const ORDER_MAX: Duration = Duration::from_secs(5);

/// Sends heartbeats, and is the controller while this broker leads the metadata quorum. When the
/// broker stops, leadership is transferred at once.
pub async fn run(broker: Arc<Broker>) {
    let state = Arc::clone(&broker.controller);
    let world = Arc::new(BrokerCluster(Arc::clone(&broker)));
    tokio::select! {
        () = heartbeat::run(Arc::clone(&world)) => {}
        () = term::run(world, state) => {}
        () = broker.draining() => {}
    }
    hand_over(&broker).await;
}

/// Transfers leadership of the metadata quorum to the reachable voter with the least lag.
async fn hand_over(broker: &Broker) {
    let group = broker.raft.quorum();
    let me = RaftId::from(broker.identity.storage);
    if !group.is_leader() {
        return;
    }
    let members = group.members();
    let successors = members.iter().filter(|member| member.votes && member.id != me);
    let undialable = broker.controller.node_reports().undialable;
    let Some(successor) = successors.min_by_key(|member| {
        (undialable.contains(&member.peer.node), member.lag_entries.unwrap_or(u64::MAX))
    }) else {
        return;
    };
    let mut leadership = broker.raft.leadership();
    if let Err(why) = group.transfer(successor.id).await {
        debug!(%why, "cannot transfer leadership of the metadata quorum; the quorum elects a leader");
        return;
    }
    let led =
        timeout(HAND_OVER_MAX, leadership.wait_for(|now| !now.is_self && now.leader.is_some()));
    if matches!(led.await, Ok(Ok(_))) {
        info!(to = %successor.peer.node, "another node is now the controller");
    }
}

struct BrokerCluster(Arc<Broker>);

impl BrokerCluster {
    fn address_of(&self, node: NodeId) -> Result<(Address, StorageId), PeerError> {
        let metadata = self.0.metadata();
        let known = metadata
            .node(node)
            .ok_or_else(|| PeerError::Failed(format!("broker {node} is not in the cluster")))?;
        Ok((known.addresses.peer.clone(), known.storage))
    }

    async fn ask(
        &self,
        node: NodeId,
        lane: Lane,
        subject: Subject,
        body: Bytes,
        limit: Duration,
    ) -> Result<Bytes, PeerError> {
        let (at, storage) = self.address_of(node)?;
        let to = Recipient { host: &at.host, port: at.port, storage: Some(storage) };
        let asked = self.0.peers.ask(to, lane, subject, body, limit).await;
        Ok(asked?.1)
    }

    /// Carries out a request to this broker itself, on the runtime of its partitions.
    async fn here<F>(&self, work: impl FnOnce(Arc<Broker>) -> F) -> F::Output
    where
        F: Future<Output: Send> + Send + 'static,
    {
        run_on(&self.0.peers.runtimes().data, work(Arc::clone(&self.0))).await
    }

    fn identity(&self) -> PeerIdentity {
        self.0.peers.me()
    }
}

impl Cluster for BrokerCluster {
    fn me(&self) -> ReplicaId {
        ReplicaId { node: self.0.identity.node, storage: self.0.identity.storage }
    }

    fn uptime(&self) -> UptimeMs {
        self.0.clock.uptime()
    }

    fn now(&self) -> TimestampMs {
        self.0.clock.now()
    }

    fn views(&self) -> watch::Receiver<Arc<Metadata>> {
        self.0.raft.watch()
    }

    fn leadership(&self) -> watch::Receiver<LeaderAndTerm> {
        self.0.raft.leadership()
    }

    fn terms_of(&self, topic: &Arc<Topic>) -> TopicTerms {
        self.0.terms_of(topic)
    }

    fn repair_config(&self) -> RepairConfig {
        self.0.settings().config.repair
    }

    async fn propose(&self, command: Command) -> Result<Reply, ProposeError> {
        self.0.raft.propose(&command).await
    }

    async fn note_fence(&self, Fence { node, broker_epoch, why }: Fence) {
        if !self.0.metadata().features().allows(Feature::Reasons) {
            return;
        }
        let cause = match why {
            FenceReason::ProcessGone => FenceCause::ProcessGone,
            FenceReason::Silent { .. } => FenceCause::Silent,
            FenceReason::StuckFlush { .. } => FenceCause::FlushHangs,
            FenceReason::Unreachable => FenceCause::Unreachable,
        };
        let note = journal::Value {
            of: journal::Subject::Fence(node, broker_epoch),
            name: node.to_string(),
            key: cause.into(),
            old: None,
            new: Some(why.to_string()),
        };
        if let Err(why) = self.0.raft.propose(&Command::Note(vec![note])).await {
            debug!(%node, %why, "the reason of a fence is not in the journal");
        }
    }

    async fn fence(
        &self,
        node: NodeId,
        fencing: Fencing,
    ) -> Result<Vec<(SegmentId, Report)>, PeerError> {
        let Fencing { fenced, index, segments } = fencing;
        let request = FenceRequest { fenced, index, segments };
        let reply: FenceReply = if node == self.0.identity.node {
            self.here(|broker| async move { broker.replicas.fence(request).await }).await?
        } else {
            let body = members::encode(&request);
            members::decode_reply(
                &self.ask(node, Lane::Control, Subject::Fence, body, FENCE_MAX).await?,
            )?
        };
        Ok(reply.reports)
    }

    async fn copy(&self, copying: Copying) -> Result<Option<Held>, PeerError> {
        let Copying { segment, from_member, to_member, from, to } = copying;
        let (at, _storage) = self.address_of(from_member.node)?;
        let order = CopyOrder {
            segment,
            from_member,
            from_addr: (at.host, at.port),
            to_storage: to_member.storage,
            from,
            to,
        };
        let reply: CopyReply = if to_member.node == self.0.identity.node {
            self.here(|broker| async move { broker.replicas.copy(order).await }).await?
        } else {
            let body = members::encode(&order);
            members::decode_reply(
                &self.ask(to_member.node, Lane::Copy, Subject::Copy, body, COPY_MAX).await?,
            )?
        };
        Ok(reply.held)
    }

    async fn repair(&self, node: NodeId, order: RepairOrder) -> Result<RepairReply, PeerError> {
        if node == self.0.identity.node {
            return self.here(|broker| async move { broker.replicas.repair(order).await }).await;
        }
        let body = members::encode(&order);
        members::decode_reply(&self.ask(node, Lane::Copy, Subject::Repair, body, REPAIR_MAX).await?)
    }

    async fn order(&self, node: NodeId, orders: Orders) -> Result<(), PeerError> {
        if node == self.0.identity.node {
            self.here(|broker| async move { carry_out(&broker, orders).await }).await;
            return Ok(());
        }
        let answer = self
            .ask(node, Lane::Control, Subject::Roll, messages::encode(&orders), ORDER_MAX)
            .await?;
        if answer.is_empty() {
            Err(PeerError::not_ready("the broker is still starting"))
        } else {
            Ok(())
        }
    }

    async fn is_refused(&self, at: Address) -> bool {
        self.0.peers.is_refused(&at.host, at.port).await
    }

    fn has_connection_from(&self, storage: StorageId) -> bool {
        self.0.peers.routes.has_control_connection(storage)
    }

    async fn beat(&self, leader: RaftId) -> Result<BeatReply, PeerError> {
        let broker = &self.0;
        let stats = broker.store.stats();
        let flush_age = broker.flush_age();
        let reserve = broker.config.storage.disk_reserve_bytes;
        let now = broker.clock.uptime();
        let metadata = broker.metadata();
        let others = metadata.serving_except(broker.identity.node);
        let beat = Heartbeat {
            broker_epoch: broker.identity.broker_epoch,
            applied: metadata.applied(),
            flush_age_ms: u64::try_from(flush_age.as_millis()).unwrap_or(u64::MAX),
            unreachable: broker
                .leader_context()
                .unreached(others.map(|(id, node)| (*id, node.broker_epoch))),
            is_leaving: broker.controller.is_leaving(),
            disk_full: broker.controller.disk_is_full(stats.room_bytes, reserve, now),
            wall_clock: Some(broker.clock.known()),
            dials: broker.controller.dials(),
        };
        let lag = broker.controller.tell_lag(now, || {
            broker.partitions().all().iter().filter_map(|partition| partition.laggards()).collect()
        });
        let load = broker
            .controller
            .report_load(now, || (broker.partitions().all(), disk::fullness(&broker.store)));
        let request = BeatRequest { node: broker.identity.node, beat, lag, load };
        if StorageId::from(leader) == broker.identity.storage {
            let me = self.identity();
            let answer = broker.controller.heartbeat(me, &request.encode(me.level)).await;
            return BeatReply::decode(&answer, me.level);
        }
        let members = broker.raft.quorum().members();
        let known = members.into_iter().find(|member| member.id == leader);
        let unknown = || PeerError::not_ready("the leader of the metadata quorum is unknown");
        let peer = known.ok_or_else(unknown)?.peer;
        let storage = Some(StorageId::from(leader));
        let recipient = Recipient { host: &peer.host, port: peer.port, storage };
        let body = |to: PeerIdentity| request.encode(to.level);
        let asked = broker
            .peers
            .ask_in_form(recipient, Lane::Control, Subject::Heartbeat, body, heartbeat::BEAT_MAX)
            .await;
        let (peer, answer) = asked?;
        BeatReply::decode(&answer, peer.level)
    }

    fn beat_answered(&self, sent: UptimeMs, reply: &BeatReply) {
        let from_another = reply.controller != Some(self.0.identity.node);
        if from_another && let Some(clock) = reply.clock {
            self.0.time.heard(clock);
        }
        self.0.controller.answered(reply);
        self.0.lease.beat_answered(reply.term, sent, reply.answer, self.0.clock.uptime());
    }

    fn quorum_age_ms(&self) -> Option<u64> {
        let age = self.0.raft.quorum().quorum_ack_age()?;
        Some(u64::try_from(age.as_millis()).unwrap_or(u64::MAX))
    }

    async fn caught_up(&self, term: u64) -> bool {
        self.0.raft.quorum().caught_up(term).await.is_ok()
    }

    fn leader_is_gone(&self) {
        self.0.raft.quorum().leader_is_gone();
    }

    fn elect(&self) {
        self.0.raft.quorum().elect();
    }

    fn members(&self) -> Vec<walrus_raft::QuorumMember> {
        self.0.raft.quorum().members()
    }

    async fn change_membership(&self, change: MembershipChange) -> Result<(), MembershipError> {
        let group = self.0.raft.quorum();
        match change {
            MembershipChange::Promote(member) => group.promote(member.into()).await,
            MembershipChange::Demote(member) => group.demote(member.into()).await,
            MembershipChange::Swap { voter, learner } => {
                group.swap(voter.into(), learner.into()).await
            }
            MembershipChange::Expel(member) => group.remove(member.into()).await,
            MembershipChange::HandOver(to) => group.transfer(to.into()).await,
        }
    }
}

/// Asks the leader of partitions to roll them, for the controller or an operator.
///
/// # Errors
/// The broker cannot be reached or is still starting.
pub async fn order(broker: &Arc<Broker>, node: NodeId, orders: Orders) -> Result<(), PeerError> {
    BrokerCluster(Arc::clone(broker)).order(node, orders).await
}

/// Handles roll requests of the controller.
#[derive(Debug)]
pub struct RollHandler(pub std::sync::Weak<Broker>);

impl node::RollRequests for RollHandler {
    fn order(&self, from: PeerIdentity, bytes: Bytes) -> BoxFuture<'static, Bytes> {
        let broker = self.0.upgrade();
        Box::pin(async move {
            match (broker, messages::decode::<Orders>(&bytes)) {
                (Some(broker), Ok(orders)) => {
                    // Partitions may have to be loaded first; the controller does not wait for
                    // that.
                    tokio::spawn(async move { carry_out(&broker, orders).await });
                    messages::encode(&true)
                }
                (_, Err(why)) => {
                    tracing::warn!(peer = %from.node, %why, "cannot decode a roll request");
                    Bytes::new()
                }
                (None, Ok(_)) => Bytes::new(),
            }
        })
    }
}

async fn carry_out(broker: &Arc<Broker>, orders: Orders) {
    for order in orders.0 {
        let reason = roll_reason(order.reason);
        let begun = broker.order_roll(order.partition, order.epoch, reason, order.placement).await;
        debug!(partition = %order.partition, %reason, begun, "roll requested by the controller");
    }
}
