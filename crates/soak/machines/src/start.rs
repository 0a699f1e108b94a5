//! Starts a simulation, and watches from outside that its clock advances.

use std::{
    sync::{
        Once,
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::Duration,
};

use parking_lot::Mutex;

use crate::{Machine, Process, World, c_library, host::CallersMachine, threads::Thread};

/// A simulation is stuck if its clock advances by less than [`PROGRESS_MIN`] in this real time.
const PATIENCE: Duration = Duration::from_secs(60);
const PROGRESS_MIN: Duration = Duration::from_millis(100);

/// The stack of the first thread. Futures of a build without optimisation are large.
const STACK_BYTES: usize = 64 << 20;

/// A simulation has not come to its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Stuck {
    #[error(
        "the simulated clock stands still at {at:?}: a thread spins, or waits in a real system call"
    )]
    ClockStands { at: Duration },
    #[error("the first thread of the simulation has panicked")]
    Panicked,
}

/// Runs `main` as the first process of a new simulation, on a machine with the address
/// [`World::FIRST_ADDRESS`]. When it returns, all other threads stand still for ever.
///
/// # Errors
/// `main` has not returned.
///
/// # Panics
/// The system refuses a thread.
pub fn simulate<T: Send + 'static>(
    seed: u64,
    main: impl FnOnce(&'static World) -> T + Send + 'static,
) -> Result<T, Stuck> {
    // Threads of two simulations could meet at a lock of the standard library.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    static INSTALLED: Once = Once::new();
    let _alone = ONE_AT_A_TIME.lock();
    INSTALLED.call_once(|| walrus_host::machine::simulate(&CallersMachine));
    let world: &'static World = Box::leak(Box::new(World::new(seed)));
    let (sender, outcome) = mpsc::channel();
    // A new thread has not drawn the keys of its hash maps from the real machine yet.
    let first = thread::Builder::new().name("simulation".to_owned()).stack_size(STACK_BYTES);
    let run = move || {
        let result = {
            let _inside = Inside::enter(world);
            main(world)
        };
        // Nobody waits for a simulation that was given up.
        let _sent = sender.send(result);
    };
    first.spawn(run).expect("the system has a thread for the simulation");
    loop {
        let before = world.now();
        match outcome.recv_timeout(PATIENCE) {
            Ok(result) => return Ok(result),
            Err(RecvTimeoutError::Disconnected) => return Err(Stuck::Panicked),
            Err(RecvTimeoutError::Timeout) if world.now() < before + PROGRESS_MIN => {
                return Err(Stuck::ClockStands { at: world.now() });
            }
            Err(RecvTimeoutError::Timeout) => {}
        }
    }
}

/// While this exists, the calling thread is the first one of a simulation. It keeps the turn when it
/// leaves.
struct Inside;

impl Inside {
    fn enter(world: &'static World) -> Self {
        c_library::stay_on_this_processor();
        let process = Process::new(Machine::new(world, "clients", World::FIRST_ADDRESS));
        Thread::set_current(Some(process.add_thread()));
        world.network.start();
        Self
    }
}

impl Drop for Inside {
    fn drop(&mut self) {
        Thread::set_current(None);
    }
}
