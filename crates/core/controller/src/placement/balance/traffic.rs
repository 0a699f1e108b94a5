//! Moves leaders from nodes with much traffic to nodes with little.
//!
//! Nothing swings: a node gives up a leader only well above the mean, and only if that clearly
//! lowers the greater of the two loads. Moves that even out numbers stay below that mark.

use walrus_types::NodeId;

use super::Balancer;
use crate::placement::{LeaderPolicy, load::BUSY_MIN};

/// Shares of the mean traffic: above the first a node gives up leaders, and moves that even out
/// numbers fill it up to the second.
const GIVES_PERCENT: u64 = 130;
const TAKES_PERCENT: u64 = 110;

impl Balancer<'_> {
    /// Moves the busiest leadership that is worth it.
    pub(super) fn level_traffic(&mut self) -> bool {
        let loads = self.loads();
        let mark = self.mark(GIVES_PERCENT);
        for &(most, from) in loads.iter().rev().take_while(|(load, _)| *load > mark) {
            let is_free = |at: &usize| {
                let segment = &self.segments[*at];
                let is_weighed = segment.policy == LeaderPolicy::LeastLoaded && segment.traffic > 0;
                segment.leader == from && is_weighed && self.may_move(*at)
            };
            let mut led: Vec<usize> = (0..self.segments.len()).filter(is_free).collect();
            led.sort_by_key(|at| (!self.segments[*at].is_unsequenced, self.segments[*at].traffic));
            let found = led.into_iter().rev().find_map(|at| {
                let with_margin = self.segments[at].traffic * 3 / 2;
                let mut able = loads.iter().take_while(|(load, _)| load + with_margin <= most);
                able.find_map(|(_, to)| Some((self.step_to(at, *to)?, *to)))
            });
            if let Some((step, to)) = found {
                self.give_lease(&step, from, to);
                return true;
            }
        }
        false
    }

    /// The most traffic that may go from one node to another for the sake of numbers.
    pub(super) fn traffic_room(&self, from: NodeId, to: NodeId) -> u64 {
        let limit = self.mark(TAKES_PERCENT).max(self.nodes.at(from).traffic);
        limit.saturating_sub(self.nodes.at(to).traffic)
    }

    /// Of the nodes that may lead, the least first.
    fn loads(&self) -> Vec<(u64, NodeId)> {
        let able = self.nodes.iter().filter(|node| node.takes_leases());
        let mut loads: Vec<_> = able.map(|node| (node.traffic, node.id)).collect();
        loads.sort();
        loads
    }

    fn mark(&self, percent: u64) -> u64 {
        let loads = self.loads();
        let mean = loads.iter().map(|(load, _)| load).sum::<u64>() / loads.len().max(1) as u64;
        mean.max(BUSY_MIN) / 100 * percent
    }
}
