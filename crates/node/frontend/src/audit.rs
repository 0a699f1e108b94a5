//! The audit log: who did what, and who was refused what, as lines of JSON.
//!
//! A thread of its own writes the lines. If it cannot keep up, events are dropped and counted: a
//! request never waits for this log. It has no payloads, keys, passwords or whole requests. Denials
//! that repeat are one line a minute with their count.

use std::{
    io::{self, Write as _},
    net::IpAddr,
    path::{Path, PathBuf},
    sync::{
        atomic::{AtomicU64, Ordering::Relaxed},
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread::JoinHandle,
};

use serde::Serialize;
use tracing::warn;
use walrus_config::AuditConfig;
use walrus_host::fs::{self, File, OpenOptions};
use walrus_types::{NodeId, TimestampMs, time::Utc};

/// Events that wait to be written.
const QUEUE_MAX: usize = 4_096;

/// Something that happened. Empty fields are left out.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct Event<'a> {
    /// `login`, `access` for what a rule denied, `request` for a change that was asked for, or
    /// `change` for one that has happened.
    pub event: &'a str,
    /// `ok`, `refused`, or `logged` for what the rules would have denied.
    pub result: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub principal: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<IpAddr>,
    /// How the client logged in, or the route of the admin API.
    #[serde(skip_serializing_if = "str::is_empty")]
    pub method: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub operation: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub resource: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub why: &'a str,
    /// What has changed, as the journal has it.
    #[serde(skip_serializing_if = "str::is_empty")]
    pub change: &'a str,
    /// How often it happened since the last line about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
}

/// A line: the event with its time and node.
#[derive(Serialize)]
struct Line<'a> {
    time: String,
    node: i32,
    #[serde(flatten)]
    event: Event<'a>,
}

/// Writes the audit log, if there is one.
#[derive(Debug, Default)]
pub struct Audit {
    node: i32,
    writer: Option<(SyncSender<Vec<u8>>, JoinHandle<()>)>,
    dropped: AtomicU64,
}

impl Audit {
    /// Starts to write. Without a file in the settings, events are ignored.
    pub fn start(config: &AuditConfig, node: NodeId) -> Self {
        let Some(path) = config.file.clone() else { return Self::default() };
        let (queue, lines) = sync_channel(QUEUE_MAX);
        let mut files = Files {
            path,
            bytes_max: config.file_bytes_max,
            files_max: config.files_max,
            open: None,
        };
        let thread = std::thread::Builder::new().name("audit log".into());
        let writer = match thread.spawn(move || files.write_all(&lines)) {
            Ok(writer) => Some((queue, writer)),
            Err(error) => {
                warn!(%error, "the audit log cannot be written");
                None
            }
        };
        Self { node: node.0, writer, dropped: AtomicU64::new(0) }
    }

    /// Writes an event, without waiting.
    pub fn record(&self, at: TimestampMs, event: Event<'_>) {
        let Some((queue, _)) = &self.writer else { return };
        let Utc { year, month, day, hour, minute, second } = at.into();
        let ms = at.0.rem_euclid(1_000);
        let time =
            format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{ms:03}Z");
        let line = Line { time, node: self.node, event };
        let mut bytes = serde_json::to_vec(&line).expect("an event is plain data");
        bytes.push(b'\n');
        if queue.try_send(bytes).is_err() {
            self.dropped.fetch_add(1, Relaxed);
        }
    }

    /// Whether there is an audit log.
    pub fn is_on(&self) -> bool {
        self.writer.is_some()
    }

    /// Events that were dropped because the disk was too slow.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Relaxed)
    }
}

impl Drop for Audit {
    fn drop(&mut self) {
        if let Some((queue, writer)) = self.writer.take() {
            drop(queue);
            // The last lines are written before the process ends.
            drop(writer.join());
        }
    }
}

/// The file and its predecessors: `audit.log`, `audit.log.1`, `audit.log.2` and so on.
struct Files {
    path: PathBuf,
    bytes_max: u64,
    files_max: u32,
    open: Option<(File, u64)>,
}

impl Files {
    fn write_all(&mut self, lines: &Receiver<Vec<u8>>) {
        let mut has_failed = false;
        for line in lines {
            match self.write(&line) {
                Ok(()) => has_failed = false,
                Err(error) if !has_failed => {
                    has_failed = true;
                    warn!(path = %self.path.display(), %error, "the audit log cannot be written");
                }
                Err(_again) => {}
            }
        }
    }

    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        let more = u64::try_from(line.len()).unwrap_or(u64::MAX);
        if self.open.as_ref().is_some_and(|(_, bytes)| bytes + more > self.bytes_max) {
            self.open = None;
            self.rotate()?;
        }
        if self.open.is_none() {
            let file = OpenOptions::new().append(true).create(true).open(&self.path)?;
            let bytes = file.metadata()?.bytes;
            self.open = Some((file, bytes));
        }
        let (file, bytes) = self.open.as_mut().expect("it was opened a line above");
        *bytes += more;
        let written = file.write_all(line);
        if written.is_err() {
            self.open = None;
        }
        written
    }

    /// Renames the files, so that the newest is free. The oldest is deleted.
    fn rotate(&self) -> io::Result<()> {
        let named = |number: u32| {
            if number == 0 {
                return self.path.clone();
            }
            let mut name = self.path.clone().into_os_string();
            name.push(format!(".{number}"));
            PathBuf::from(name)
        };
        for number in (0..self.files_max.saturating_sub(1)).rev() {
            move_if_there(&named(number), &named(number + 1))?;
        }
        if self.files_max == 1 {
            fs::remove_file(&self.path)?;
        }
        Ok(())
    }
}

fn move_if_there(from: &Path, to: &Path) -> io::Result<()> {
    match fs::rename(from, to) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        moved => moved,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(config: &AuditConfig, events: usize) {
        let audit = Audit::start(config, NodeId(7));
        for number in 0..events {
            let why = format!("{number}\n\u{1b}");
            let event = Event { event: "login", result: "refused", why: &why, ..Event::default() };
            // The queue is longer than the test.
            audit.record(TimestampMs(1_767_268_800_123), event);
        }
        assert_eq!(audit.dropped(), 0);
    }

    #[test]
    fn each_event_is_one_line_without_control_characters() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("audit.log");
        write(&AuditConfig { file: Some(file.clone()), ..AuditConfig::default() }, 2);
        let text = fs::read_to_string(file).unwrap();
        let first = "{\"time\":\"2026-01-01T12:00:00.123Z\",\"node\":7,\"event\":\"login\",\
                     \"result\":\"refused\",\"why\":\"0\\n\\u001b\"}";
        assert_eq!(text.lines().next(), Some(first));
        assert_eq!(text.lines().count(), 2);
    }

    #[test]
    fn files_are_bounded_in_size_and_number_and_the_newest_lines_stay() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("audit.log");
        let config = AuditConfig { file: Some(file.clone()), file_bytes_max: 500, files_max: 3 };
        write(&config, 100);
        let mut names: Vec<_> = fs::read_dir(folder.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        assert_eq!(names, ["audit.log", "audit.log.1", "audit.log.2"]);
        for name in names {
            assert!(fs::metadata(folder.path().join(name)).unwrap().bytes <= 500);
        }
        assert!(fs::read_to_string(file).unwrap().contains("99\\n"));
    }
}
