//! TCP between the machines. `tcp.rs` has the rules; this file connects them to tasks and time.

mod socket;
mod tcp;

use std::{
    fmt,
    future::poll_fn,
    io::{self, IoSlice},
    net::{IpAddr, SocketAddr},
    sync::{Arc, OnceLock},
    task::{Context, Poll},
    thread,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::io::ReadBuf;
use walrus_host::machine::{Connection, Listener};
use walrus_types::chance::Chance;

pub use self::tcp::{Firewall, Link};
use self::{
    socket::{Ends, Reading, SocketId},
    tcp::Tcp,
};
use crate::{Process, World, schedule::ProcessId, threads::Thread};

#[derive(Debug)]
pub(crate) struct Network {
    tcp: Mutex<Tcp>,
    /// The thread that delivers packets when they are due.
    carrier: OnceLock<&'static Thread>,
}

impl Network {
    pub(crate) fn new(random: Chance) -> Self {
        Self { tcp: Mutex::new(Tcp::new(random)), carrier: OnceLock::new() }
    }

    pub(crate) fn start(&'static self) {
        let carry = move || {
            let carrier = self.carrier.get_or_init(|| Thread::current().expect("it is simulated"));
            loop {
                self.with(Tcp::deliver);
                // Waking a task may have made this thread wait for a lock, which used up its turn.
                self.with(|_tcp| {});
                carrier.pass();
            }
        };
        let builder = thread::Builder::new().name("network".to_owned());
        builder.spawn(carry).expect("the simulation can start threads");
    }

    /// Runs one step of TCP at the current time, and then what follows from it. Tasks are woken
    /// without the lock, because waking may let another thread run.
    fn with<T>(&self, step: impl FnOnce(&mut Tcp) -> T) -> T {
        let world = World::current().expect("only threads of the simulation use its network");
        let mut tcp = self.tcp.lock();
        tcp.set_time(world.now());
        let result = step(&mut tcp);
        let woken = tcp.take_woken();
        let next = tcp.next_delivery();
        drop(tcp);
        if let Some(carrier) = self.carrier.get()
            && let Some(next) = next
        {
            carrier.run_by(next);
        }
        for waker in woken {
            waker.wake();
        }
        result
    }

    pub(crate) fn set_link(&self, from: IpAddr, to: IpAddr, link: Link) {
        self.with(|tcp| tcp.set_link(from, to, link));
    }

    pub(crate) fn set_firewall(&self, machine: IpAddr, firewall: Firewall) {
        self.with(|tcp| tcp.set_firewall(machine, firewall));
    }

    pub(crate) fn reset(&self, first: IpAddr, second: IpAddr) {
        self.with(|tcp| tcp.reset_between(first, second));
    }

    pub(crate) fn close_all(&self, process: ProcessId) {
        self.with(|tcp| tcp.close_all(process));
    }

    pub(crate) fn switch_off(&self, machine: IpAddr) {
        self.with(|tcp| tcp.switch_off(machine));
    }

    /// Returns whether the machine was off.
    pub(crate) fn switch_on(&self, machine: IpAddr) -> bool {
        self.with(|tcp| tcp.switch_on(machine))
    }
}

pub(crate) fn listen(process: &Process, address: SocketAddr) -> io::Result<Box<dyn Listener>> {
    let own = process.machine().address();
    if address.ip() != own && !address.ip().is_unspecified() {
        return Err(io::ErrorKind::AddrNotAvailable.into());
    }
    let world = process.world();
    let wanted = SocketAddr::new(own, address.port());
    let address = world.network.with(|tcp| tcp.listen(process.id(), wanted))?;
    Ok(Box::new(Port { world, address }))
}

pub(crate) async fn connect(process: &Process, to: SocketAddr) -> io::Result<Arc<dyn Connection>> {
    let world = process.world();
    let from = process.machine().address();
    let (id, ends) = world.network.with(|tcp| tcp.connect(process.id(), from, to));
    // This closes the socket if the caller stops waiting.
    let stream = Stream { world, id, ends };
    poll_fn(|context| world.network.with(|tcp| tcp.poll_connected(id, context.waker()))).await?;
    Ok(Arc::new(stream))
}

struct Port {
    world: &'static World,
    address: SocketAddr,
}

impl Listener for Port {
    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<Arc<dyn Connection>> {
        let world = self.world;
        let accepted = world.network.with(|tcp| tcp.poll_accept(self.address, context.waker()));
        accepted.map(|(id, ends)| Arc::new(Stream { world, id, ends }) as Arc<dyn Connection>)
    }

    fn local_addr(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        self.world.network.with(|tcp| tcp.close_port(self.address));
    }
}

impl fmt::Debug for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

struct Stream {
    world: &'static World,
    id: SocketId,
    ends: Ends,
}

impl Connection for Stream {
    fn poll_read(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let waker = context.waker();
        self.world.network.with(|tcp| tcp.poll_read(self.id, buffer, Reading::Take, waker))
    }

    fn poll_peek(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let waker = context.waker();
        self.world.network.with(|tcp| tcp.poll_read(self.id, buffer, Reading::Peek, waker))
    }

    fn poll_write(
        &self,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written =
            self.world.network.with(|tcp| tcp.poll_write(self.id, pieces, context.waker()));
        let written = std::task::ready!(written)?;
        self.world.timeline.trace(&written);
        if let Some(process) = Process::current() {
            process.count_sent(written.len());
        }
        Poll::Ready(Ok(written.len()))
    }

    fn shut_down(&self) {
        self.world.network.with(|tcp| tcp.shut_down(self.id));
    }

    fn give_up_after(&self, silence: Duration) {
        self.world.network.with(|tcp| tcp.give_up_after(self.id, silence));
    }

    fn is_closed(&self) -> bool {
        self.world.network.with(|tcp| tcp.is_closed(self.id))
    }

    fn local_addr(&self) -> SocketAddr {
        self.ends.local
    }

    fn peer_addr(&self) -> SocketAddr {
        self.ends.peer
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.world.network.with(|tcp| tcp.close(self.id));
    }
}

impl fmt::Debug for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.ends.fmt(f)
    }
}
