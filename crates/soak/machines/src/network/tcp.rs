//! The rules of the simulated TCP: ordered bytes with delays, a bounded window, short reads and
//! writes, retransmission over a cut link, resets, and time-outs. Time is passed in.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io::{self, ErrorKind, IoSlice},
    net::{IpAddr, SocketAddr},
    task::{Poll, Waker},
    time::Duration,
};

use bytes::Bytes;
use tokio::io::ReadBuf;
use walrus_types::chance::Chance;

use super::socket::{Ends, Packet, Reading, Socket, SocketId};
use crate::schedule::ProcessId;

/// A packet arrives after a time in this range, in microseconds, and the delay of its link.
const LATENCY_MICROS: (u64, u64) = (50, 400);
/// A write waits while the other end has not read this many bytes.
const WINDOW_BYTES: usize = 256 << 10;
/// One in this many reads and writes is shorter than it could be.
const SHORT_ONE_IN: u64 = 32;
/// A packet that does not get through is sent again after as long as it has waited, within these
/// limits. Linux waits for up to two minutes, which would only make runs longer.
const RETRANSMIT: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(3));
const PROBE_EVERY: Duration = Duration::from_secs(2);
/// The ports that a machine picks by itself.
const FREE_PORTS: (u16, u16) = (32_768, 60_999);

/// How packets travel from one machine to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Link {
    #[default]
    Healthy,
    /// Each packet takes up to this much longer.
    Slow(Duration),
    /// Packets are dropped.
    Cut,
}

/// What a machine does with new connections of other machines. Open ones are not affected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Firewall {
    #[default]
    Accepts,
    Refuses,
    Drops,
}

#[derive(Debug)]
struct Port {
    owner: ProcessId,
    backlog: VecDeque<SocketId>,
    acceptor: Option<Waker>,
}

#[derive(Debug)]
pub(super) struct Tcp {
    random: Chance,
    now: Duration,
    links: BTreeMap<(IpAddr, IpAddr), Link>,
    firewalls: BTreeMap<IpAddr, Firewall>,
    switched_off: BTreeSet<IpAddr>,
    ports: BTreeMap<SocketAddr, Port>,
    sockets: BTreeMap<SocketId, Socket>,
    /// The `due` of all sockets.
    deliveries: BTreeSet<(Duration, SocketId)>,
    last_id: u64,
    last_port: u16,
    woken: Vec<Waker>,
}

/// The calls of programs.
impl Tcp {
    pub(super) fn listen(&mut self, owner: ProcessId, at: SocketAddr) -> io::Result<SocketAddr> {
        let address = if at.port() == 0 { self.free_port(at.ip()) } else { at };
        if self.ports.contains_key(&address) {
            return Err(ErrorKind::AddrInUse.into());
        }
        self.ports.insert(address, Port { owner, backlog: VecDeque::new(), acceptor: None });
        Ok(address)
    }

    pub(super) fn poll_accept(&mut self, at: SocketAddr, waker: &Waker) -> Poll<(SocketId, Ends)> {
        let port = self.ports.get_mut(&at).expect("a port is open while its listener exists");
        let Some(id) = port.backlog.pop_front() else {
            port.acceptor = Some(waker.clone());
            return Poll::Pending;
        };
        Poll::Ready((id, self.socket(id).ends))
    }

    pub(super) fn close_port(&mut self, at: SocketAddr) {
        let Some(port) = self.ports.remove(&at) else { return };
        for id in port.backlog {
            self.send(id, Packet::Reset);
            self.close(id);
        }
    }

    pub(super) fn connect(
        &mut self,
        owner: ProcessId,
        from: IpAddr,
        to: SocketAddr,
    ) -> (SocketId, Ends) {
        let ends = Ends { local: self.free_port(from), peer: to };
        let id = self.add(Socket::new(ends, owner));
        self.send(id, Packet::Connect);
        (id, ends)
    }

    pub(super) fn poll_connected(&mut self, id: SocketId, waker: &Waker) -> Poll<io::Result<()>> {
        let socket = self.socket(id);
        if socket.other.is_some() {
            return Poll::Ready(Ok(()));
        }
        if let Some(error) = socket.error {
            return Poll::Ready(Err(error.into()));
        }
        socket.writer = Some(waker.clone());
        Poll::Pending
    }

    pub(super) fn poll_read(
        &mut self,
        id: SocketId,
        buffer: &mut ReadBuf<'_>,
        reading: Reading,
        waker: &Waker,
    ) -> Poll<io::Result<()>> {
        let socket = self.socket(id);
        let Some(first) = socket.inbox.front() else {
            if socket.other_has_finished {
                return Poll::Ready(Ok(()));
            }
            if let Some(error) = socket.error {
                return Poll::Ready(Err(error.into()));
            }
            socket.reader = Some(waker.clone());
            return Poll::Pending;
        };
        let first_bytes = first.len();
        let bytes_max = self.short_part(first_bytes).unwrap_or(usize::MAX).min(buffer.remaining());
        let socket = self.socket(id);
        let bytes = socket.read(bytes_max, reading, |piece| buffer.put_slice(piece));
        let sender = socket.other.and_then(|other| self.sockets.get_mut(&other));
        if reading == Reading::Take
            && let Some(sender) = sender
        {
            sender.unread_bytes -= bytes;
            self.woken.extend(sender.writer.take());
        }
        Poll::Ready(Ok(()))
    }

    /// Returns the bytes that were taken.
    pub(super) fn poll_write(
        &mut self,
        id: SocketId,
        pieces: &[IoSlice<'_>],
        waker: &Waker,
    ) -> Poll<io::Result<Bytes>> {
        let socket = self.socket(id);
        if let Some(error) = socket.error {
            return Poll::Ready(Err(error.into()));
        }
        if socket.has_finished {
            return Poll::Ready(Err(ErrorKind::BrokenPipe.into()));
        }
        let room = WINDOW_BYTES.saturating_sub(socket.unread_bytes);
        if room == 0 {
            socket.writer = Some(waker.clone());
            return Poll::Pending;
        }
        let fitting = room.min(pieces.iter().map(|piece| piece.len()).sum());
        if fitting == 0 {
            return Poll::Ready(Ok(Bytes::new()));
        }
        let bytes = self.short_part(fitting).unwrap_or(fitting);
        let mut taken = Vec::with_capacity(bytes);
        for piece in pieces {
            taken.extend_from_slice(&piece[..piece.len().min(bytes - taken.len())]);
        }
        let taken = Bytes::from(taken);
        self.socket(id).unread_bytes += bytes;
        self.send(id, Packet::Data(taken.clone()));
        Poll::Ready(Ok(taken))
    }

    pub(super) fn shut_down(&mut self, id: SocketId) {
        if !std::mem::replace(&mut self.socket(id).has_finished, true) {
            self.send(id, Packet::Finish);
        }
    }

    pub(super) fn give_up_after(&mut self, id: SocketId, silence: Duration) {
        let socket = self.socket(id);
        socket.silence_max = silence;
        socket.sends_probes = true;
        self.plan(id);
    }

    pub(super) fn is_closed(&mut self, id: SocketId) -> bool {
        let socket = self.socket(id);
        socket.other_has_finished || socket.error.is_some()
    }

    pub(super) fn close(&mut self, id: SocketId) {
        let socket = self.socket(id);
        if socket.other.is_none() {
            self.remove(id);
            return;
        }
        // As on Linux, the other end learns that bytes of it were not read.
        if socket.inbox.is_empty() {
            self.shut_down(id);
        } else {
            self.send(id, Packet::Reset);
        }
        let socket = self.socket(id);
        socket.owner = None;
        socket.reader = None;
        socket.writer = None;
        self.plan(id);
    }
}

/// The faults, and the passing of time.
impl Tcp {
    pub(super) const fn new(random: Chance) -> Self {
        Self {
            random,
            now: Duration::ZERO,
            links: BTreeMap::new(),
            firewalls: BTreeMap::new(),
            switched_off: BTreeSet::new(),
            ports: BTreeMap::new(),
            sockets: BTreeMap::new(),
            deliveries: BTreeSet::new(),
            last_id: 0,
            last_port: FREE_PORTS.0,
            woken: Vec::new(),
        }
    }

    pub(super) const fn set_time(&mut self, now: Duration) {
        self.now = now;
    }

    /// The tasks that can continue.
    pub(super) fn take_woken(&mut self) -> Vec<Waker> {
        std::mem::take(&mut self.woken)
    }

    pub(super) fn next_delivery(&self) -> Option<Duration> {
        self.deliveries.first().map(|(at, _)| *at)
    }

    pub(super) fn set_link(&mut self, from: IpAddr, to: IpAddr, link: Link) {
        self.links.insert((from, to), link);
    }

    pub(super) fn set_firewall(&mut self, machine: IpAddr, firewall: Firewall) {
        self.firewalls.insert(machine, firewall);
    }

    pub(super) fn reset_between(&mut self, first: IpAddr, second: IpAddr) {
        let is_between = |socket: &Socket| {
            let machines = [socket.ends.local.ip(), socket.ends.peer.ip()];
            machines == [first, second] || machines == [second, first]
        };
        for id in self.find(is_between) {
            self.fail(id, ErrorKind::ConnectionReset);
        }
    }

    /// Closes the ports and sockets of a process that has ended.
    pub(super) fn close_all(&mut self, process: ProcessId) {
        self.ports.retain(|_, port| port.owner != process);
        for id in self.find(|socket| socket.owner == Some(process)) {
            self.close(id);
        }
    }

    /// The other ends learn nothing.
    pub(super) fn switch_off(&mut self, machine: IpAddr) {
        self.switched_off.insert(machine);
        self.ports.retain(|address, _| address.ip() != machine);
        for id in self.find(|socket| socket.ends.local.ip() == machine) {
            self.remove(id);
        }
    }

    pub(super) fn switch_on(&mut self, machine: IpAddr) -> bool {
        self.switched_off.remove(&machine)
    }

    /// Delivers the packets that are due.
    pub(super) fn deliver(&mut self) {
        while let Some(&(at, id)) = self.deliveries.first()
            && at <= self.now
        {
            let now = self.now;
            let socket = self.socket(id);
            let (_, packet) = socket.outbox.pop_front().unwrap_or((now, Packet::Probe));
            if self.gets_through(id, &packet) {
                self.socket(id).blocked_since = None;
                self.arrive(id, packet);
            } else {
                self.retransmit(id, packet);
            }
            self.plan(id);
        }
    }

    fn gets_through(&self, id: SocketId, packet: &Packet) -> bool {
        let socket = &self.sockets[&id];
        let from = socket.ends.local.ip();
        let to = socket.ends.peer.ip();
        let is_unknown_there = socket.other.is_none_or(|other| !self.sockets.contains_key(&other));
        let needs_reply = is_unknown_there || matches!(packet, Packet::Probe);
        let is_dropped =
            matches!(packet, Packet::Connect) && self.firewall(from, to) == Firewall::Drops;
        !self.switched_off.contains(&to)
            && !is_dropped
            && self.link(from, to) != Link::Cut
            && (!needs_reply || self.link(to, from) != Link::Cut)
    }

    fn retransmit(&mut self, id: SocketId, packet: Packet) {
        let now = self.now;
        let socket = self.socket(id);
        let waited = now.saturating_sub(*socket.blocked_since.get_or_insert(now));
        if waited >= socket.silence_max {
            self.fail(id, ErrorKind::TimedOut);
            return;
        }
        let (least, most) = RETRANSMIT;
        let pause = waited.clamp(least, most).min(socket.silence_max.saturating_sub(waited));
        socket.outbox.push_front((now + pause, packet));
    }

    /// A packet of the socket `from` has reached the other machine.
    fn arrive(&mut self, from: SocketId, packet: Packet) {
        let Some(to) = self.socket(from).other else { return self.shake_hands(from) };
        let Some(receiver) = self.sockets.get_mut(&to) else {
            return self.fail(from, ErrorKind::ConnectionReset);
        };
        match packet {
            Packet::Connect => unreachable!("a socket connects once"),
            Packet::Reset => self.fail(to, ErrorKind::ConnectionReset),
            _ if receiver.error.is_some() => self.fail(from, ErrorKind::ConnectionReset),
            Packet::Probe => {}
            Packet::Data(_) if receiver.owner.is_none() => self.send(to, Packet::Reset),
            Packet::Data(bytes) => {
                receiver.inbox.push_back(bytes);
                self.woken.extend(receiver.reader.take());
            }
            Packet::Finish => {
                receiver.other_has_finished = true;
                self.woken.extend(receiver.reader.take());
            }
        }
    }

    fn shake_hands(&mut self, client: SocketId) {
        let Ends { local, peer } = self.socket(client).ends;
        if self.firewall(local.ip(), peer.ip()) != Firewall::Accepts {
            return self.fail(client, ErrorKind::ConnectionRefused);
        }
        let Some(port) = self.ports.get(&peer) else {
            return self.fail(client, ErrorKind::ConnectionRefused);
        };
        let ends = Ends { local: peer, peer: local };
        let server = self.add(Socket { other: Some(client), ..Socket::new(ends, port.owner) });
        let port = self.ports.get_mut(&peer).expect("it was just found");
        port.backlog.push_back(server);
        self.woken.extend(port.acceptor.take());
        let socket = self.socket(client);
        socket.other = Some(server);
        let connecting = socket.writer.take();
        self.woken.extend(connecting);
    }

    fn send(&mut self, id: SocketId, packet: Packet) {
        let Ends { local, peer } = self.socket(id).ends;
        let (least, most) = LATENCY_MICROS;
        let mut latency = Duration::from_micros(self.random.between(least, most));
        if let Link::Slow(delay_max) = self.link(local.ip(), peer.ip()) {
            let percent = u32::try_from(self.random.between(25, 100)).expect("it is small");
            latency += delay_max * percent / 100;
        }
        let arrives = self.now + latency;
        let socket = self.socket(id);
        if socket.error.is_none() {
            socket.outbox.push_back((arrives, packet));
            self.plan(id);
        }
    }

    fn fail(&mut self, id: SocketId, error: ErrorKind) {
        let socket = self.socket(id);
        socket.error.get_or_insert(error);
        socket.outbox.clear();
        let tasks = [socket.reader.take(), socket.writer.take()];
        self.woken.extend(tasks.into_iter().flatten());
        self.plan(id);
    }

    /// Sets when a socket sends next. Removes one that is closed and has nothing to send.
    fn plan(&mut self, id: SocketId) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        if let Some(due) = socket.due.take() {
            self.deliveries.remove(&(due, id));
        }
        let due = match socket.outbox.front() {
            Some((arrives, _)) => *arrives,
            None if socket.owner.is_none() => return self.remove(id),
            None if socket.sends_probes && socket.error.is_none() => self.now + PROBE_EVERY,
            None => return,
        };
        socket.due = Some(due);
        self.deliveries.insert((due, id));
    }

    /// The length of a read or write of `bytes` that is cut short, if this one is.
    fn short_part(&mut self, bytes: usize) -> Option<usize> {
        if self.random.one_in(SHORT_ONE_IN) { Some(1 + self.random.index(bytes)) } else { None }
    }

    fn link(&self, from: IpAddr, to: IpAddr) -> Link {
        self.links.get(&(from, to)).copied().unwrap_or_default()
    }

    fn firewall(&self, from: IpAddr, to: IpAddr) -> Firewall {
        if from == to {
            return Firewall::default();
        }
        self.firewalls.get(&to).copied().unwrap_or_default()
    }

    fn free_port(&mut self, machine: IpAddr) -> SocketAddr {
        let (first, last) = FREE_PORTS;
        self.last_port = if self.last_port == last { first } else { self.last_port + 1 };
        SocketAddr::new(machine, self.last_port)
    }

    fn find(&self, wanted: impl Fn(&Socket) -> bool) -> Vec<SocketId> {
        self.sockets.iter().filter(|(_, socket)| wanted(socket)).map(|(id, _)| *id).collect()
    }

    fn socket(&mut self, id: SocketId) -> &mut Socket {
        self.sockets.get_mut(&id).expect("a socket exists until it is closed")
    }

    fn add(&mut self, socket: Socket) -> SocketId {
        self.last_id += 1;
        self.sockets.insert(SocketId(self.last_id), socket);
        SocketId(self.last_id)
    }

    fn remove(&mut self, id: SocketId) {
        if let Some(Socket { due: Some(due), .. }) = self.sockets.remove(&id) {
            self.deliveries.remove(&(due, id));
        }
    }
}
