//! The state of a playbook, and the faults that occurred.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::AtomicBool},
};

use walrus_playbook::timeline::Scheduled;

use crate::playbook::{GroupMember, History, Offsets};

/// A fault that occurred.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Happened {
    /// Its number in the timeline.
    pub number: usize,
    /// When, in milliseconds of the playbook.
    pub at_ms: u64,
    /// Such as `pause n2, the leader of orders/0, for 5 s`.
    pub what: String,
}

pub(crate) struct PlaybookState {
    pub(crate) actions: Vec<Scheduled>,
    /// The time of the playbook when the world starts.
    pub(crate) begun_at: u64,
    pub(crate) ends: u64,
    pub(crate) happened: Vec<Happened>,
    pub(crate) history: History,
    /// The names of the topics.
    pub(crate) topics: Vec<String>,
    /// The racks of the nodes, by slot.
    pub(crate) racks: Vec<String>,
    /// Partitions that are to get another leader.
    pub(crate) moves: BTreeSet<usize>,
    pub(crate) offsets: Offsets,
    pub(crate) members: Vec<GroupMember>,
    /// The last acknowledgement of each partition.
    pub(crate) acked_at: BTreeMap<usize, u64>,
    pub(crate) longest_pause_ms: u64,
    /// Stops the world early.
    pub(crate) stop: Option<Arc<AtomicBool>>,
    pub(super) only: Option<BTreeSet<usize>>,
    /// When each producer sends.
    pub(super) sends: Vec<Vec<(u64, u64)>>,
}
