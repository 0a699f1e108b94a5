//! Measures what many idle consumer groups cost the brokers. Their members only send heartbeats.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use serde::Serialize;
use tokio::time::sleep;

use super::Reasons;
use super::crew::{Crew, CrewSettings, MemberCounts};
use crate::client::Cluster;
use crate::process::{Cost, Meter};
use crate::produce::as_f64;

/// Settings of `idle-groups`.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct IdleGroupsSettings {
    /// Number of groups
    #[arg(long, default_value_t = 1000)]
    pub groups: usize,
    /// Members of each group, each with its own connection
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    pub members: u16,
    /// Prefix of the group names
    #[arg(long, default_value = "idle")]
    pub group: String,
    /// Time between two heartbeats of a member, in milliseconds; the default is that of clients
    #[arg(long, default_value_t = 3000, value_parser = clap::value_parser!(u64).range(1..))]
    pub heartbeat_ms: u64,
    /// Session timeout in milliseconds; the default is that of clients
    #[arg(long, default_value_t = 45_000)]
    pub session_timeout_ms: i32,
    /// Seconds of warm-up after the last member joined, which are not measured
    #[arg(long, default_value_t = 5.0)]
    pub warmup: f64,
    /// Seconds to measure
    #[arg(long, default_value_t = 30.0)]
    pub seconds: f64,
    /// Measure CPU and memory of this process; repeatable, the values are added up
    #[arg(long)]
    pub broker_pid: Vec<u32>,
}

/// The result of `idle-groups`.
#[derive(Debug, Clone, Serialize)]
pub struct IdleGroupsReport {
    pub settings: IdleGroupsSettings,
    /// Time until all groups were complete.
    pub settled_s: f64,
    /// Measured time.
    pub seconds: f64,
    /// Successful heartbeats while measuring.
    pub heartbeats: u64,
    pub heartbeats_per_s: f64,
    /// Errors of heartbeats since the start. Rebalances are normal while groups fill.
    pub errors: Reasons,
    /// Errors while measuring.
    pub errors_in_window: u64,
    /// Members that joined again while measuring.
    pub joined_in_window: u64,
    pub broker: Option<Cost>,
    /// In percent of one core, all processes together.
    pub broker_cpu_percent: Option<f64>,
}

/// Runs the workload.
pub fn run(cluster: &Cluster, settings: &IdleGroupsSettings) -> Result<IdleGroupsReport> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(run_here(cluster, settings))
}

async fn run_here(cluster: &Cluster, settings: &IdleGroupsSettings) -> Result<IdleGroupsReport> {
    let warmup = Duration::try_from_secs_f64(settings.warmup).context("--warmup")?;
    let measured = Duration::try_from_secs_f64(settings.seconds).context("--seconds")?;
    let crew_settings = CrewSettings {
        bootstrap: cluster.bootstrap.clone(),
        groups: (0..settings.groups).map(|index| format!("{}-{index}", settings.group)).collect(),
        members: settings.members.into(),
        every: Duration::from_millis(settings.heartbeat_ms),
        session_timeout_ms: settings.session_timeout_ms,
        records_times: false,
    };
    let began = Instant::now();
    let mut crew = Crew::start(&crew_settings, began);
    crew.settle().await?;
    let settled_s = began.elapsed().as_secs_f64();
    sleep(warmup).await;
    let before = Sums::of(&crew.counts());
    let meter = Meter::start(&settings.broker_pid)?;
    let window = Instant::now();
    sleep(measured).await;
    let seconds = window.elapsed().as_secs_f64();
    let broker = meter.map(Meter::finish).transpose()?;
    crew.check()?;
    let after = Sums::of(&crew.counts());
    let heartbeats = after.kept - before.kept;
    Ok(IdleGroupsReport {
        settings: settings.clone(),
        settled_s,
        seconds,
        heartbeats,
        heartbeats_per_s: as_f64(heartbeats) / seconds,
        errors_in_window: after.missed.values().sum::<u64>() - before.missed.values().sum::<u64>(),
        errors: after.missed,
        joined_in_window: after.joined - before.joined,
        broker,
        broker_cpu_percent: broker.map(|cost| 100.0 * cost.cpu_s / seconds),
    })
}

/// The sums over all members.
struct Sums {
    kept: u64,
    joined: u64,
    missed: Reasons,
}

impl Sums {
    fn of(counts: &[MemberCounts]) -> Self {
        let mut sums = Self { kept: 0, joined: 0, missed: Reasons::new() };
        for member_counts in counts {
            sums.kept += member_counts.kept;
            sums.joined += member_counts.joined;
            for (why, times) in &member_counts.missed {
                *sums.missed.entry(why.clone()).or_default() += times;
            }
        }
        sums
    }
}
