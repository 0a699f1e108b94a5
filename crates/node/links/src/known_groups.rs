//! What this node remembers about the groups of one link that it coordinates.
//!
//! A restart or a new coordinator loses all of it. `walrus_link::groups` has the rules for that.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;
use walrus_admin_api::link::{Agreement, GroupObstacle, LinkGroup, WorksAt};
use walrus_link::groups::{LastComparison, Seen};
use walrus_types::TopicPartition;

/// The greatest number of groups. Further ones are copied as by a new coordinator, and not listed.
const GROUPS_MAX: usize = 10_000;
/// After this many differences in a status, each further group lists only one.
const DIFFERENCES_MAX: usize = 2_000;
/// Clients repeat a rejected request within this time, so after it no member waits any more.
const RETRY_WITHIN: Duration = Duration::from_secs(15);

/// The groups of one link.
#[derive(Debug, Default)]
pub struct KnownGroups {
    by_name: Mutex<BTreeMap<String, KnownGroup>>,
    /// Whether the last round could list the groups of the source.
    is_source_reached: AtomicBool,
}

/// One group.
#[derive(Debug, Clone, Default)]
pub(crate) struct KnownGroup {
    pub seen: BTreeMap<TopicPartition, Seen>,
    pub last: LastComparison,
    /// The result of the last comparison, without the times.
    pub status: LinkGroup,
    pub differs_since: Option<Instant>,
    pub wait: Option<Wait>,
    /// An operator lets it join. That ends with the obstacle for which it was released.
    pub is_released: bool,
    /// Whether it is of a type to which group configs apply.
    pub has_configs: bool,
    pub configs_copied_at: Option<Instant>,
}

/// Members that were rejected.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wait {
    since: Instant,
    rejected_at: Instant,
    obstacle: GroupObstacle,
}

impl KnownGroups {
    /// The groups as the status of the link lists them.
    pub fn statuses(&self) -> Vec<LinkGroup> {
        let mut statuses = Vec::new();
        let mut differences = 0;
        for known in self.by_name.lock().values() {
            let mut status = known.status();
            if differences >= DIFFERENCES_MAX {
                status.differences.truncate(1);
            }
            differences += status.differences.len();
            statuses.push(status);
        }
        statuses
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.by_name.lock().keys().cloned().collect()
    }

    pub(crate) fn get(&self, name: &str) -> Option<KnownGroup> {
        self.by_name.lock().get(name).cloned()
    }

    /// Changes a group, which is added if there is room.
    pub(crate) fn update(&self, name: &str, change: impl FnOnce(&mut KnownGroup)) {
        let mut by_name = self.by_name.lock();
        if by_name.len() < GROUPS_MAX && !by_name.contains_key(name) {
            let offsets = Agreement::Unknown.into();
            let works_at = WorksAt::Nowhere.into();
            let status =
                LinkGroup { group: name.to_owned(), works_at, offsets, ..LinkGroup::default() };
            by_name.insert(name.to_owned(), KnownGroup { status, ..KnownGroup::default() });
        }
        drop(by_name);
        self.update_if_known(name, change);
    }

    /// Returns whether the group is known.
    pub(crate) fn update_if_known(&self, name: &str, change: impl FnOnce(&mut KnownGroup)) -> bool {
        self.by_name.lock().get_mut(name).map(change).is_some()
    }

    pub(crate) fn remove(&self, name: &str) {
        self.by_name.lock().remove(name);
    }

    /// A paused link compares nothing, so a group may return to the source unnoticed.
    pub(crate) fn pause(&self) {
        for known in self.by_name.lock().values_mut() {
            known.last = LastComparison::None;
            known.status.obstacle = None;
            known.set_unknown("the link is paused".to_owned());
        }
    }

    pub(crate) fn is_source_reached(&self) -> bool {
        self.is_source_reached.load(Ordering::Relaxed)
    }

    pub(crate) fn set_source_reached(&self, is_reached: bool) {
        self.is_source_reached.store(is_reached, Ordering::Relaxed);
    }
}

impl KnownGroup {
    /// The last differences stay, because a failover has nothing better to show.
    pub(crate) fn set_unknown(&mut self, problem: String) {
        self.status.offsets = Agreement::Unknown.into();
        self.status.is_current = false;
        self.status.problem = Some(problem);
        self.differs_since = None;
    }

    /// Records that a member was rejected.
    pub(crate) fn reject(&mut self, obstacle: GroupObstacle) {
        let now = Instant::now();
        let since = self.current_wait().map_or(now, |wait| wait.since);
        self.wait = Some(Wait { since, rejected_at: now, obstacle });
    }

    pub(crate) fn current_wait(&self) -> Option<Wait> {
        self.wait.filter(|wait| wait.rejected_at.elapsed() < RETRY_WITHIN)
    }

    fn status(&self) -> LinkGroup {
        let age_ms = |since: Instant| since.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
        let mut status = self.status.clone();
        status.differs_ms = self.differs_since.map_or(0, age_ms);
        if self.is_released {
            status.obstacle = None;
        } else if let Some(wait) = self.current_wait() {
            // A round does not look for open transactions, so the rejection knows more.
            status.obstacle = Some(wait.obstacle.into());
            status.waiting_ms = Some(age_ms(wait.since));
        }
        status
    }
}
