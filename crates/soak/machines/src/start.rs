//! Starts a simulation, and watches from outside that its clock advances.

use std::{
    sync::{
        Once,
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};

use crate::{Machine, Process, World, c_library, host::CallersMachine, threads::Thread};

/// A simulation is stuck if its clock advances by less than [`PROGRESS_MIN`] in this real time, or
/// while the process uses [`CPU_TIME_MAX`].
const PATIENCE: Duration = Duration::from_secs(120);
const CPU_TIME_MAX: Duration = Duration::from_secs(15);
const LOOK_EVERY: Duration = Duration::from_secs(1);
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
    let mut last = Progress::of(world);
    loop {
        match outcome.recv_timeout(LOOK_EVERY) {
            Ok(result) => return Ok(result),
            Err(RecvTimeoutError::Disconnected) => return Err(Stuck::Panicked),
            Err(RecvTimeoutError::Timeout) => {}
        }
        let now = Progress::of(world);
        if now.simulated >= last.simulated + PROGRESS_MIN {
            last = now;
        } else if now.real >= last.real + PATIENCE || now.cpu >= last.cpu + CPU_TIME_MAX {
            return Err(Stuck::ClockStands { at: now.simulated });
        }
    }
}

/// Three clocks, as a thread outside of the simulation reads them.
struct Progress {
    simulated: Duration,
    real: Instant,
    cpu: Duration,
}

impl Progress {
    fn of(world: &World) -> Self {
        let cpu = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
        Self { simulated: world.now(), real: Instant::now(), cpu }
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
