//! Finds out from other nodes that this one was removed.
//!
//! Its own metadata may never say so. The quorum does not wait for a slow node before it expels
//! that node. And nodes that `walrusd recover` has given up can form their old quorum again, and
//! would serve clients beside the recovered cluster.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::{sleep, timeout};
use walrus_broker::peer::{HelloRefusal, Peers};
use walrus_raft::{MetadataNode, RaftPeer};

use crate::bootstrap::{BootstrapError, HINTS_MAX, sent_away};

const ASK_EVERY: Duration = Duration::from_secs(5);

/// Asks these members of the quorum. A removal is final, so one answer is enough.
pub(crate) async fn ask(
    raft: &MetadataNode,
    peers: &Peers,
    which: impl Fn(&RaftPeer) -> bool,
) -> Option<BootstrapError> {
    let members = raft.quorum().members().into_iter().map(|member| member.peer).filter(which);
    let asked = members.map(|peer| timeout(HINTS_MAX, sent_away(peers, [peer].into_iter())));
    let mut refusals = join_all(asked).await.into_iter().flatten().flatten();
    refusals.find(|error| {
        matches!(error, BootstrapError::SentAway { why: HelloRefusal::Removed { .. }, .. })
    })
}

/// Asks the nodes that seem to be down, or all while there is no controller, until one says so.
pub(crate) async fn wait(raft: &MetadataNode, peers: &Peers, is_cut_off: impl Fn() -> bool) {
    loop {
        sleep(ASK_EVERY).await;
        let metadata = raft.state();
        let all = is_cut_off();
        let is_down =
            |peer: &RaftPeer| metadata.node(peer.node).is_some_and(|node| !node.state.serves());
        if ask(raft, peers, |peer| all || is_down(peer)).await.is_some() {
            return;
        }
    }
}
