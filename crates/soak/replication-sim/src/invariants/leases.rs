//! After its segment was sealed, a leader serves reads for at most the duration of a lease, even if
//! its metadata is old.

use crate::world::World;

impl World {
    pub(crate) fn check_lease(&mut self, at: usize) {
        let now = self.clock(at);
        let memory = &self.nodes[at].memory;
        for (part, lead) in &memory.leads {
            if !memory.lease.may_read(&lead.lease, now) {
                continue;
            }
            let epoch = lead.leader.epoch();
            if let Some(sealed_at) = self.truths[*part].sealed_at.get(&epoch) {
                self.counts.stale_leaders += 1;
                let ms = self.now - sealed_at;
                let ttl_ms = Self::ttl_ms();
                must!(
                    ms <= ttl_ms,
                    "{at} still serves reads of {epoch}, which was sealed {ms} ms ago"
                );
            }
        }
    }
}
