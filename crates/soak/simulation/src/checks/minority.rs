//! The ways in which a minority of the nodes is down, and the time that a failover may take then.

use std::{rc::Rc, sync::Arc, time::Duration};

use futures::future::join_all;
use walrus_machines::DriveFaults;
use walrus_metadata::Metadata;
use walrus_types::NodeId;

use crate::{
    faults::isolation,
    layers::{Laid, Layer},
    node::{Guard, Node, Paused},
    run::Run,
    scenario::faults::Direction,
};

/// A seal waits this long for replicas that do not respond (rule M4).
const SEAL_WAITS: Duration = Duration::from_millis(500);
/// A node that receives nothing is heard until its connections time out.
const UNCONFIRMED_MAX: Duration = Duration::from_secs(4);
/// A node is fenced when a flush has taken this long (docs/disks.md).
const FLUSH_MAX: Duration = Duration::from_secs(2);
/// The same, if a partition cannot continue without the node.
const NEEDED_FLUSH_MAX: Duration = Duration::from_secs(30);
/// This is longer than any run.
const HANGS_FOR: Duration = Duration::from_secs(100_000);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trouble {
    Killed,
    Paused,
    /// Clients still reach the nodes.
    Isolated(Direction),
    HangingDrive,
}

/// Its nodes are down until it is dropped.
pub(super) struct Minority<'a> {
    run: &'a Run,
    nodes: Vec<Rc<Node>>,
    pub(super) trouble: Trouble,
    _killed: Vec<Guard>,
    _paused: Vec<Paused>,
    _laid: Laid<'a>,
}

impl Trouble {
    pub(super) const DRAWN: [Self; 8] = [
        Self::Killed,
        Self::Paused,
        Self::Paused,
        Self::Isolated(Direction::Both),
        Self::Isolated(Direction::Outgoing),
        Self::Isolated(Direction::Incoming),
        Self::HangingDrive,
        Self::HangingDrive,
    ];
}

impl<'a> Minority<'a> {
    pub(super) fn strike(run: &'a Run, nodes: Vec<Rc<Node>>, trouble: Trouble) -> Self {
        let mut killed = Vec::new();
        let mut paused = Vec::new();
        let mut layers = Vec::new();
        match trouble {
            Trouble::Killed => killed.extend(nodes.iter().map(|node| node.kill())),
            Trouble::Paused => paused.extend(nodes.iter().map(Node::pause)),
            Trouble::Isolated(direction) => layers = isolation(&run.cluster, &nodes, direction),
            Trouble::HangingDrive => {
                let faults = DriveFaults { delay: HANGS_FOR, ..DriveFaults::default() };
                for node in &nodes {
                    layers.push(Layer::Drive { machine: node.machine.clone(), faults });
                }
            }
        }
        let laid = run.layers.lay(layers);
        Self { run, nodes, trouble, _killed: killed, _paused: paused, _laid: laid }
    }

    fn has(&self, id: NodeId) -> bool {
        self.nodes.iter().any(|node| node.id == id)
    }

    /// The other nodes, as far as they run.
    pub(super) fn survivors(&self) -> Vec<Rc<Node>> {
        let mut nodes = self.run.cluster.nodes();
        nodes.retain(|node| node.is_running() && !self.has(node.id));
        nodes
    }

    /// The newest metadata of the survivors. A node with a hanging drive could delay the answer.
    pub(super) async fn metadata(&self) -> Option<Arc<Metadata>> {
        let nodes = self.survivors();
        let looks = nodes
            .iter()
            .map(|node| node.inspect(|operator| async move { operator.broker.metadata() }));
        join_all(looks).await.into_iter().flatten().max_by_key(|metadata| metadata.applied())
    }

    /// The time after which the survivors lead, if none of them has to wait because of its fences.
    pub(super) fn failover_max(&self, metadata: &Metadata) -> Duration {
        let lease = self.setting("failover.lease-ms", 1000);
        // The voters miss a controller after three timeouts, and their first election may be a tie.
        let elections = 2 * 3 * self.setting("failover.election-timeout-ms", 300);
        // A new controller waits for a lease, and a node that is cut off keeps its clients for two.
        let silence = elections + 2 * lease + SEAL_WAITS;
        match self.trouble {
            Trouble::Isolated(Direction::Incoming) => UNCONFIRMED_MAX + silence,
            Trouble::HangingDrive if self.is_needed(metadata) => NEEDED_FLUSH_MAX + silence,
            Trouble::HangingDrive => FLUSH_MAX + silence,
            Trouble::Killed | Trouble::Paused | Trouble::Isolated(_) => silence,
        }
    }

    /// Whether an open segment cannot be sealed without these nodes.
    fn is_needed(&self, metadata: &Metadata) -> bool {
        metadata.partitions().any(|(_, chain)| {
            let open = chain.open();
            open.write_quorum == 1 && open.replicas.iter().any(|replica| self.has(replica.node))
        })
    }

    fn setting(&self, name: &str, default_ms: u64) -> Duration {
        let value = self.run.cluster.plan.settings.get(name);
        let ms = value.map_or(default_ms, |value| value.parse().expect("it is in milliseconds"));
        Duration::from_millis(ms)
    }
}
