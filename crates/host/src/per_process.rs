//! State in a `static`.

use std::{collections::BTreeMap, ops::Deref, sync::OnceLock};

use parking_lot::Mutex;

use crate::machine::simulated;

/// A value that each process creates when it first uses it.
///
/// The nodes of a simulation share their statics, and a killed one never returns a permit or releases
/// a lock. So each of them gets a value of its own, which is never dropped.
#[derive(Debug)]
pub struct PerProcess<T: 'static> {
    create: fn() -> T,
    real: OnceLock<T>,
    simulated: Mutex<BTreeMap<u32, &'static OnceLock<T>>>,
}

impl<T> PerProcess<T> {
    pub const fn new(create: fn() -> T) -> Self {
        Self { create, real: OnceLock::new(), simulated: Mutex::new(BTreeMap::new()) }
    }

    /// The lock is released before the value is created, because the process may be killed meanwhile.
    fn cell_of(&self, process: u32) -> &OnceLock<T> {
        self.simulated.lock().entry(process).or_insert_with(|| Box::leak(Box::default()))
    }
}

impl<T> Deref for PerProcess<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        let cell = match simulated() {
            None => &self.real,
            Some(machine) => self.cell_of(machine.process_id()),
        };
        cell.get_or_init(self.create)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

    use super::*;

    #[test]
    fn the_threads_of_a_process_share_one_value() {
        static COUNT: PerProcess<AtomicU32> = PerProcess::new(|| AtomicU32::new(7));
        std::thread::spawn(|| COUNT.fetch_add(1, Relaxed)).join().unwrap();
        assert_eq!(COUNT.load(Relaxed), 8);
    }

    #[test]
    fn simulated_processes_share_no_value() {
        let values = PerProcess::new(|| 0);
        values.cell_of(1).set(7).unwrap();
        assert_eq!((values.cell_of(1).get(), values.cell_of(2).get()), (Some(&7), None));
    }
}
