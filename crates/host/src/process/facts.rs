//! What the operating system reports about this process, and its limit on open files.

use std::{fs, time::SystemTime};

use rustix::{
    io::Errno,
    process::{Resource, Rlimit, getrlimit, setrlimit},
};

use crate::machine::simulated;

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
        if simulated().is_some() {
            return Self::default();
        }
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

/// Raises the limit on open files to the allowed maximum and returns it; `None` means unlimited.
pub fn raise_open_files() -> Option<u64> {
    if simulated().is_some() {
        return None;
    }
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current == maximum {
        return current;
    }
    match setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        Ok(()) => maximum,
        Err(_) => current,
    }
}

/// The limit that [`raise_open_files`] reaches; `None` if the system names none.
pub fn open_files_limit() -> Option<u64> {
    if simulated().is_some() { None } else { getrlimit(Resource::Nofile).maximum }
}

#[cfg(test)]
mod tests {
    use super::*;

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
