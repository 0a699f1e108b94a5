//! How close this process is to the limits of its control group.

use std::{fs, path::Path};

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

/// `None` if the process has no CPU quota.
pub fn cpu_periods() -> Option<CpuPeriods> {
    let mut found = Vec::new();
    for line in control_groups()?.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(kinds), Some(own)) = (fields.next(), fields.next()) else { continue };
        let root = match kinds {
            "" => Path::new(GROUPS).to_path_buf(),
            _ if kinds.split(',').any(|kind| kind == "cpu") => Path::new(GROUPS).join("cpu"),
            _ => continue,
        };
        // A parent may have the quota. In a container only the root of the path exists.
        for group in Path::new(own.trim_start_matches('/')).ancestors() {
            let text = fs::read_to_string(root.join(group).join("cpu.stat"));
            found.extend(text.ok().as_deref().and_then(periods_in));
        }
    }
    found.into_iter().find(|periods| periods.all > 0)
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
    fn a_process_knows_the_memory_that_no_file_has() {
        assert!(anonymous_bytes().unwrap() > 10_000);
    }
}
