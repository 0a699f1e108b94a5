//! What the operating system reports about this process, and its limit on open files.

use std::{
    fs, io,
    os::fd::{AsFd, OwnedFd},
    time::SystemTime,
};

use rustix::{
    io::Errno,
    process::{Resource, Rlimit, getrlimit, setrlimit},
};

/// Memory, CPU and open files; `None` where the system does not report it.
#[derive(Debug, Clone, Copy, Default)]
pub struct ProcessFacts {
    pub resident_bytes: Option<u64>,
    /// User and system time.
    pub cpu_seconds: Option<f64>,
    pub open_files: Option<u64>,
    pub open_files_max: Option<u64>,
    /// Start time in seconds since 1970.
    pub started: Option<f64>,
}

impl ProcessFacts {
    /// Reads `/proc/self`.
    pub fn read() -> Self {
        let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
        // The process name is in brackets and may contain spaces; the fields are counted after
        // it.
        let fields: Vec<u64> = stat.rsplit_once(") ").map_or_else(Vec::new, |(_, rest)| {
            rest.split(' ').map(|field| field.trim().parse().unwrap_or(0)).collect()
        });
        let field = |number: usize| fields.get(number - 3).copied();
        let page = u64::try_from(rustix::param::page_size()).unwrap_or(4096);
        let cpu = field(14).zip(field(15)).map(|(user, system)| seconds(user + system));
        let open_files_max = getrlimit(Resource::Nofile).current;
        let open_files = match fs::read_dir("/proc/self/fd") {
            Ok(files) => u64::try_from(files.count()).ok(),
            // The listing needs a file descriptor itself, so this error means that all are in use.
            Err(why) if Errno::from_io_error(&why) == Some(Errno::MFILE) => open_files_max,
            Err(_) => None,
        };
        Self {
            resident_bytes: field(24).map(|pages| pages * page),
            cpu_seconds: cpu,
            open_files,
            open_files_max,
            started: field(22).and_then(started),
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "2^53 ticks are millions of years")]
fn seconds(ticks: u64) -> f64 {
    ticks as f64 / rustix::param::clock_ticks_per_second() as f64
}

fn started(ticks_after_boot: u64) -> Option<f64> {
    let uptime = fs::read_to_string("/proc/uptime").ok()?;
    let uptime: f64 = uptime.split(' ').next()?.parse().ok()?;
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).ok()?;
    Some(now.as_secs_f64() - uptime + seconds(ticks_after_boot))
}

/// Where a SIGHUP comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hangup {
    /// The parent process has set it to be ignored (`nohup`).
    Ignored,
    /// The terminal of the process was closed.
    OfTerminal,
    /// There is no terminal: an operator wants the settings to be reloaded.
    OfOperator,
}

/// Reads `/proc/self`.
pub fn hangup() -> Hangup {
    let read = |file| fs::read_to_string(file).unwrap_or_default();
    judge_hangup(&read("/proc/self/status"), &read("/proc/self/stat"))
}

fn judge_hangup(status: &str, stat: &str) -> Hangup {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    // SIGHUP is signal 1. The terminal is the fifth field after the name.
    if ignored & 1 == 1 {
        return Hangup::Ignored;
    }
    let terminal = stat.rsplit_once(") ").and_then(|(_, rest)| rest.split(' ').nth(4));
    if terminal.is_some_and(|number| number != "0") {
        Hangup::OfTerminal
    } else {
        Hangup::OfOperator
    }
}

/// Moves a file descriptor to a high number, above those of files and clients.
///
/// When a process is killed, Linux closes its descriptors from the highest number down. The other
/// end of this one notices the end of the process before clients do.
///
/// # Errors
/// The system call failed.
pub fn close_first(file: impl AsFd) -> io::Result<OwnedFd> {
    /// Above the descriptors of clients and files with default settings.
    const HIGH: u64 = 12_288;
    /// Descriptors left above it when the limit is lower.
    const ROOM: u64 = 512;
    let allowed = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let min = i32::try_from(allowed.saturating_sub(ROOM).min(HIGH)).unwrap_or(0);
    Ok(rustix::io::fcntl_dupfd_cloexec(file, min)?)
}

/// Raises the limit on open files to the allowed maximum and returns it; `None` means unlimited.
pub fn raise_open_files() -> Option<u64> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current == maximum {
        return current;
    }
    match setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        Ok(()) => maximum,
        Err(_) => current,
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsRawFd as _;

    use super::*;

    #[test]
    fn a_hangup_is_the_terminal_s_where_there_is_one_and_nohup_keeps_it_away() {
        let status = |mask: &str| format!("Name:\tx\nSigBlk:\t0\nSigIgn:\t{mask}\nSigCgt:\t1\n");
        let with_terminal = "12 (a) b) S 1 12 12 34816 12 4194304";
        let without = "12 (walrusd) S 1 12 12 0 -1 4194304";
        for (ignored, stat, expected) in [
            ("0000000000001000", with_terminal, Hangup::OfTerminal),
            ("0000000000001000", without, Hangup::OfOperator),
            ("0000000000001001", with_terminal, Hangup::Ignored),
            ("0000000000000001", without, Hangup::Ignored),
            ("", "", Hangup::OfOperator),
        ] {
            assert_eq!(judge_hangup(&status(ignored), stat), expected, "{ignored} {stat}");
        }
    }

    #[test]
    fn a_descriptor_that_closes_first_has_a_high_number() {
        let file = fs::File::open("/dev/null").unwrap();
        let high = close_first(&file).unwrap();
        assert!(high.as_raw_fd() > file.as_raw_fd());
    }

    #[test]
    fn a_process_knows_its_memory_its_time_and_its_files() {
        let facts = ProcessFacts::read();
        assert!(facts.resident_bytes.unwrap() > 100_000);
        assert!(facts.cpu_seconds.unwrap() >= 0.0);
        assert!(facts.open_files.unwrap() >= 3);
        let age = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs_f64()
            - facts.started.unwrap();
        assert!((-1.0..3600.0).contains(&age), "started {age} s ago");
        assert!(raise_open_files() >= facts.open_files_max);
    }
}
