//! The initial state of a world from a seed alone. `playbook/state.rs` has that of a playbook.

use walrus_replication::ProducerTable;
use walrus_types::chance::Chance;

use crate::{
    client::{Client, Consumer},
    disk::Disk,
    first::First,
    node::Node,
    raft::{FirstTopic, node_id, storage},
    rules::Rules,
    trace::Steps,
    world::{Event, World},
};

/// Creates `total` nodes, each with its own clock and disk.
pub(crate) fn nodes(total: usize, rng: &mut Chance) -> Vec<Node> {
    let node = |number| {
        let disk = Disk::new(storage(u64::try_from(number).unwrap()));
        // Two clocks drift apart by less than both margins of a lease allow.
        Node::new(node_id(number), disk, rng.between(960, 1040))
    };
    (1..=total).map(node).collect()
}

impl World {
    pub(crate) fn new(seed: u64, steps: Steps) -> Self {
        let mut rng = Chance::seeded(seed);
        let slots = 3 + rng.index(2);
        let (target, min_insync) = [(3, 2), (3, 2), (3, 2), (3, 3), (2, 1), (2, 2)][rng.index(6)];
        let pipelines = matches!(seed % 16, 5 | 9);
        let rules = Rules {
            loss: [30, 100, 1000][rng.index(3)],
            assigns: seed % 8 == 3,
            pipelines,
            votes: seed % 16 == 6,
            // A leader without a lease may not know all acknowledged batches of a producer. librdkafka
            // treats the resulting error as fatal.
            ignores_leases: rng.one_in(2) && !pipelines,
            fault_ms: [300, 900, 2500][rng.index(3)],
            slower: 1,
        };
        let first = First {
            rules,
            nodes: nodes(slots, &mut rng),
            topics: vec![FirstTopic { name: "t".into(), partitions: 1, target, min_insync }],
            clients: (0..3).map(|id| Client::new(id, 0)).collect(),
            consumers: vec![Consumer::default(); 2],
            playbook: None,
        };
        Self::of(first, rng, steps)
    }

    pub(crate) fn begin(&mut self) {
        let rules = self.rules;
        self.note(|| format!("{rules:?}"));
        for at in 0..self.nodes.len() {
            self.nodes[at].memory.applied = self.raft.len();
            for part in 0..self.raft.chains.len() {
                self.opened(at, self.raft.open(part).seg(), Some(ProducerTable::default()));
            }
            self.start_timers(at);
        }
        for client in 0..self.clients.len() {
            self.after(10, Event::Produce(client));
        }
        for event in [Event::Elect, Event::Consume] {
            self.after(20, event);
        }
        if self.playbook.is_some() {
            self.begin_playbook();
        } else {
            self.after(20, Event::PlannedRoll);
            self.after(20, Event::Fault);
        }
    }

    /// Starts the recurring events of a node.
    pub(crate) fn start_timers(&mut self, at: usize) {
        for event in [Event::Tick(at), Event::Flush(at), Event::Heartbeat(at), Event::Control(at)] {
            self.after(5, event);
        }
        self.after(5, Event::Follow(at));
    }
}
