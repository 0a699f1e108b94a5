//! Reports the node's state to systemd, as `sd_notify(3)` describes it.
//!
//! systemd passes the address of its socket in `NOTIFY_SOCKET` and the watchdog's time limit in
//! `WATCHDOG_USEC`. Without them nothing is sent. A message is one datagram with lines
//! `NAME=value`.

use std::{
    ffi::OsStr,
    io,
    os::{
        linux::net::SocketAddrExt as _,
        unix::{
            ffi::OsStrExt as _,
            net::{SocketAddr, UnixDatagram},
        },
    },
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use rustix::time::{ClockId, clock_gettime};
use tracing::warn;
use walrus_host::process;

/// systemd reads its socket at once; a node must not wait longer for one that does not.
const SEND_MAX: Duration = Duration::from_secs(1);
/// systemd ignores messages over 4 KiB.
const STATUS_CHARS_MAX: usize = 1_000;

/// The connection to systemd. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Systemd(Option<Arc<Manager>>);

#[derive(Debug)]
struct Manager {
    socket: UnixDatagram,
    /// Whether systemd takes the node for started.
    started: AtomicBool,
    watchdog: Option<Duration>,
}

impl Systemd {
    /// The systemd that started this process, if one did and waits for messages.
    pub fn from_env() -> Self {
        let Some(socket) = process::var_os("NOTIFY_SOCKET").filter(|socket| !socket.is_empty())
        else {
            return Self::default();
        };
        let pid = process::id().to_string();
        let is_for_this = process::var("WATCHDOG_PID").is_none_or(|other| other == pid);
        let watchdog = if is_for_this { process::var("WATCHDOG_USEC") } else { None };
        Self::connect(&socket, watchdog.as_deref()).unwrap_or_else(|why| {
            warn!(?socket, %why, "systemd cannot be notified: NOTIFY_SOCKET cannot be used");
            Self::default()
        })
    }

    fn connect(socket: &OsStr, watchdog: Option<&str>) -> io::Result<Self> {
        // An abstract address is written with an `@` in place of its first byte, which is 0.
        let address = match socket.as_bytes() {
            [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
            _ => SocketAddr::from_pathname(socket)?,
        };
        let socket = UnixDatagram::unbound()?;
        socket.connect_addr(&address)?;
        socket.set_write_timeout(Some(SEND_MAX))?;
        let watchdog = watchdog.and_then(|micros| micros.parse().ok()).filter(|micros| *micros > 0);
        let watchdog = watchdog.map(Duration::from_micros);
        Ok(Self(Some(Arc::new(Manager { socket, started: AtomicBool::new(false), watchdog }))))
    }

    /// The node does not serve yet, or not again.
    pub fn starting(&self, status: &str) {
        self.send(&status_line(status));
    }

    /// The node serves: units that wait for this one start now.
    pub fn ready(&self, status: &str) {
        if let Some(manager) = &self.0 {
            manager.started.store(true, Relaxed);
        }
        self.send(&format!("READY=1\n{}", status_line(status)));
    }

    /// The node stops.
    pub fn stopping(&self, status: &str) {
        self.send(&format!("STOPPING=1\n{}", status_line(status)));
    }

    /// Reads the settings again by `reload`. systemd learns of its begin and its end, unless the
    /// node is still starting: the end of a reload means "ready".
    pub fn reloading(&self, reload: impl FnOnce()) {
        let started = self.0.as_ref().is_some_and(|manager| manager.started.load(Relaxed));
        if started {
            #[expect(clippy::disallowed_methods, reason = "only a real process has a systemd")]
            let now = clock_gettime(ClockId::Monotonic);
            let micros = now.tv_sec * 1_000_000 + now.tv_nsec / 1_000;
            self.send(&format!("RELOADING=1\nMONOTONIC_USEC={micros}"));
        }
        reload();
        if started {
            self.send("READY=1");
        }
    }

    /// Reports at half the watchdog's time limit that this process still runs its tasks. Ends at
    /// once where there is no watchdog.
    pub async fn feed_watchdog(self) {
        let Some(limit) = self.0.as_ref().and_then(|manager| manager.watchdog) else { return };
        let mut beats = tokio::time::interval(limit / 2);
        beats.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            beats.tick().await;
            self.send("WATCHDOG=1");
        }
    }

    fn send(&self, message: &str) {
        let Some(manager) = &self.0 else { return };
        if let Err(why) = manager.socket.send(message.as_bytes()) {
            warn!(%why, message, "systemd was not notified");
        }
    }
}

/// One line, however many the text has.
fn status_line(status: &str) -> String {
    let words: Vec<&str> = status.split_whitespace().collect();
    let line: String = words.join(" ").chars().take(STATUS_CHARS_MAX).collect();
    format!("STATUS={line}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::Health;

    /// A socket in systemd's place, and what it received.
    struct Received(UnixDatagram);

    impl Received {
        fn next(&self) -> Option<String> {
            let mut message = [0; 4096];
            let length = self.0.recv(&mut message).ok()?;
            Some(String::from_utf8_lossy(&message[..length]).into_owned())
        }

        fn all(&self) -> Vec<String> {
            std::iter::from_fn(|| self.next()).collect()
        }
    }

    fn systemd(watchdog: Option<&str>) -> (Systemd, Received) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        socket.set_nonblocking(true).unwrap();
        (Systemd::connect(path.as_os_str(), watchdog).unwrap(), Received(socket))
    }

    #[test]
    fn systemd_learns_each_state_of_the_node_once() {
        let (systemd, received) = systemd(None);
        let health = Health::new("reading the log").reported_to(systemd);
        health.starting("waiting for\n  n2");
        health.starting("waiting for\n  n2");
        health.ready();
        health.ready();
        health.drain();
        health.fail("torn");
        assert_eq!(
            received.all(),
            [
                "STATUS=starting: reading the log",
                "STATUS=starting: waiting for n2",
                "READY=1\nSTATUS=ready: clients are served",
                "STOPPING=1\nSTATUS=draining: the node is stopping",
                "STOPPING=1\nSTATUS=failed: torn",
            ]
        );
    }

    #[test]
    fn a_reload_makes_no_node_ready_that_is_still_starting() {
        let (systemd, received) = systemd(None);
        systemd.reloading(|| {});
        assert_eq!(received.all(), Vec::<String>::new());
        systemd.ready("");
        systemd
            .reloading(|| assert!(received.all()[1].starts_with("RELOADING=1\nMONOTONIC_USEC=")));
        assert_eq!(received.all(), ["READY=1"]);
    }

    #[tokio::test]
    async fn the_watchdog_is_fed_where_there_is_one() {
        let (nobody, received) = systemd(Some("0"));
        nobody.feed_watchdog().await;
        assert_eq!(received.all(), Vec::<String>::new());
        let (systemd, received) = systemd(Some("2000"));
        let feeds = tokio::spawn(systemd.feed_watchdog());
        while received.next().is_none_or(|message| message != "WATCHDOG=1") {
            tokio::task::yield_now().await;
        }
        feeds.abort();
    }

    #[test]
    fn an_address_that_begins_with_an_at_sign_is_abstract() {
        let name = format!("walrus-notify-{}", process::id());
        let address = SocketAddr::from_abstract_name(&name).unwrap();
        let received = Received(UnixDatagram::bind_addr(&address).unwrap());
        Systemd::connect(OsStr::new(&format!("@{name}")), None).unwrap().starting("so");
        assert_eq!(received.next().unwrap(), "STATUS=so");
    }

    #[test]
    fn a_status_is_one_line_that_systemd_takes() {
        assert_eq!(
            status_line("failed: torn\n  next: mend it"),
            "STATUS=failed: torn next: mend it"
        );
        assert!(status_line(&"ä".repeat(9_999)).len() < 4096);
    }
}
