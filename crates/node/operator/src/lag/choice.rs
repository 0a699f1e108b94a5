//! Which groups are measured at once. A measurement takes several times the memory of its groups, and
//! clients decide how many groups there are.

use std::{collections::BTreeSet, sync::Arc};

use walrus_frontend::groups::Shard;
use walrus_groups::{Listed, State};

use crate::operator::Operator;

/// The bytes of the memory budget that allow the measurement of one more group.
const BUDGET_PER_GROUP: u64 = 128 << 10;
const GROUPS_MIN: usize = 1_000;
const GROUPS_MAX: usize = 20_000;

#[derive(Debug, Clone, Copy)]
pub(super) enum Choice<'a> {
    /// As many as the node can measure. Those with members come first.
    Most,
    /// The first `count` names after this one.
    Page { after: Option<&'a str>, count: usize },
}

/// The groups that this node measures at once.
pub(super) fn groups_max(operator: &Operator) -> usize {
    let budget = operator.broker.config.memory_budget.unwrap_or(u64::MAX);
    usize::try_from(budget / BUDGET_PER_GROUP).unwrap_or(usize::MAX).clamp(GROUPS_MIN, GROUPS_MAX)
}

pub(super) fn count(shards: &[Arc<Shard>]) -> usize {
    shards.iter().map(|shard| shard.group_count()).sum()
}

/// The best groups so far.
pub(super) struct Chosen<'a> {
    choice: Choice<'a>,
    count_max: usize,
    /// Whether the group can wait, its name, and the position of its shard.
    best: BTreeSet<(bool, String, usize)>,
}

impl<'a> Chosen<'a> {
    pub(super) const fn new(choice: Choice<'a>, groups_max: usize) -> Self {
        let count_max = match choice {
            Choice::Most => groups_max,
            Choice::Page { count, .. } => count,
        };
        Self { choice, count_max, best: BTreeSet::new() }
    }

    pub(super) fn offer(&mut self, shard: usize, listed: Listed) {
        let can_wait = match self.choice {
            Choice::Most => listed.state == State::Empty,
            Choice::Page { after: Some(after), .. } if *listed.group <= *after => return,
            Choice::Page { .. } => false,
        };
        self.best.insert((can_wait, listed.group, shard));
        if self.best.len() > self.count_max {
            self.best.pop_last();
        }
    }

    pub(super) fn names_in(&self, shard: usize) -> impl Iterator<Item = &str> {
        self.best.iter().filter(move |(.., own)| *own == shard).map(|(_, name, _)| name.as_str())
    }
}

#[cfg(test)]
mod tests {
    use walrus_groups::GroupType;

    use super::*;

    fn chosen(choice: Choice<'_>) -> Vec<String> {
        let mut chosen = Chosen::new(choice, 2);
        for (name, state) in [("c", State::Empty), ("z", State::Stable), ("a", State::Empty)] {
            let group = name.to_owned();
            let kind = GroupType::Classic;
            chosen.offer(0, Listed { group, protocol_type: String::new(), state, kind });
        }
        chosen.names_in(0).map(str::to_owned).collect()
    }

    #[test]
    fn unused_groups_take_no_place_from_a_group_with_members() {
        assert_eq!(chosen(Choice::Most), ["z", "a"]);
    }

    #[test]
    fn pages_reach_every_group_in_the_order_of_the_names() {
        assert_eq!(chosen(Choice::Page { after: None, count: 2 }), ["a", "c"]);
        assert_eq!(chosen(Choice::Page { after: Some("c"), count: 2 }), ["z"]);
    }
}
