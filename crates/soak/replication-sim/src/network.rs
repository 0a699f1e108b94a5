//! The links between nodes. Each direction can be cut, and messages are late, lost, repeated and
//! reordered.

mod links;

use walrus_playbook::loss;
use walrus_types::NodeId;

pub(crate) use self::links::Network;
use crate::{
    message::Body,
    world::{Event, World},
};

/// The further delay of a message to another rack.
const BETWEEN_RACKS_MS: u64 = 2;

impl World {
    pub(crate) fn cut(&mut self, from: usize, to: usize, ms: u64) {
        let until = self.net.cut.entry((from, to)).or_default();
        *until = (*until).max(self.now + ms);
    }

    pub(crate) fn mend_all(&mut self) {
        self.net.cut.clear();
        self.net.delayed.clear();
        self.net.lossy.clear();
    }

    /// Resets the connections between two nodes. Messages on the way are lost.
    pub(crate) fn reset_link(&mut self, a: usize, b: usize) {
        for (from, to) in [(a, b), (b, a)] {
            self.net.reset.insert((from, to), self.now);
            let ms = self.rng.between(1, 20);
            let to = self.nodes[to].id;
            self.after(ms, Event::Reset { at: from, to });
        }
    }

    /// The additional delay of a message.
    fn delay(&mut self, from: usize, to: usize) -> u64 {
        let [by, per_million] = [&self.net.delayed, &self.net.lossy].map(|faults| {
            let of_link = [from, to].into_iter().filter_map(|at| faults.get(&at));
            of_link.filter(|(_, until)| *until > self.now).map(|(amount, _)| *amount).max()
        });
        // Each message is one packet.
        let stall = per_million.map_or(0, |share| loss::stall(1, share, &mut self.rng).as_millis());
        let far = if self.nodes[from].rack == self.nodes[to].rack { 0 } else { BETWEEN_RACKS_MS };
        far + by.map_or(0, |by| self.rng.between(by, 2 * by)) + u64::try_from(stall).unwrap()
    }

    pub(crate) fn is_cut(&self, from: usize, to: usize) -> bool {
        self.net.cut.get(&(from, to)).is_some_and(|until| *until > self.now)
    }

    /// Whether two processes can communicate now.
    pub(crate) fn linked(&self, a: usize, b: usize) -> bool {
        let run = self.nodes[a].runs(self.now) && self.nodes[b].runs(self.now);
        run && !self.is_cut(a, b) && !self.is_cut(b, a)
    }

    /// Whether a node reaches a majority, so that it can propose commands and apply new ones.
    pub(crate) fn reaches_raft(&self, at: usize) -> bool {
        self.is_majority(|other| *other == at || self.linked(at, *other))
    }

    pub(crate) fn send(&mut self, from: usize, to: NodeId, body: Body) {
        let Some(slot) = self.slot_of(to) else {
            return;
        };
        if slot == from {
            let sent = self.now;
            self.after(0, Event::Deliver { from, to, sent, body });
            return;
        }
        let lost = self.is_cut(from, slot) || (!self.quiet && self.rng.one_in(self.rules.loss));
        if lost {
            self.counts.lost_messages += 1;
            self.note(|| format!("lost {from} to {slot}: {body:?}"));
            self.connection_lost(from, slot, &body);
            return;
        }
        let sent = self.now;
        let mut arrives = sent + self.rng.between(1, 4) + self.delay(from, slot);
        if self.quiet || !self.rng.one_in(40) {
            let busy = self.net.busy.entry((from, slot)).or_default();
            arrives = arrives.max(*busy);
            *busy = arrives;
        } else {
            arrives += self.rng.between(1, 400);
        }
        if !self.quiet && self.rng.one_in(50) {
            self.counts.repeated_messages += 1;
            let again = arrives + self.rng.between(0, 300);
            self.at(again, Event::Deliver { from, to, sent, body: body.clone() });
        }
        self.at(arrives, Event::Deliver { from, to, sent, body });
    }

    /// Ends the replication stream that lost a message. The leader connects again.
    fn connection_lost(&mut self, a: usize, b: usize, body: &Body) {
        if !body.is_fed() {
            return;
        }
        let leader = if matches!(body, Body::Append { .. }) { a } else { b };
        let member = self.nodes[if leader == a { b } else { a }].id;
        let ms = self.rng.between(1, 300);
        self.after(ms, Event::Reset { at: leader, to: member });
    }
}
