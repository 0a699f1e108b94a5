//! What `cluster.replace-lost-disk` adds to the search for a cluster.
//!
//! Before an empty node joins, it claims its id. The cluster removes the node that had this id, or
//! says what speaks against that: `walrus_operator::operations::replacement` decides. The node keeps
//! nothing about the claim on disk, so it can be killed at any time.
//!
//! With this setting nobody looks at an empty disk before the node starts. So the node also takes
//! more care before it creates a cluster: all nodes of `--peers` may have lost their disks, while
//! nodes that joined later still run.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::join_all;
use walrus_admin_api::LastResort;
use walrus_broker::{
    peer::{HelloRefusal, PeerIdentity, PeerTls, Peers},
    peer_node::{self, Claim, JoinError, PeerNode, Visit},
};
use walrus_config::{ClusterConfig, HostPort};
use walrus_metadata::Feature;
use walrus_raft::RaftPeer;
use walrus_types::NodeId;

use super::{BootstrapError, Look};

/// The delay between two claims, each of which makes a node count its replicas.
pub(super) const CLAIM_AGAIN: Duration = Duration::from_secs(1);
/// How long a node listens for an existing cluster before it creates one. Nodes connect to a member
/// that is down every five seconds.
const LISTEN_FOR: Duration = Duration::from_secs(12);
/// A cluster counts as existing for this long after one of its nodes has connected.
const VISIT_COUNTS_FOR: Duration = Duration::from_secs(60);
/// The id under which a claim is sent. No node can have it. The cluster rejects a connection under
/// the claimed id, and would take its end for the end of the node that has this id.
const GUEST: NodeId = NodeId(-1);

/// The state of a node that may replace another one.
#[derive(Debug)]
pub struct Replacement {
    guest: Arc<Peers>,
    port: Arc<PeerNode>,
    /// Since when nothing else has kept this node from creating a cluster.
    listening_since: Option<Instant>,
}

impl Replacement {
    pub fn new(me: PeerIdentity, tls: Option<Arc<PeerTls>>, port: Arc<PeerNode>) -> Self {
        let guest = Peers::with_tls(PeerIdentity { node: GUEST, cluster: None, ..me }, tls);
        Self { guest, port, listening_since: None }
    }

    /// One attempt to get a cluster.
    pub(super) async fn look(
        &mut self,
        config: &ClusterConfig,
        peers: &Peers,
        me: &RaftPeer,
    ) -> Result<Look, BootstrapError> {
        let listening_since = self.listening_since.take().unwrap_or_else(Instant::now);
        if let Err(why) = self.claim(config, me).await {
            return Ok(Look::Waits(format!("this node has no data, and cannot join yet: {why}")));
        }
        match super::look(config, peers, me).await {
            Ok(Look::Founds(level)) => {
                self.listening_since = Some(listening_since);
                let obstacle = self.reason_not_to_found(listening_since);
                Ok(obstacle.map_or(Look::Founds(level), Look::Waits))
            }
            Err(BootstrapError::SentAway { at, why: why @ HelloRefusal::OtherStorage { .. } }) => {
                Ok(Look::Waits(format!(
                    "the node at {at} rejects this one: {why}; its version may be too old to \
                     replace a lost disk; next: walrusctl node remove {}",
                    me.node.0
                )))
            }
            other => other,
        }
    }

    /// Succeeds if the id is free, or if no node that could free it responds.
    async fn claim(&self, config: &ClusterConfig, me: &RaftPeer) -> Result<(), String> {
        let named: Vec<&HostPort> = config.join.iter().chain(&config.peers).collect();
        let greetings = named.iter().map(|at| self.guest.greet(at.host.as_str(), at.port));
        let (met, at_own_address) =
            tokio::join!(join_all(greetings), self.guest.greet(&me.host, me.port));
        let has_address =
            at_own_address.is_ok_and(|there| there.storage == self.guest.me().storage);
        let claim = Claim { peer: me.clone(), has_address };

        let mut refusal = None;
        let mut failure = None;
        for (at, met) in named.into_iter().zip(met) {
            let can_answer = met.is_ok_and(|there| {
                there.cluster.is_some() && there.level.knows(Feature::Replacements)
            });
            if !can_answer {
                continue;
            }
            // A node that is cut off refuses too, so the others are still asked.
            match peer_node::claim(&self.guest, (at.host.as_str(), at.port), claim.clone()).await {
                Ok(_cluster) => return Ok(()),
                Err(JoinError::Refused(why)) => refusal = refusal.or(Some(why)),
                Err(JoinError::NoAnswer(why)) => failure = failure.or(Some(why)),
                Err(JoinError::NoCluster) => {
                    failure = Some(format!(
                        "the node at {at} is still starting, or has no metadata quorum; {}",
                        LastResort::recover()
                    ));
                }
            }
        }
        refusal.or(failure).map_or(Ok(()), Err)
    }

    fn reason_not_to_found(&self, listening_since: Instant) -> Option<String> {
        let visit = self.port.last_visit().filter(|visit| visit.at.elapsed() < VISIT_COUNTS_FOR);
        if let Some(Visit { node, cluster, .. }) = visit {
            return Some(format!(
                "{node} of cluster {cluster} connects to this address, so this node creates no \
                 second cluster; next: name {node} in --join; for a new cluster, stop the old \
                 nodes; {}",
                LastResort::recover()
            ));
        }
        (listening_since.elapsed() < LISTEN_FOR).then(|| {
            format!(
                "listening for {} s for the nodes of an existing cluster before creating one, \
                 because cluster.replace-lost-disk is set",
                LISTEN_FOR.as_secs()
            )
        })
    }
}
