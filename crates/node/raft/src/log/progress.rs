//! What the log says about how far this member has come.

use openraft::{entry::RaftEntry as _, raft::AppendEntriesRequest};

use super::LogStore;
use crate::{
    gate::Progress,
    types::{Entry, TypeConfig},
};

impl LogStore {
    pub(crate) fn progress(&self) -> Progress {
        let memory = self.shared.memory.lock();
        let vote = memory.vote().map(|vote| vote.leader_id);
        Progress { vote, last: memory.log_state().last_log_id }
    }

    pub(crate) fn settled_index(&self) -> u64 {
        self.shared.memory.lock().settled_index().unwrap_or(0)
    }

    /// Whether a leader that is not deposed has another entry in the place of a committed one. The
    /// entries up to `reached` are committed too: the log saves its own index only with the next entry.
    pub(crate) fn is_contradicted_by(
        &self,
        append: &AppendEntriesRequest<TypeConfig>,
        reached: u64,
    ) -> bool {
        let memory = self.shared.memory.lock();
        if memory.vote().is_some_and(|vote| vote.leader_id > append.vote.leader_id) {
            return false;
        }
        let committed = memory.committed_index().unwrap_or(0).max(reached);
        let mut theirs =
            append.prev_log_id.into_iter().chain(append.entries.iter().map(Entry::log_id));
        theirs.any(|log_id| {
            log_id.index <= committed
                && memory.log_id_at(log_id.index).is_some_and(|ours| ours != log_id)
        })
    }
}
