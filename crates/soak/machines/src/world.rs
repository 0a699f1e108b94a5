//! One simulation: its clock, network and buckets, and the hash of everything that has happened.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use walrus_types::chance::Chance;

use crate::{
    Bucket, Firewall, Link, Machine,
    network::Network,
    threads::{Thread, Threads},
    timeline::Timeline,
};

/// All machines of a simulation share this.
#[derive(Debug)]
pub struct World {
    pub(crate) timeline: &'static Timeline,
    pub(crate) threads: Threads,
    pub(crate) network: Network,
    random: Mutex<Chance>,
    buckets: Mutex<BTreeMap<String, Arc<Bucket>>>,
}

impl World {
    /// The address of the machine that runs the first process.
    pub const FIRST_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 100));

    pub(crate) fn new(seed: u64) -> Self {
        let mut random = Chance::seeded(seed);
        let timeline: &'static Timeline = Box::leak(Box::default());
        Self {
            timeline,
            threads: Threads::new(timeline, Chance::seeded(random.draw())),
            network: Network::new(Chance::seeded(random.draw())),
            random: Mutex::new(random),
            buckets: Mutex::default(),
        }
    }

    /// The simulation of the calling thread, if it belongs to one.
    pub fn current() -> Option<&'static Self> {
        Thread::current().map(|thread| thread.process.world())
    }

    /// The simulated time since the start. No fault changes this clock.
    pub fn now(&self) -> Duration {
        self.timeline.now()
    }

    /// Adds a machine that is switched on, and has no drive yet.
    pub fn add_machine(&'static self, name: &str, address: IpAddr) -> Machine {
        Machine::new(self, name, address)
    }

    /// Sets how packets travel from one machine to another. The other direction stays as it is.
    pub fn set_link(&self, from: IpAddr, to: IpAddr, link: Link) {
        self.network.set_link(from, to, link);
    }

    /// Sets what a machine does with new connections of other machines.
    pub fn set_firewall(&self, machine: IpAddr, firewall: Firewall) {
        self.network.set_firewall(machine, firewall);
    }

    /// Resets the connections between two machines, as a firewall that forgets them does.
    pub fn reset_connections(&self, first: IpAddr, second: IpAddr) {
        self.network.reset(first, second);
    }

    /// The bucket of the URL `s3://NAME`. It exists from its first use.
    pub fn bucket(&self, name: &str) -> Arc<Bucket> {
        let mut buckets = self.buckets.lock();
        let new = || Arc::new(Bucket::new(self.timeline, self.new_random()));
        Arc::clone(buckets.entry(name.to_owned()).or_insert_with(new))
    }

    /// A stream of random numbers for a new part of the simulation.
    pub fn new_random(&self) -> Chance {
        Chance::seeded(self.random.lock().draw())
    }

    /// The hash of all bytes that were sent or written so far, and of their times.
    pub fn hash(&self) -> u64 {
        self.timeline.hash()
    }

    /// How often one thread has taken over from another.
    pub fn switches(&self) -> u64 {
        self.threads.switches()
    }
}
