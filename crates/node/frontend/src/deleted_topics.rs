//! Prevents consumers from creating deleted topics again.
//!
//! A Metadata request creates missing topics, and the consumers of most libraries allow that. So a
//! consumer that is still subscribed would create, empty, a topic that an operator has just
//! deleted. The request does not show whether its client is a consumer, but its connection does.
//!
//! | the topic | the connection so far | created |
//! |---|---|---|
//! | was never deleted | any | yes |
//! | was deleted | has produced | yes |
//! | was deleted | has consumed, and not produced | no |
//! | was deleted | neither, and was opened before the deletion | no |
//! | was deleted | neither, and was opened after the deletion | yes: it may be a new producer |
//!
//! A producer that requests metadata on a connection without records repeats it on another one. A
//! consumer that starts after the deletion looks like a producer, and creates the topic.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tracing::info;
use walrus_types::UptimeMs;

/// Most deletions that are remembered. Further ones replace the oldest.
const NAMES_MAX: usize = 10_000;

/// The times at which topics were deleted, since the start of this node.
#[derive(Debug, Default)]
pub struct DeletedTopics(Mutex<BTreeMap<String, Deletion>>);

#[derive(Debug, Clone, Copy)]
struct Deletion {
    at: UptimeMs,
    /// Whether a rejected creation was logged.
    logged: bool,
}

/// What a connection shows about its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Requester {
    /// When it connected.
    pub since: UptimeMs,
    /// Whether it sent records, or requested a producer id.
    pub produces: bool,
    /// Whether it fetched records or sent requests of a consumer group.
    pub reads: bool,
}

impl DeletedTopics {
    /// Stores the deletion of a topic.
    pub fn note(&self, name: &str, at: UptimeMs) {
        let mut all = self.0.lock();
        all.insert(name.to_owned(), Deletion { at, logged: false });
        if all.len() > NAMES_MAX
            && let Some(oldest) =
                all.iter().min_by_key(|(_, deletion)| deletion.at).map(|(name, _)| name.clone())
        {
            all.remove(&oldest);
        }
    }

    /// Whether a Metadata request can create the deleted topic `name` again. Logs the first
    /// rejection after each deletion.
    pub fn may_return(&self, name: &str, requester: Requester) -> bool {
        let mut all = self.0.lock();
        let deletion = all.get_mut(name);
        if may_return(deletion.as_deref().map(|deletion| deletion.at), requester) {
            return true;
        }
        if let Some(deletion) = deletion.filter(|deletion| !deletion.logged) {
            deletion.logged = true;
            info!(
                topic = name,
                "a client that only reads asks for this deleted topic, and it is not created \
                 again; a producer or CreateTopics creates it"
            );
        }
        false
    }
}

/// The rule of the table above. `deleted` is `None` for deletions before the start of this node.
fn may_return(deleted: Option<UptimeMs>, requester: Requester) -> bool {
    let is_new = deleted.is_none_or(|at| requester.since >= at);
    requester.produces || (!requester.reads && is_new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_topic_returns_for_producers_and_new_clients_only() {
        let before = UptimeMs(10);
        let after = UptimeMs(30);
        let deleted = Some(UptimeMs(20));
        for (deleted, since, produces, reads, returns) in [
            (deleted, before, true, false, true),
            (deleted, before, true, true, true),
            (deleted, before, false, true, false),
            (deleted, after, false, true, false),
            (deleted, before, false, false, false),
            (deleted, after, false, false, true),
            (None, before, false, true, false),
            (None, before, false, false, true),
            (None, before, true, true, true),
        ] {
            let requester = Requester { since, produces, reads };
            assert_eq!(may_return(deleted, requester), returns, "{deleted:?} {requester:?}");
        }
    }

    #[test]
    fn the_oldest_of_too_many_deletions_is_dropped() {
        let deleted = DeletedTopics::default();
        let names = 0..=u64::try_from(NAMES_MAX).unwrap();
        names.for_each(|at| deleted.note(&format!("t{at}"), UptimeMs(at + 1)));
        assert_eq!(deleted.0.lock().len(), NAMES_MAX);
        let requester = Requester { since: UptimeMs(0), produces: false, reads: false };
        assert!(deleted.may_return("t0", requester), "its deletion time was dropped");
        assert!(!deleted.may_return("t1", requester));
    }
}
