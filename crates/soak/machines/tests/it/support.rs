//! What the tests share.

use std::{
    net::{IpAddr, Ipv4Addr},
    path::Path,
    sync::mpsc,
    thread,
    time::Duration,
};

use walrus_machines::{Machine, Process, World};

pub(crate) const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const HOUR: Duration = Duration::from_secs(3600);

/// A machine at [`ADDRESS`] with one drive.
pub(crate) fn machine(world: &'static World) -> Machine {
    let machine = world.add_machine("node", ADDRESS);
    machine.mount(Path::new("/"), 1 << 30);
    machine
}

/// Starts a process, and gives it a second.
pub(crate) fn start(machine: &Machine, main: impl FnOnce() + Send + 'static) -> Process {
    let process = machine.start(move || {
        main();
        0
    });
    thread::sleep(SECOND);
    process
}

/// Runs a process to its end, and returns its result.
pub(crate) fn run<T: Send + 'static>(
    machine: &Machine,
    main: impl FnOnce() -> T + Send + 'static,
) -> T {
    let (sender, result) = mpsc::channel();
    start(machine, move || sender.send(main()).unwrap());
    result.recv_timeout(HOUR).unwrap()
}

pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    walrus_host::runtime().build().unwrap().block_on(work)
}
