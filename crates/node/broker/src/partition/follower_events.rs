//! Passes events of the replication streams to the partitions that this broker leads, and closes
//! these partitions when its broker epoch is fenced.

use std::{
    ops::Range,
    sync::{Arc, Weak},
    time::Duration,
};

use tracing::{info, warn};
use walrus_metadata::Metadata;
use walrus_replication::{Refusal, ReplicaId, ReplicaSegment};
use walrus_storage::segment::Segment;
use walrus_types::TopicPartition;

use super::{Attempt, Partition};
use crate::{
    broker::Broker,
    nodes::is_alone,
    peer::{
        PeerIdentity,
        append::{AnswerMessage, AppendAnswer},
        replication_stream::{FollowerEvents, StreamPeer},
    },
    replica::OwnLeadership,
};

/// Interval of the probes while no controller answers.
const PROBE_EVERY: Duration = Duration::from_millis(150);
/// A controller without an answer for this time counts as silent.
const SILENT_MS: u64 = 300;
/// Voters flush before they answer, so there is no controller while most of their disks hang. If
/// the disk of this broker hangs too, that is assumed to be the reason: nobody else leads, and
/// clients wait here. A longer hang is a problem of this broker alone.
const DISK_HANGS: Range<Duration> = Duration::from_millis(500)..Duration::from_secs(30);

/// Passes events of followers and of the local replicas to the partitions that a broker leads.
///
/// The broker owns the senders of these events, so this refers to it weakly. Events that arrive
/// after the broker is dropped are ignored.
#[derive(Debug)]
pub struct LeaderEvents(Weak<Broker>);

impl LeaderEvents {
    /// The receiver of events for the partitions of `broker`.
    pub fn of(broker: &Arc<Broker>) -> Arc<Self> {
        Arc::new(Self(Arc::downgrade(broker)))
    }
}

fn member(peer: &PeerIdentity) -> ReplicaId {
    ReplicaId { node: peer.node, storage: peer.storage }
}

/// The led partitions that use this connection to their followers.
fn partitions_on(broker: &Broker, connection: usize) -> Vec<Arc<Partition>> {
    let mut partitions = broker.partitions().all();
    partitions.retain(|partition| broker.streams.connection_of(partition.id()) == connection);
    partitions
}

impl FollowerEvents for LeaderEvents {
    fn connected(&self, to: PeerIdentity, connection: usize) {
        let Some(broker) = self.0.upgrade() else { return };
        // Noted first, so that a partition that is being opened sees the connection.
        broker.leader_context().connected(member(&to), connection);
        for partition in partitions_on(&broker, connection) {
            partition.connected(member(&to));
        }
    }

    fn disconnected(&self, to: PeerIdentity, connection: usize) {
        let Some(broker) = self.0.upgrade() else { return };
        broker.leader_context().disconnected(member(&to), connection);
        for partition in partitions_on(&broker, connection) {
            partition.disconnected(member(&to));
        }
    }

    fn answered(&self, from: PeerIdentity, answers: Vec<AnswerMessage>) {
        let Some(broker) = self.0.upgrade() else { return };
        for AnswerMessage { partition, answer } in answers {
            let Some(partition) = broker.partitions().loaded(partition) else { continue };
            partition.answered(&from, &answer);
            if let AppendAnswer::Refused { epoch, refusal: Refusal::Malformed, .. } = answer
                && let Some(why) = partition.report_malformed(from.node, epoch)
            {
                broker.note_failure(partition.id(), Attempt::Commit, &why);
            }
        }
    }
}

impl OwnLeadership for LeaderEvents {
    fn stop_leading(&self) -> Vec<(TopicPartition, ReplicaSegment, Arc<Segment>)> {
        let Some(broker) = self.0.upgrade() else { return Vec::new() };
        broker.lease.set_fenced("a controller that seals its segments");
        let led = broker.partitions().all();
        let stopped = led.iter().filter_map(|partition| {
            let (replica, segment) = partition.fenced()?;
            Some((partition.id(), replica, segment))
        });
        stopped.collect()
    }
}

/// Whether this broker has lost contact with the cluster. Others may have fenced it, so what it
/// knows about leaders may be old, and clients must not rely on it.
pub fn is_cut_off(broker: &Broker) -> bool {
    let since_contact_ms = broker.lease.since_contact_ms(broker.clock.uptime());
    since_contact_ms >= broker.controller.times.cut_off_ms() && !is_alone(&broker.metadata())
}

/// While no controller answers, probes the followers of all led partitions: their answers then
/// extend the leases, also of idle partitions (L6). Without any contact, fails waiting requests.
pub async fn probe(broker: Arc<Broker>) {
    let mut ticks = tokio::time::interval(PROBE_EVERY);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut was_cut_off = false;
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = broker.draining() => return,
        }
        // A single broker sends no heartbeats, so its controller always seems silent. It has no
        // followers to probe.
        let is_single = is_alone(&broker.metadata());
        if !is_single && broker.lease.since_extended_ms(broker.clock.uptime()) >= SILENT_MS {
            broker.partitions().all().iter().for_each(Partition::probe);
        }
        let now = broker.clock.uptime();
        // A single broker is always in contact with its cluster.
        if is_single || DISK_HANGS.contains(&broker.flush_age()) {
            broker.lease.contacted(now);
        }
        let cut_off = is_cut_off(&broker);
        if cut_off {
            broker.partitions().all().iter().for_each(|partition| partition.fail_waiting(now));
        }
        match (was_cut_off, cut_off) {
            (false, true) => warn!(
                "no contact with a controller: rejecting clients so that they look for another leader"
            ),
            (true, false) => info!("contact with the controller restored"),
            _ => {}
        }
        was_cut_off = cut_off;
    }
}

/// The other brokers of the cluster, for [`ReplicationStreams`](crate::peer::ReplicationStreams).
pub fn peers(metadata: &Metadata, me: walrus_types::NodeId) -> Vec<StreamPeer> {
    let others = metadata
        .nodes()
        .iter()
        .filter(|(id, node)| **id != me && node.state != walrus_metadata::NodeState::Removed);
    others
        .map(|(id, node)| StreamPeer {
            node: *id,
            storage: node.storage,
            host: node.addresses.peer.host.clone(),
            port: node.addresses.peer.port,
        })
        .collect()
}
