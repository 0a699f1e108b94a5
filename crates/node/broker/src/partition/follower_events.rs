//! Passes events of the replication streams to the partitions that this broker leads, and closes
//! these partitions when its broker epoch is fenced.

use std::sync::{Arc, Weak};

use walrus_metadata::Metadata;
use walrus_replication::{Refusal, ReplicaId, ReplicaSegment};
use walrus_storage::segment::Segment;
use walrus_types::TopicPartition;

use super::{Attempt, Partition};
use crate::{
    broker::Broker,
    peer::{
        PeerIdentity,
        append::{AnswerMessage, AppendAnswer},
        replication_stream::{FollowerEvents, StreamPeer},
    },
    replica::OwnLeadership,
};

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
        let accepted = answers.iter().filter_map(|message| match &message.answer {
            AppendAnswer::Position(position) => Some(position.sent_at),
            AppendAnswer::Refused { .. } => None,
        });
        if let Some(sent) = accepted.max() {
            broker.lease.append_answered(from.node, sent);
        }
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
