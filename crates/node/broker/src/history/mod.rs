//! Notices when the disks of this node have gone back in time, and is the witness for other nodes.
//! `walrus_controller::history` has the rule.
//!
//! ```text
//!  keep.rs       raises this node's mark while it writes, and saves it in all its directories
//!  exchange.rs   compares marks with other nodes, and lets an unproven metadata log catch up
//!  prove.rs      waits until unproven replicas are complete
//! ```
//!
//! Each voter exchanges notes with every node, so the work grows with the number of nodes and not
//! with its square. A node that learns of a set-back saves its doubt and restarts within its process.
//! So all that an unproven node has to do happens at a start.

mod exchange;
mod keep;
pub(crate) mod prove;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};
use tracing::warn;
use uuid::Uuid;
use walrus_controller::history::{Mark, MarkComparison, Past};
use walrus_host::{random, spawn_blocking};
use walrus_raft::{Gate, Quorum, RaftPeer, Standing};
use walrus_types::{BrokerEpoch, ClusterId, NodeId, ReplicaId, StorageId};

pub use self::exchange::NoProvenMajority;
use crate::{
    data_dir::marks::{Doubt, Marks},
    disks::Disks,
    peer::Peers,
};

/// The interval at which a node that writes raises its mark, and at which witnesses save marks.
const TICK: Duration = Duration::from_millis(500);
/// A stop waits this long for a write of the marks.
const CLOSE_MAX: Duration = Duration::from_secs(5);

/// What [`History::open`] needs.
#[derive(Debug)]
pub struct HistoryParts {
    pub me: ReplicaId,
    pub cluster: ClusterId,
    pub broker_epoch: BrokerEpoch,
    /// The directory of the node.
    pub dir: PathBuf,
    /// What that directory had at the start.
    pub marks: Option<Marks>,
    /// Why this start has set the metadata log aside, if it has.
    pub damage: Option<String>,
    pub disks: Arc<Disks>,
    pub quorum: Quorum,
    pub gate: Arc<Gate>,
    pub peers: Arc<Peers>,
}

/// Why the node cannot continue in this broker epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Halt {
    /// It has saved a new doubt, for this reason.
    Restart(String),
    /// Another process runs with a copy of this data directory, at the address that the cluster knows.
    Twin(RaftPeer),
    /// It cannot save a doubt.
    Failed(String),
}

/// A node that has something to prove.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unproven {
    pub node: NodeId,
    pub doubt: Doubt,
}

/// The marks of this node, and those that it remembers of others.
#[derive(Debug)]
pub struct History {
    me: ReplicaId,
    broker_epoch: BrokerEpoch,
    /// Tells this process from one that runs with a copy of its disk.
    process: Uuid,
    /// The evidence, if the node was unproven at its start.
    doubt_at_start: Option<String>,
    /// What this node knew of the quorum at its start.
    standing_at_start: Standing,
    dir: PathBuf,
    disks: Arc<Disks>,
    quorum: Quorum,
    gate: Arc<Gate>,
    peers: Arc<Peers>,
    state: Mutex<State>,
    /// Held during a write. It is false after [`History::close`].
    is_open: Mutex<bool>,
    /// Something waits to be saved.
    changed: Notify,
    /// The mark has risen.
    risen: Notify,
    has_asked_all: watch::Sender<bool>,
    halt: watch::Sender<Option<Halt>>,
}

#[derive(Debug)]
struct State {
    /// Only what is durable, so that a crash takes back nothing that others have seen (M22).
    marks: Marks,
    /// Evidence that waits to be saved. The node restarts afterwards.
    new_doubt: Option<Doubt>,
    /// A node that was alone when its snapshot was taken learns from a witness that it is not any more.
    has_met_other_voters: bool,
    is_registered: bool,
    remembered: BTreeMap<StorageId, Mark>,
    /// The last note of each node that responds.
    notes: BTreeMap<ReplicaId, Received>,
}

/// What a node says in each exchange, whichever of the two has begun it.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Note {
    process: Uuid,
    past: Past,
    doubt: Doubt,
    standing: Standing,
    /// The newest mark of the receiver that the sender has seen.
    remembers: Option<Mark>,
}

#[derive(Debug)]
struct Received {
    note: Note,
    at: Instant,
}

impl History {
    /// Compares the directories of this node with each other. Blocks on the disks.
    pub fn open(parts: HistoryParts) -> Arc<Self> {
        let HistoryParts { me, cluster, broker_epoch, dir, marks, damage, .. } = parts;
        let HistoryParts { disks, quorum, gate, peers, .. } = parts;
        let state = State {
            marks: marks.unwrap_or_else(|| Marks::new(me, cluster)),
            new_doubt: None,
            has_met_other_voters: false,
            is_registered: false,
            remembered: keep::read_remembered(&dir),
            notes: BTreeMap::new(),
        };
        let mut history = Self {
            me,
            broker_epoch,
            process: random::uuid(),
            doubt_at_start: None,
            standing_at_start: quorum.standing(),
            dir,
            disks,
            quorum,
            gate,
            peers,
            state: Mutex::new(state),
            is_open: Mutex::new(true),
            changed: Notify::new(),
            risen: Notify::new(),
            has_asked_all: watch::Sender::new(false),
            halt: watch::Sender::new(None),
        };
        history.compare_directories(damage);
        let doubt = history.doubt();
        history.doubt_at_start = doubt.is_any().then_some(doubt.why);
        Arc::new(history)
    }

    /// Runs for as long as the node does.
    pub async fn run(self: Arc<Self>) {
        if let Some(twin) = self.find_twin().await {
            self.gate.distrust();
            self.halt.send_replace(Some(Halt::Twin(twin)));
            return;
        }
        tokio::join!(self.keep_marks(), self.exchange_notes(), self.look_for_twin_again());
    }

    /// A twin that was slow to respond gets the entries that this node waits for, for ever.
    async fn look_for_twin_again(&self) {
        while !self.gate.is_proven() && self.halt().is_none() {
            if let Some(twin) = self.find_twin().await {
                self.halt.send_replace(Some(Halt::Twin(twin)));
            }
            tokio::time::sleep(TICK).await;
        }
    }

    /// Whether every voter has had its chance to object, and this node may use its metadata.
    pub fn may_register(&self) -> bool {
        *self.has_asked_all.borrow() && self.gate.is_proven() && !self.has_new_doubt()
    }

    /// Waits until every voter has had its chance to object.
    pub async fn asked_all(&self) {
        drop(self.has_asked_all.subscribe().wait_for(|has_asked| *has_asked).await);
    }

    /// Whether the node is about to restart.
    pub fn has_new_doubt(&self) -> bool {
        self.state.lock().new_doubt.is_some() || self.halt.borrow().is_some()
    }

    /// The cluster has registered this broker epoch, so the mark may rise in it.
    pub fn set_registered(&self) {
        self.state.lock().is_registered = true;
        self.changed.notify_one();
    }

    /// The metadata has a broker epoch of this node that its disk does not know.
    pub fn set_outdated(&self, known: BrokerEpoch) {
        let why = format!("it has forgotten its broker epoch {known}");
        // The only voter has just read that broker epoch from its own log, so that log is not older.
        let metadata = self.has_other_voters(&self.quorum.standing());
        let abandoned = Some(Mark { broker_epoch: known, count: u64::MAX });
        self.suspect(Doubt { metadata, abandoned, ..Doubt::of_records(why) });
    }

    /// The last index that the metadata log had at the start, if this node is the only voter and was
    /// then. No version of the metadata from before this start can be newer.
    pub(crate) fn last_index_if_alone(&self) -> Option<u64> {
        let is_alone = |standing: &Standing| standing.voters == [[self.me]];
        if is_alone(&self.standing_at_start) && is_alone(&self.quorum.standing()) {
            self.standing_at_start.progress.last_index()
        } else {
            None
        }
    }

    /// What this node has to prove.
    pub fn doubt(&self) -> Doubt {
        self.state.lock().marks.doubt.clone()
    }

    /// This node and others, as far as it knows. A voter knows of all nodes.
    pub fn unproven(&self) -> Vec<Unproven> {
        let state = self.state.lock();
        let own = (self.me.node, &state.marks.doubt);
        let others = state.recent().map(|(member, note)| (member.node, &note.doubt));
        let mut all = Vec::new();
        for (node, doubt) in others.chain([own]) {
            if doubt.is_any() {
                all.push(Unproven { node, doubt: doubt.clone() });
            }
        }
        all
    }

    pub fn halt(&self) -> Option<Halt> {
        self.halt.borrow().clone()
    }

    /// Waits until the node cannot continue.
    pub async fn halted(&self) -> Halt {
        let mut halts = self.halt.subscribe();
        let halt = halts.wait_for(Option::is_some).await.ok().and_then(|halt| halt.clone());
        halt.expect("the sender lives in self")
    }

    /// Saves the marks for the last time, so that the next start may open the files.
    pub async fn close(self: &Arc<Self>) {
        let history = Arc::clone(self);
        let closed = spawn_blocking(move || history.save_last());
        if tokio::time::timeout(CLOSE_MAX, closed).await.is_err() {
            warn!("a disk has not written the marks of this node within {CLOSE_MAX:?}");
        }
    }

    /// Judges the mark that a witness remembers. Returns whether Raft may continue with that witness.
    fn judge(&self, witness: NodeId, remembered: Mark, standing: &Standing) -> bool {
        let mut state = self.state.lock();
        let verdict = state.marks.past.judge(remembered);
        if verdict == MarkComparison::Passed {
            return true;
        }
        // The node knows of this set-back, and starts over behind that mark.
        if state.marks.doubt.abandoned.is_some() && remembered.broker_epoch < self.broker_epoch {
            return true;
        }
        state.has_met_other_voters |= self.has_other_voters(standing);
        drop(state);
        let why = format!(
            "{witness} remembers writes of broker epoch {} that its disk lacks",
            remembered.broker_epoch
        );
        let metadata = verdict == MarkComparison::SetBack;
        self.suspect(Doubt { metadata, abandoned: Some(remembered), ..Doubt::of_records(why) });
        !metadata
    }

    /// Takes new evidence of a set-back.
    fn suspect(&self, doubt: Doubt) {
        // Under the lock, so that a member that has just caught up does not become proven again.
        let mut state = self.state.lock();
        if doubt.metadata {
            self.gate.distrust();
        }
        state.new_doubt.get_or_insert_default().add(doubt);
        self.changed.notify_one();
    }

    fn has_other_voters(&self, standing: &Standing) -> bool {
        standing.voters.iter().flatten().any(|voter| *voter != self.me)
    }
}

impl State {
    /// The notes of the nodes that run.
    fn recent(&self) -> impl Iterator<Item = (ReplicaId, &Note)> {
        let recent = self.notes.iter().filter(|(_, last)| last.at.elapsed() < exchange::NOTE_LASTS);
        recent.map(|(member, last)| (*member, &last.note))
    }

    /// The other nodes that run, and whose metadata neither they nor this node doubt.
    fn proven(&self) -> BTreeSet<ReplicaId> {
        let mut proven = BTreeSet::new();
        for (member, note) in self.recent() {
            let remembered = self.remembered.get(&member.storage);
            let is_set_back =
                remembered.is_some_and(|mark| note.past.judge(*mark) == MarkComparison::SetBack);
            // A node that knows of its set-back says by itself when its metadata has caught up.
            let is_unaware = is_set_back && note.doubt.abandoned.is_none();
            if !note.doubt.metadata && !is_unaware {
                proven.insert(member);
            }
        }
        proven
    }
}
