//! The CPU of a process: the work that it has done, and a quota on that. Pure.
//!
//! Computing takes no simulated time, so work is counted by what it leads to: a thread wakes up, or
//! bytes are sent. A process that has used up its quota stands still until a later period, as under
//! a limit of the kernel. Under a quota sending also takes time, so that a node can measure its clients.

use std::time::Duration;

/// The quota applies to periods of this length.
pub const CPU_PERIOD: Duration = Duration::from_millis(100);
/// The work of a wake-up. A byte that is sent counts as 1.
pub(crate) const WAKE_UP_WORK: u64 = 20;

#[derive(Debug, Default)]
pub(crate) struct Cpu {
    work: u64,
    quota: Option<Quota>,
}

#[derive(Debug, Clone, Copy)]
struct Quota {
    each_period: u64,
    /// What was used in the period `period`, or is still owed from earlier ones.
    used: u64,
    period: u128,
}

/// The CPU time for which some work stands.
pub(crate) const fn time_of(work: u64) -> Duration {
    Duration::from_micros(work)
}

fn period_at(time: Duration) -> u128 {
    time.as_nanos() / CPU_PERIOD.as_nanos()
}

impl Cpu {
    pub(crate) const fn work(&self) -> u64 {
        self.work
    }

    pub(crate) fn quota_cores(&self) -> Option<f64> {
        self.quota.map(|quota| time_of(quota.each_period).div_duration_f64(CPU_PERIOD))
    }

    /// # Panics
    /// The quota is zero.
    pub(crate) fn limit(&mut self, each_period: Option<u64>, now: Duration) {
        assert_ne!(each_period, Some(0), "a process without any CPU is a paused one");
        let period = period_at(now);
        self.quota = each_period.map(|each_period| Quota { each_period, used: 0, period });
    }

    pub(crate) fn charge(&mut self, work: u64) {
        self.work += work;
        if let Some(quota) = &mut self.quota {
            quota.used += work;
        }
    }

    /// The start of the next period, if the process may not run before.
    pub(crate) fn stopped_until(&mut self, now: Duration) -> Option<Duration> {
        let quota = self.quota.as_mut()?;
        let passed = u64::try_from(period_at(now) - quota.period).unwrap_or(u64::MAX);
        quota.used = quota.used.saturating_sub(passed.saturating_mul(quota.each_period));
        quota.period = period_at(now);
        let next = u32::try_from(quota.period + 1).expect("no run lasts for years");
        (quota.used >= quota.each_period).then(|| CPU_PERIOD * next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_beyond_the_quota_is_paid_for_in_later_periods() {
        let mut cpu = Cpu::default();
        cpu.charge(1_000);
        assert_eq!(cpu.stopped_until(Duration::ZERO), None);
        cpu.limit(Some(100), Duration::ZERO);
        cpu.charge(250);
        assert_eq!(cpu.stopped_until(CPU_PERIOD / 2), Some(CPU_PERIOD));
        assert_eq!(cpu.stopped_until(CPU_PERIOD), Some(2 * CPU_PERIOD));
        assert_eq!(cpu.stopped_until(2 * CPU_PERIOD), None);
        assert_eq!(cpu.work(), 1_250);
    }
}
