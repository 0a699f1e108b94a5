//! One simulation: its clock, network and buckets, and the hash of everything that has happened.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    sync::{
        Arc, Once,
        atomic::{AtomicU64, Ordering},
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::Duration,
};

use parking_lot::Mutex;
use twox_hash::XxHash3_64;
use walrus_types::chance::Chance;

use crate::{
    Bucket, Link, Machine, Process, c_library,
    host::CallersMachine,
    network::Network,
    threads::{Thread, Threads},
};

/// A simulation is stuck if its clock advances by less than [`PROGRESS_MIN`] in this real time.
const PATIENCE: Duration = Duration::from_secs(60);
const PROGRESS_MIN: Duration = Duration::from_millis(100);

/// The stack of the first thread. Futures of a build without optimisation are large.
const STACK_BYTES: usize = 64 << 20;

/// All machines of a simulation share this.
#[derive(Debug)]
pub struct World {
    pub(crate) threads: Threads,
    pub(crate) network: Network,
    random: Mutex<Chance>,
    buckets: Mutex<BTreeMap<String, Arc<Bucket>>>,
    hash: AtomicU64,
}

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

impl World {
    /// The address of the machine that runs the first process.
    pub const FIRST_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 100));

    fn new(seed: u64) -> Self {
        let mut random = Chance::seeded(seed);
        Self {
            threads: Threads::new(Chance::seeded(random.draw())),
            network: Network::new(Chance::seeded(random.draw())),
            random: Mutex::new(random),
            buckets: Mutex::default(),
            hash: AtomicU64::new(0),
        }
    }

    /// The simulation of the calling thread, if it belongs to one.
    pub fn current() -> Option<&'static Self> {
        Thread::current().map(|thread| thread.process.world())
    }

    /// The simulated time since the start. No fault changes this clock.
    pub fn now(&self) -> Duration {
        self.threads.now()
    }

    /// Adds a machine that is switched on, and has no drive yet.
    pub fn add_machine(&'static self, name: &str, address: IpAddr) -> Machine {
        Machine::new(self, name, address)
    }

    /// Sets how packets travel from one machine to another. The other direction stays as it is.
    pub fn set_link(&self, from: IpAddr, to: IpAddr, link: Link) {
        self.network.set_link(from, to, link);
    }

    /// Resets the connections between two machines, as a firewall that forgets them does.
    pub fn reset_connections(&self, first: IpAddr, second: IpAddr) {
        self.network.reset(first, second);
    }

    /// The bucket of the URL `s3://NAME`. It exists from its first use.
    pub fn bucket(&'static self, name: &str) -> Arc<Bucket> {
        let mut buckets = self.buckets.lock();
        let new = || Arc::new(Bucket::new(self, self.new_random()));
        Arc::clone(buckets.entry(name.to_owned()).or_insert_with(new))
    }

    /// A stream of random numbers for a new part of the simulation.
    pub fn new_random(&self) -> Chance {
        Chance::seeded(self.random.lock().draw())
    }

    /// The hash of all bytes that were sent or written so far, and of their times.
    pub fn hash(&self) -> u64 {
        self.hash.load(Ordering::Relaxed)
    }

    /// How often one thread has taken over from another.
    pub fn switches(&self) -> u64 {
        self.threads.switches()
    }

    /// Adds bytes that are sent or written now to the hash.
    pub(crate) fn trace(&self, bytes: &[u8]) {
        let nanos = u64::try_from(self.now().as_nanos()).unwrap_or(u64::MAX);
        let hash = XxHash3_64::oneshot_with_seed(self.hash() ^ nanos, bytes);
        self.hash.store(hash, Ordering::Relaxed);
    }
}
