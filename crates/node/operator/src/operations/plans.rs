//! The plans that this node made as the controller. They are kept in memory for some minutes.

use std::collections::VecDeque;

use walrus_admin_api::plan::Plan;
use walrus_metadata::Work;
use walrus_types::{PlanId, TimestampMs};

use super::node_change::OnlyCopies;

/// Kept plans, at most. The oldest one is dropped first. A plan with very many partitions needs a
/// megabyte.
const PLANS_MAX: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredPlan {
    pub plan: Plan,
    /// The work that carries the plan out; `None` if there is nothing to do.
    pub work: Option<Work>,
    /// Segments that are moved, rolled or copied.
    pub segments: u64,
    /// What the warning about only copies stands for, if the plan has one.
    pub only_copies: Option<OnlyCopies>,
}

/// Newest last.
#[derive(Debug, Default)]
pub struct Plans(VecDeque<StoredPlan>);

impl Plans {
    pub fn keep(&mut self, kept: StoredPlan, now: TimestampMs) {
        self.0.retain(|known| known.plan.expires_at_ms > now);
        if self.0.len() == PLANS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(kept);
    }

    /// A plan, unless it has expired at `now`.
    pub fn of(&self, id: PlanId, now: TimestampMs) -> Option<&StoredPlan> {
        self.0.iter().find(|kept| kept.plan.id == id && kept.plan.expires_at_ms > now)
    }
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::plan::{Danger, Impact, Wanted};
    use walrus_types::NodeId;

    use super::*;

    fn kept(id: u64, expires_at: i64) -> StoredPlan {
        let wanted = Wanted::Undrain { node: NodeId(1) };
        let plan = Plan {
            cuts: Vec::new(),
            id: PlanId::of(id),
            subject: wanted.subject(),
            command: wanted.command(),
            wanted,
            danger: Danger::Low,
            made_by: NodeId(1),
            metadata_version: 1,
            at_ms: TimestampMs(0),
            expires_at_ms: TimestampMs(expires_at),
            changes: true,
            effects: vec![],
            warnings: vec![],
            refusals: vec![],
            impact: Impact::default(),
        };
        StoredPlan { plan, work: None, segments: 0, only_copies: None }
    }

    #[test]
    fn a_plan_is_there_until_it_expires() {
        let mut plans = Plans::default();
        plans.keep(kept(7, 100), TimestampMs(0));
        let there = |plans: &Plans, id, now| plans.of(PlanId::of(id), TimestampMs(now)).is_some();
        assert!(there(&plans, 7, 99));
        assert!(!there(&plans, 7, 100) && !there(&plans, 8, 0));
        plans.keep(kept(8, 300), TimestampMs(200));
        assert_eq!(plans.0.len(), 1, "what expired is forgotten");
    }

    #[test]
    fn as_many_plans_are_kept_as_there_is_room_for() {
        let mut plans = Plans::default();
        for id in 0..=PLANS_MAX as u64 {
            plans.keep(kept(id, 100), TimestampMs(0));
        }
        assert_eq!(plans.0.len(), PLANS_MAX);
        assert!(plans.of(PlanId::of(0), TimestampMs(1)).is_none());
        assert!(plans.of(PlanId::of(PLANS_MAX as u64), TimestampMs(1)).is_some());
    }
}
