//! The end of a world: all faults stop, and everything that was sent must become readable.

use walrus_replication::ReplicaId;

use crate::{
    node::{Memory, Process},
    raft::{Chain, Record, Seg},
    world::{Event, World},
};

/// Everything must have recovered this long after the last fault.
const HEALED_AFTER_MS: u64 = 60_000;

impl World {
    /// Stops all faults. Then every batch must be acknowledged and every replica be complete. A
    /// world ends without this check if the last disk with a segment's end was lost while the seal
    /// was proposed.
    pub(crate) fn heal(&mut self) {
        self.note(|| "all faults stop".into());
        self.healing = true;
        self.quiet = true;
        self.mend_all();
        self.undrain_all();
        for at in 0..self.nodes.len() {
            self.nodes[at].paused_until = 0;
            self.nodes[at].disk_stuck = None;
            self.nodes[at].disk.hangs_since = None;
            self.nodes[at].behind_until = 0;
            if std::mem::take(&mut self.nodes[at].down_until) > self.now {
                self.after(1, Event::Start(at));
            }
            self.nodes[at].slow_flush = (0, 0);
            // A lost message means a lost connection, so all connections are made again.
            self.reset_all(at);
        }
        let begun = self.now;
        let mut looked = self.now;
        while self.now < begun + HEALED_AFTER_MS {
            self.step();
            if self.hole {
                return;
            }
            if self.now >= looked + 100 {
                looked = self.now;
                if self.is_well() {
                    self.check_end();
                    return;
                }
            }
        }
        panic!("not well {HEALED_AFTER_MS} ms after the last fault\n{}", self.standing());
    }

    fn standing(&self) -> String {
        let stuck: Vec<usize> = self.clients.iter().map(|client| client.in_flight.len()).collect();
        let mut told = format!("{stuck:?} in flight\n");
        for (chain, truth) in self.raft.chains.iter().zip(&self.truths) {
            let open = chain.open();
            let visible = truth.visible_end();
            told += &format!("open {open:?}, visible {visible}\n");
        }
        for (at, node) in self.nodes.iter().enumerate() {
            let Memory { writer, leads, replicas, .. } = &node.memory;
            let leads = leads.iter().map(|(part, lead)| (lead.seg(*part), lead.leader.phase()));
            let leads: Vec<_> = leads.collect();
            told += &format!("{at} is {:?}, {:?}, leads {leads:?}", writer, node.process);
            for (Seg { part, epoch }, replica) in replicas {
                let end = replica.end();
                let upto = replica.readable_end();
                told += &format!(", {part}/{epoch}: {end} {upto} {:?}", replica.sealed_end());
            }
            told.push('\n');
        }
        told
    }

    fn is_well(&self) -> bool {
        let up = self.nodes.iter().all(|node| node.process == Process::Up && !node.memory.ends);
        let is_led = |chain: &Chain| {
            let part = chain.open().part;
            let epoch = chain.open().open.epoch;
            let mut leads = self.nodes.iter().filter_map(|node| node.memory.leads.get(&part));
            leads.any(|lead| lead.leader.epoch() == epoch)
        };
        up && self.raft.chains.iter().all(is_led)
            && self.clients.iter().all(|client| client.in_flight.is_empty())
            && self.raft.chains.iter().all(|chain| chain.records.iter().all(|r| self.is_whole(r)))
    }

    /// Checks that the log has everything that producers sent, at the offsets that were
    /// acknowledged.
    fn check_end(&self) {
        for (part, truth) in self.truths.iter().enumerate() {
            let mine = self.clients.iter().filter(|client| client.part == part);
            truth.check_end(&mine.map(|client| (client.id, client.next)).collect());
        }
    }

    /// Whether every replica that must have the segment has all committed batches of it.
    fn is_whole(&self, record: &Record) -> bool {
        let seg = record.seg();
        let visible = self.truths[record.part].visible_end();
        let must: Vec<ReplicaId> =
            if record.end.is_some() { self.must_have(seg) } else { record.open.replicas.clone() };
        self.nodes.iter().all(|node| {
            let Some(replica) = node.memory.replicas.get(&seg) else { return true };
            if !must.contains(&node.member()) {
                return true;
            }
            match record.end {
                Some(end) => replica.end() == end,
                None => replica.readable_end() == visible,
            }
        })
    }
}
