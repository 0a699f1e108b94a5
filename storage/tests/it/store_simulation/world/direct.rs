//! Brings direct writes to their later steps, which single random steps seldom reach.

use rand::RngExt as _;

use super::World;

impl World {
    /// Makes all that waits durable, then appends a large batch and stops at any step of its way.
    /// A checkpoint may come at this step, and a power cut after it.
    pub(super) fn hurry(&mut self) {
        while self.driver().step_wal() {}
        if self.store().failed().is_some() {
            return;
        }
        let id = self.open[self.random.random_range(0..2)];
        let bytes = self.random.random_range(4000..12_000);
        self.append_to(id, bytes);
        for _ in 0..self.random.random_range(0..9) {
            self.driver().step_wal();
        }
        if self.random.random_ratio(1, 3) {
            self.driven(|driver| {
                driver.begin_checkpoint().and_then(|()| driver.finish_checkpoint()).is_ok()
            });
            // The release counts when a group records it.
            for step in [super::WalStep::Mark, super::WalStep::Complete] {
                self.driver().take_wal(step);
            }
            if self.random.random_ratio(1, 8) {
                self.crash_with_power_cut();
            }
        }
    }
}
