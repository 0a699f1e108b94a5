//! The groups that somebody looks at. They come first in each round.

use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// With more, that of the oldest question is dropped, so many users cost no more than a few.
const GROUPS_MAX: usize = 8;
const LASTS: Duration = Duration::from_secs(60);

/// Each group with the time of the last question about it, the newest first. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Focus(Arc<Mutex<VecDeque<(String, Instant)>>>);

impl Focus {
    pub(crate) fn add(&self, group: &str) {
        let mut groups = self.0.lock();
        groups.retain(|(name, _)| name != group);
        groups.push_front((group.to_owned(), Instant::now()));
        groups.truncate(GROUPS_MAX);
    }

    pub(crate) fn groups(&self) -> Vec<String> {
        let groups = self.0.lock();
        let recent = groups.iter().filter(|(_, asked)| asked.elapsed() < LASTS);
        recent.map(|(name, _)| name.clone()).collect()
    }
}
