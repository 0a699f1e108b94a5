//! Measures CPU time and memory of processes with `/proc`.
//!
//! CPU time is user plus system time of all threads, including kernel threads of io_uring. Memory
//! is sampled during the measurement; the kernel's peak since the start of the process is reported
//! too.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::Serialize;

/// `sysconf(_SC_CLK_TCK)`, which is 100 on Linux.
const TICKS_PER_SECOND: f64 = 100.0;
const SAMPLE_EVERY: Duration = Duration::from_millis(50);

/// CPU time and memory of a process.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Usage {
    pub cpu_s: f64,
    pub rss_kib: u64,
    /// Peak RSS since the process started.
    pub rss_high_water_kib: u64,
}

/// The present usage of the process `pid`.
pub fn usage(pid: u32) -> Result<Usage> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))
        .with_context(|| format!("cannot read the statistics of process {pid}; is it running?"))?;
    let status = fs::read_to_string(format!("/proc/{pid}/status"))
        .with_context(|| format!("cannot read the statistics of process {pid}; is it running?"))?;
    Ok(Usage {
        cpu_s: cpu_seconds(&stat)
            .with_context(|| format!("/proc/{pid}/stat has an unknown format"))?,
        rss_kib: status_kib(&status, "VmRSS:").unwrap_or(0),
        rss_high_water_kib: status_kib(&status, "VmHWM:").unwrap_or(0),
    })
}

/// User plus system time of a `/proc/PID/stat` line. The second field, the program's name, is in
/// brackets and may contain spaces and brackets itself.
fn cpu_seconds(stat: &str) -> Option<f64> {
    let after_name = stat.rsplit_once(')')?.1;
    let mut fields = after_name.split_ascii_whitespace().skip(11);
    let user: u32 = fields.next()?.parse().ok()?;
    let system: u32 = fields.next()?.parse().ok()?;
    Some((f64::from(user) + f64::from(system)) / TICKS_PER_SECOND)
}

fn status_kib(status: &str, key: &str) -> Option<u64> {
    let line = status.lines().find(|line| line.starts_with(key))?;
    line.split_ascii_whitespace().nth(1)?.parse().ok()
}

/// The summed usage of several processes.
fn usage_of_all(pids: &[u32]) -> Result<Usage> {
    let mut sum = Usage { cpu_s: 0.0, rss_kib: 0, rss_high_water_kib: 0 };
    for pid in pids {
        let used = usage(*pid)?;
        sum.cpu_s += used.cpu_s;
        sum.rss_kib += used.rss_kib;
        sum.rss_high_water_kib += used.rss_high_water_kib;
    }
    Ok(sum)
}

/// CPU time and memory of one or more processes during a measurement.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Cost {
    pub cpu_s: f64,
    pub rss_start_kib: u64,
    pub rss_end_kib: u64,
    /// Peak RSS during the measurement, sampled every 50 ms.
    pub rss_peak_kib: u64,
    /// Peak RSS since the process started.
    pub rss_high_water_kib: u64,
}

impl Cost {
    /// The CPU seconds for a million operations; `None` if there was no operation.
    pub(crate) fn cpu_s_per_million(self, operations: u64) -> Option<f64> {
        (operations > 0).then(|| self.cpu_s * 1e6 / operations as f64)
    }
}

/// A running measurement of one or more processes.
#[derive(Debug)]
pub struct Meter {
    pids: Vec<u32>,
    start: Usage,
    peak_kib: Arc<AtomicU64>,
    stop: Arc<AtomicBool>,
    sampler: Option<JoinHandle<()>>,
}

impl Meter {
    /// Starts a measurement; `None` if `pids` is empty.
    pub fn start(pids: &[u32]) -> Result<Option<Self>> {
        if pids.is_empty() {
            return Ok(None);
        }
        let start = usage_of_all(pids)?;
        let peak_kib = Arc::new(AtomicU64::new(start.rss_kib));
        let stop = Arc::new(AtomicBool::new(false));
        let sampler = std::thread::Builder::new()
            .name("rss sampler".to_owned())
            .spawn({
                let peak_kib = Arc::clone(&peak_kib);
                let stop = Arc::clone(&stop);
                let pids = pids.to_vec();
                move || {
                    while !stop.load(Ordering::Relaxed) {
                        if let Ok(now) = usage_of_all(&pids) {
                            peak_kib.fetch_max(now.rss_kib, Ordering::Relaxed);
                        }
                        std::thread::sleep(SAMPLE_EVERY);
                    }
                }
            })
            .context("cannot start a thread that samples memory")?;
        let pids = pids.to_vec();
        Ok(Some(Self { pids, start, peak_kib, stop, sampler: Some(sampler) }))
    }

    /// Ends the measurement.
    ///
    /// # Errors
    /// A process no longer runs, so its usage is incomplete.
    pub fn finish(mut self) -> Result<Cost> {
        let end = usage_of_all(&self.pids)?;
        self.stop_sampling();
        Ok(Cost {
            cpu_s: end.cpu_s - self.start.cpu_s,
            rss_start_kib: self.start.rss_kib,
            rss_end_kib: end.rss_kib,
            rss_peak_kib: self.peak_kib.load(Ordering::Relaxed).max(end.rss_kib),
            rss_high_water_kib: end.rss_high_water_kib,
        })
    }

    fn stop_sampling(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(sampler) = self.sampler.take() {
            sampler.join().expect("the sampler does not panic");
        }
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        self.stop_sampling();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_brackets_does_not_shift_the_fields() {
        let stat = "7 (a) b (c) S 1 7 7 0 -1 4194560 100 0 0 0 250 150 0 0 20 0 9 0 1 1 1";
        assert_eq!(cpu_seconds(stat), Some(4.0));
        assert_eq!(cpu_seconds("7 (truncated) S 1"), None);
        assert_eq!(cpu_seconds(""), None);
    }

    #[test]
    fn a_meter_sees_this_process_work_and_keep_memory() {
        let pid = std::process::id();
        let meter = Meter::start(&[pid]).expect("this process is running").expect("one is watched");
        let kept = vec![1_u8; 64 << 20];
        let target = usage(pid).expect("this process is running").cpu_s + 0.05;
        while usage(pid).expect("this process is running").cpu_s < target {}
        let cost = meter.finish().expect("this process is running");
        assert!(cost.cpu_s >= 0.04, "{cost:?}");
        // Other tests of this process free memory meanwhile, so the growth can be smaller.
        assert!(cost.rss_peak_kib >= 64 << 10, "{cost:?}");
        assert_eq!(kept.len(), 64 << 20);
    }

    #[test]
    fn several_processes_are_added_up() {
        let pid = std::process::id();
        let one = usage_of_all(&[pid]);
        let two = usage_of_all(&[pid, pid]);
        let one = one.expect("it is running");
        let two = two.expect("it is running");
        assert!(two.rss_kib > one.rss_kib * 3 / 2, "{one:?} {two:?}");
        assert!(Meter::start(&[]).expect("no process is measured").is_none());
    }

    #[test]
    fn an_ended_process_is_an_error() {
        assert!(usage(u32::MAX).is_err());
    }
}
