//! The identity, environment, processors and standard streams of this process.

use std::{
    ffi::OsString,
    fs,
    io::{self, IsTerminal, Write},
    num::NonZero,
};

use crate::machine::simulated;

/// With two, the tasks of a simulated node can overtake each other.
const SIMULATED_CORES: usize = 2;

pub fn id() -> u32 {
    simulated().map_or_else(std::process::id, |machine| machine.process_id())
}

/// Ends the process at once. No destructor runs.
pub fn exit(status: i32) -> ! {
    match simulated() {
        None => std::process::exit(status),
        Some(machine) => machine.exit(status),
    }
}

/// The kernel's id of this boot; empty if there is none.
pub fn boot_id() -> String {
    if let Some(machine) = simulated() {
        return machine.boot_id();
    }
    fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default().trim().into()
}

pub fn host_name() -> String {
    match simulated() {
        None => rustix::system::uname().nodename().to_string_lossy().into_owned(),
        Some(_) => "simulated".into(),
    }
}

/// A variable of the environment.
pub fn var_os(name: &str) -> Option<OsString> {
    match simulated() {
        None => std::env::var_os(name),
        Some(_) => None,
    }
}

/// As [`var_os`]; `None` also if the value is not UTF-8.
pub fn var(name: &str) -> Option<String> {
    var_os(name)?.into_string().ok()
}

/// The names and values of all variables of the environment.
pub fn vars_os() -> impl Iterator<Item = (OsString, OsString)> {
    let real = match simulated() {
        None => Some(std::env::vars_os()),
        Some(_) => None,
    };
    real.into_iter().flatten()
}

/// The control groups of the process, in the format of `/proc/self/cgroup`.
pub fn control_groups() -> Option<String> {
    match simulated() {
        None => fs::read_to_string("/proc/self/cgroup").ok(),
        Some(_) => None,
    }
}

/// The number of cores that the process may use. This reads several files.
pub fn cores() -> usize {
    match simulated() {
        None => std::thread::available_parallelism().map_or(1, NonZero::get),
        Some(_) => SIMULATED_CORES,
    }
}

/// The physical memory of the machine, in bytes; `None` if the system does not report it.
pub fn physical_memory() -> Option<u64> {
    if simulated().is_some() {
        return None;
    }
    let text = fs::read_to_string("/proc/meminfo").ok()?;
    let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = total.split_whitespace().next()?.parse().ok()?;
    kib.checked_mul(1024)
}

/// Lowers the priority of the calling thread to `niceness`.
///
/// # Errors
/// The thread is nicer already, or the system call is not allowed.
#[cfg(target_os = "linux")]
pub fn set_niceness(niceness: i32) -> io::Result<()> {
    if simulated().is_none() {
        rustix::process::setpriority_process(Some(rustix::thread::gettid()), niceness)?;
    }
    Ok(())
}

/// Lowers the priority of the calling thread by `steps`.
///
/// # Errors
/// The system call is not allowed.
pub fn add_niceness(steps: i32) -> io::Result<()> {
    if simulated().is_none() {
        // Linux applies it to this thread alone.
        rustix::process::nice(steps)?;
    }
    Ok(())
}

pub fn stdout() -> Box<dyn Write> {
    match simulated() {
        None => Box::new(io::stdout()),
        Some(_) => Box::new(io::sink()),
    }
}

pub fn stderr() -> Box<dyn Write> {
    match simulated() {
        None => Box::new(io::stderr()),
        Some(_) => Box::new(io::sink()),
    }
}

/// Whether a standard stream is a terminal.
pub fn is_terminal(stream: &impl IsTerminal) -> bool {
    simulated().is_none() && stream.is_terminal()
}
