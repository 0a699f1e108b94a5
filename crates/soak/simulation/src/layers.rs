//! Faults that lie on the same link, drive, clock or bucket at the same time.
//!
//! The machines know one state for each of these. It is computed from all faults that last, whenever
//! one begins or ends.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    net::IpAddr,
    path::Path,
    time::Duration,
};

use walrus_machines::{BucketFaults, DriveFaults, Firewall, Link, Machine, World};

use crate::node::DATA;

/// The faults of a run that last.
pub(crate) struct Layers {
    world: &'static World,
    last_id: Cell<u64>,
    lasting: RefCell<BTreeMap<u64, Layer>>,
}

#[derive(Clone)]
pub(crate) enum Layer {
    Link {
        from: IpAddr,
        to: IpAddr,
        link: Link,
    },
    Firewall {
        machine: IpAddr,
        firewall: Firewall,
    },
    /// A fault of the drive with the data directory.
    Drive {
        machine: Machine,
        faults: DriveFaults,
    },
    Clock {
        machine: Machine,
        ahead_ms: i64,
    },
    Bucket {
        name: String,
        faults: BucketFaults,
    },
}

/// Its layers last until it is dropped.
#[must_use]
pub(crate) struct Laid<'a> {
    layers: &'a Layers,
    ids: Vec<u64>,
}

impl Layers {
    pub(crate) fn new(world: &'static World) -> Self {
        Self { world, last_id: Cell::new(0), lasting: RefCell::default() }
    }

    pub(crate) fn lay(&self, layers: impl IntoIterator<Item = Layer>) -> Laid<'_> {
        let mut ids = Vec::new();
        for layer in layers {
            let id = self.last_id.get() + 1;
            self.last_id.set(id);
            self.lasting.borrow_mut().insert(id, layer.clone());
            self.renew(&layer);
            ids.push(id);
        }
        Laid { layers: self, ids }
    }

    /// Sets the state of what this layer lies on.
    fn renew(&self, changed: &Layer) {
        let lasting = self.lasting.borrow();
        match changed {
            Layer::Link { from, to, .. } => {
                self.world.set_link(*from, *to, link_between([*from, *to], &lasting));
            }
            Layer::Firewall { machine, .. } => {
                self.world.set_firewall(*machine, firewall_of(*machine, &lasting));
            }
            Layer::Drive { machine, .. } => {
                let drive = machine.drive(Path::new(DATA)).expect("each node has this drive");
                drive.set_faults(drive_faults(machine.address(), &lasting));
            }
            Layer::Clock { machine, .. } => {
                machine.set_clock_ahead_ms(clock_ahead_ms(machine.address(), &lasting));
            }
            Layer::Bucket { name, .. } => {
                self.world.bucket(name).set_faults(bucket_faults(name, &lasting));
            }
        }
    }
}

impl Drop for Laid<'_> {
    fn drop(&mut self) {
        for id in &self.ids {
            let ended = self.layers.lasting.borrow_mut().remove(id);
            self.layers.renew(&ended.expect("only this guard removes the layer"));
        }
    }
}

fn link_between(ends: [IpAddr; 2], lasting: &BTreeMap<u64, Layer>) -> Link {
    let mut delay = Duration::ZERO;
    for layer in lasting.values() {
        if let Layer::Link { from, to, link } = layer
            && [*from, *to] == ends
        {
            match link {
                Link::Cut => return Link::Cut,
                Link::Slow(more) => delay += *more,
                Link::Healthy => {}
            }
        }
    }
    if delay.is_zero() { Link::Healthy } else { Link::Slow(delay) }
}

fn firewall_of(address: IpAddr, lasting: &BTreeMap<u64, Layer>) -> Firewall {
    let mut worst = Firewall::Accepts;
    for layer in lasting.values() {
        if let Layer::Firewall { machine, firewall } = layer
            && *machine == address
        {
            worst = worst.max(*firewall);
        }
    }
    worst
}

fn drive_faults(address: IpAddr, lasting: &BTreeMap<u64, Layer>) -> DriveFaults {
    let mut worst = DriveFaults::default();
    for layer in lasting.values() {
        if let Layer::Drive { machine, faults } = layer
            && machine.address() == address
        {
            let limits = [worst.free_bytes_max, faults.free_bytes_max];
            worst.free_bytes_max = limits.into_iter().flatten().min();
            worst.delay = worst.delay.max(faults.delay);
            worst.write_fails = worst.write_fails.max(faults.write_fails);
            worst.sync_fails = worst.sync_fails.max(faults.sync_fails);
            worst.is_broken |= faults.is_broken;
        }
    }
    worst
}

fn clock_ahead_ms(address: IpAddr, lasting: &BTreeMap<u64, Layer>) -> i64 {
    let mut sum = 0;
    for layer in lasting.values() {
        if let Layer::Clock { machine, ahead_ms } = layer
            && machine.address() == address
        {
            sum += ahead_ms;
        }
    }
    sum
}

fn bucket_faults(bucket: &str, lasting: &BTreeMap<u64, Layer>) -> BucketFaults {
    let mut worst = BucketFaults::default();
    for layer in lasting.values() {
        if let Layer::Bucket { name, faults } = layer
            && name == bucket
        {
            worst.delay = worst.delay.max(faults.delay);
            worst.fails = worst.fails.max(faults.fails);
            worst.loses_answers = worst.loses_answers.max(faults.loses_answers);
        }
    }
    worst
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_one_fault_of_a_link_does_not_end_another() {
        let from = IpAddr::from([10, 0, 1, 1]);
        let to = IpAddr::from([10, 0, 1, 2]);
        let slow = Link::Slow(Duration::from_millis(5));
        let layers = [Link::Cut, Link::Cut, slow].map(|link| Layer::Link { from, to, link });
        let mut lasting: BTreeMap<u64, Layer> = (0..).zip(layers).collect();
        assert_eq!(link_between([to, from], &lasting), Link::Healthy);
        for expected in [Link::Cut, slow, Link::Healthy] {
            lasting.pop_first();
            assert_eq!(link_between([from, to], &lasting), expected);
        }
    }
}
