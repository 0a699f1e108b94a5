//! How close this process is to the limits of its control group.

use std::{
    fs,
    num::NonZeroU32,
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::time::{ClockId, clock_gettime};

use super::control_groups;
use crate::machine::simulated;

const GROUPS: &str = "/sys/fs/cgroup";

/// The periods of a CPU quota since the control group was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CpuPeriods {
    /// Those in which the group had work to do.
    pub all: u64,
    /// Those in which the kernel stopped it, because it had used up its quota.
    pub throttled: u64,
}

/// The CPU quota of a process.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CpuQuota {
    pub cores: f64,
    pub periods: CpuPeriods,
}

/// The smallest quota of the control groups of this process; `None` if none of them has one.
pub fn cpu_quota() -> Option<CpuQuota> {
    if let Some(machine) = simulated() {
        return machine.cpu_quota().map(|cores| CpuQuota { cores, periods: CpuPeriods::default() });
    }
    let mut found = Vec::new();
    for line in control_groups()?.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(kinds), Some(own)) = (fields.next(), fields.next()) else { continue };
        let root = match kinds {
            "" => PathBuf::from(GROUPS),
            _ if kinds.split(',').any(|kind| kind == "cpu") => Path::new(GROUPS).join("cpu"),
            _ => continue,
        };
        // A parent may have the quota. In a container only the root of the path exists.
        for group in Path::new(own.trim_start_matches('/')).ancestors() {
            found.extend(quota_of(&root.join(group)));
        }
    }
    found.into_iter().min_by(|one, other| one.cores.total_cmp(&other.cores))
}

fn quota_of(group: &Path) -> Option<CpuQuota> {
    let read = |file: &str| fs::read_to_string(group.join(file)).ok();
    // Version 2 has both numbers in one file.
    let limit = match read("cpu.max") {
        Some(both) => both,
        None => read("cpu.cfs_quota_us")? + &read("cpu.cfs_period_us")?,
    };
    Some(CpuQuota { cores: cores_in(&limit)?, periods: periods_in(&read("cpu.stat")?)? })
}

/// Without a quota, the first number is `max` or -1.
fn cores_in(limit: &str) -> Option<f64> {
    let mut numbers = limit.split_whitespace().map(str::parse::<NonZeroU32>);
    let quota_us = numbers.next()?.ok()?;
    let period_us = numbers.next()?.ok()?;
    Some(f64::from(quota_us.get()) / f64::from(period_us.get()))
}

/// The CPU time that all threads of this process have used.
pub fn cpu_time() -> Duration {
    if let Some(machine) = simulated() {
        return machine.cpu_time();
    }
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default()
}

fn periods_in(stat: &str) -> Option<CpuPeriods> {
    let number = |name: &str| {
        let value = stat.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
        value.parse().ok()
    };
    Some(CpuPeriods { all: number("nr_periods")?, throttled: number("nr_throttled")? })
}

/// The resident memory that the kernel cannot take back, because no file has its contents.
pub fn anonymous_bytes() -> Option<u64> {
    if simulated().is_some() {
        return None;
    }
    let statm = fs::read_to_string("/proc/self/statm").ok()?;
    let mut pages = statm.split(' ').skip(1).map(|field| field.parse::<u64>().ok());
    let resident = pages.next()??;
    let of_files = pages.next()??;
    Some(resident.saturating_sub(of_files) * u64::try_from(rustix::param::page_size()).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_versions_of_control_groups_count_their_periods_alike() {
        let periods = Some(CpuPeriods { all: 40, throttled: 7 });
        assert_eq!(periods_in("nr_periods 40\nnr_throttled 7\nthrottled_time 9\n"), periods);
        assert_eq!(periods_in("usage_usec 5\nnr_periods 40\nnr_throttled 7\n"), periods);
        assert_eq!(periods_in("usage_usec 5\n"), None);
    }

    #[test]
    fn both_versions_of_control_groups_have_a_quota_or_none() {
        assert_eq!(cores_in("25000 100000\n"), Some(0.25));
        assert_eq!(cores_in("200000\n100000\n"), Some(2.0));
        assert_eq!(cores_in("max 100000\n"), None);
        assert_eq!(cores_in("-1\n100000\n"), None);
    }

    #[test]
    fn a_process_knows_the_memory_that_no_file_has() {
        assert!(anonymous_bytes().unwrap() > 10_000);
    }
}
