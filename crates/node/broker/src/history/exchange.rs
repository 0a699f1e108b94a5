//! The notes between nodes. Request and response are alike, so one exchange checks both ends.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};
use walrus_controller::history::{Mark, meets_every_majority};
use walrus_host::spawn_blocking;
use walrus_metadata::{Feature, Malformed, limits::NODES_MAX};
use walrus_raft::{Lane, Progress, QuorumMember, RaftId, RaftPeer, Standing};
use walrus_types::{NodeId, ReplicaId, StorageId};

use super::{History, Note, Received, State, TICK};
use crate::peer::{CallError, PeerIdentity, Recipient, Subject};

/// Nodes whose marks do not change exchange notes at this interval.
const IDLE_EVERY: Duration = Duration::from_secs(2);
/// A node whose last note is older does not run.
pub(super) const NOTE_LASTS: Duration = Duration::from_secs(5);
/// The time for one exchange. A voter that does not respond delays a start by this much.
const EXCHANGE_MAX: Duration = Duration::from_millis(500);
/// A node that is unproven itself looks this often whether it has caught up.
const UNPROVEN_EVERY: Duration = Duration::from_millis(100);

/// Too few proven voters run for the unproven ones to catch up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoProvenMajority {
    pub unproven: Vec<NodeId>,
    /// The voters that do not respond.
    pub absent: Vec<NodeId>,
}

impl History {
    /// Handles the note of another node, and returns the response.
    pub(crate) fn answer(&self, from: PeerIdentity, body: &[u8]) -> Bytes {
        let Ok(note) = postcard::from_bytes(body) else { return Bytes::new() };
        if from.storage != self.me.storage {
            self.receive(ReplicaId { node: from.node, storage: from.storage }, note);
        }
        self.note_for(from.storage)
    }

    /// The address of this node in the cluster, if another process with its disk responds there.
    pub(super) async fn find_twin(&self) -> Option<RaftPeer> {
        let members = self.quorum.members();
        let own = members.iter().find(|member| member.id == self.me.storage.into())?;
        if members.len() == 1 {
            return None;
        }
        let note = self.call(own).await.ok()??;
        (note.process != self.process).then(|| own.peer.clone())
    }

    pub(super) async fn exchange_notes(self: &Arc<Self>) {
        // The mark that each node has last received, and when.
        let mut sent: BTreeMap<RaftId, (Option<Mark>, Instant)> = BTreeMap::new();
        loop {
            let mark = self.state.lock().marks.past.mark();
            let is_urgent = !self.unproven().is_empty();
            sent.retain(|_, (last, at)| *last == mark && at.elapsed() < IDLE_EVERY && !is_urgent);
            let mut due = self.partners();
            due.retain(|member| !sent.contains_key(&member.id));
            let results = join_all(due.iter().map(|member| self.exchange(member))).await;
            for (member, has_responded) in due.iter().zip(results) {
                if has_responded {
                    sent.insert(member.id, (mark, Instant::now()));
                }
            }
            if !self.has_asked_all.send_replace(true) {
                self.gate.set_all_asked();
            }
            if !self.gate.is_proven() {
                self.catch_up().await;
            }
            tokio::select! {
                () = sleep(if self.gate.is_proven() { TICK } else { UNPROVEN_EVERY }) => {}
                () = self.risen.notified() => {}
            }
        }
    }

    /// The voters; for a voter, all other nodes.
    fn partners(&self) -> Vec<QuorumMember> {
        let me = RaftId::from(self.me.storage);
        let votes = |member: &QuorumMember| member.votes || member.is_changing;
        let mut members = self.quorum.members();
        let is_voter = members.iter().any(|member| member.id == me && votes(member));
        members.retain(|member| member.id != me && (is_voter || votes(member)));
        members
    }

    /// Returns whether the node has responded.
    async fn exchange(&self, with: &QuorumMember) -> bool {
        let member = ReplicaId { node: with.peer.node, storage: with.id.into() };
        match self.call(with).await {
            Ok(Some(note)) => self.receive(member, note),
            // A version without marks has no objection.
            Ok(None) => self.gate.pass(with.id),
            Err(why) => {
                debug!(node = %member.node, %why, "cannot compare marks");
                return false;
            }
        }
        true
    }

    /// Returns `None` for a node whose version has no marks.
    async fn call(&self, to: &QuorumMember) -> Result<Option<Note>, CallError> {
        let storage = StorageId::from(to.id);
        let recipient =
            Recipient { host: &to.peer.host, port: to.peer.port, storage: Some(storage) };
        let until = Instant::now() + EXCHANGE_MAX;
        let there = self.peers.connect(recipient, Lane::Request, until).await?;
        if !there.level.knows(Feature::DiskHistory) {
            return Ok(None);
        }
        let limit = until.saturating_duration_since(Instant::now());
        let (_, bytes) = self
            .peers
            .ask(recipient, Lane::Request, Subject::History, self.note_for(storage), limit)
            .await?;
        // The response of a node that has not opened its disks is empty.
        let note = postcard::from_bytes(&bytes).map_err(Malformed::from);
        note.map(Some).map_err(|why| CallError::NoAnswer(why.to_string()))
    }

    fn note_for(&self, receiver: StorageId) -> Bytes {
        let standing = self.quorum.standing();
        let state = self.state.lock();
        let mut doubt = state.marks.doubt.clone();
        if let Some(new) = &state.new_doubt {
            doubt.add(new.clone());
        }
        let past = state.marks.past.clone();
        let remembers = state.remembered.get(&receiver).copied();
        let note = Note { process: self.process, past, doubt, standing, remembers };
        postcard::to_vec(&note).expect("a note has only plain data").into()
    }

    fn receive(&self, from: ReplicaId, note: Note) {
        if note.remembers.is_none_or(|mark| self.judge(from.node, mark, &note.standing)) {
            self.gate.pass(from.storage.into());
        }
        let metadata = self.quorum.state();
        let mut state = self.state.lock();
        let State { remembered, notes, .. } = &mut *state;
        if !notes.contains_key(&from) {
            remembered.retain(|storage, _| !metadata.disk_is_removed(*storage));
            notes.retain(|_, last| last.at.elapsed() < NOTE_LASTS);
            if notes.len() >= NODES_MAX {
                return;
            }
        }
        let known = remembered.get(&from.storage).copied();
        if let Some(mark) = note.past.witnessed(known)
            && (known.is_some() || remembered.len() < NODES_MAX)
        {
            remembered.insert(from.storage, mark);
        }
        notes.insert(from, Received { note, at: Instant::now() });
    }

    /// Finds out how far the quorum has come, and gives this member its vote back when it is there.
    async fn catch_up(self: &Arc<Self>) {
        if self.quorum.has_caught_up().await && !self.has_new_doubt() {
            let history = Arc::clone(self);
            let saving = spawn_blocking(move || {
                history.settle(|marks| {
                    marks.doubt.metadata = false;
                    // The quorum may have fewer entries than a log that was set aside.
                    marks.metadata_index = history.quorum.settled_index();
                })
            });
            match saving.await {
                Ok(Ok(())) => self.set_metadata_proven(),
                Ok(Err(why)) => {
                    warn!(%why, "cannot save that the metadata has caught up; will retry");
                }
                Err(_stopping) => {}
            }
            return;
        }
        let state = self.state.lock();
        if state.new_doubt.is_none()
            && !self.gate.is_forked()
            && let Some(goal) = state.goal()
        {
            self.gate.catch_up_to(goal);
        }
    }

    fn set_metadata_proven(&self) {
        let state = self.state.lock();
        if state.new_doubt.is_none() && !self.gate.is_forked() {
            info!("the metadata log has caught up, so this node may vote again");
            self.quorum.set_proven();
        }
    }

    /// Why the unproven voters cannot catch up, if there are any and they cannot.
    pub fn no_proven_majority(&self) -> Option<NoProvenMajority> {
        let own = self.quorum.standing();
        let state = self.state.lock();
        let mut proven = state.proven();
        let mut running: BTreeSet<ReplicaId> = state.recent().map(|(member, _)| member).collect();
        running.insert(self.me);
        if self.gate.is_proven() {
            proven.insert(self.me);
        }
        let standings = state.recent().map(|(_, note)| &note.standing).chain([&own]);
        let sets = newest(standings).map(|standing| standing.voters.clone()).unwrap_or_default();
        let mut voters: BTreeSet<ReplicaId> = sets.iter().flatten().copied().collect();
        if !self.gate.is_proven() {
            voters.insert(self.me);
        }
        let (present, absent): (Vec<_>, Vec<_>) =
            voters.into_iter().partition(|voter| running.contains(voter));
        let unproven: Vec<NodeId> = present
            .iter()
            .filter(|voter| !proven.contains(voter))
            .map(|voter| voter.node)
            .collect();
        if unproven.is_empty() || meets_every_majority(&sets, &proven) {
            return None;
        }
        Some(NoProvenMajority { unproven, absent: absent.iter().map(|voter| voter.node).collect() })
    }
}

impl State {
    /// How far the proven voters have come, if they meet every majority (M23).
    fn goal(&self) -> Option<Progress> {
        let proven = self.proven();
        let standings = || self.recent().filter(|(member, _)| proven.contains(member));
        let voters = &newest(standings().map(|(_, note)| &note.standing))?.voters;
        if !meets_every_majority(voters, &proven) {
            return None;
        }
        let mut goal = Progress::default();
        for (member, note) in standings() {
            if voters.iter().any(|set| set.contains(&member)) {
                goal = goal.or_further(note.standing.progress);
            }
        }
        Some(goal)
    }
}

/// The member with the newest log knows best who votes.
fn newest<'a>(standings: impl Iterator<Item = &'a Standing>) -> Option<&'a Standing> {
    standings.max_by_key(|standing| standing.progress.log_end())
}
