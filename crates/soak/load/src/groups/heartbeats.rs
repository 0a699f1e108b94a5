//! Records when each heartbeat of a group was answered, while the caller disturbs its coordinator.
//!
//! As in [`crate::pauses`], the caller ends standard input to stop, and evaluates the result. A
//! member that cannot reach its coordinator looks for the new one at every heartbeat, and joins
//! again if the response requires it.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result};
use serde::Serialize;
use tokio::time::sleep;

use super::Reasons;
use super::crew::{Crew, CrewSettings, MemberCounts};
use crate::client::Cluster;
use crate::pauses::{at_end_of_input, print_started};

/// Settings of `heartbeats`.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct HeartbeatsSettings {
    /// Name of the group
    #[arg(long, default_value = "heartbeats")]
    pub group: String,
    /// Number of members
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    pub members: u16,
    /// Time between two heartbeats of a member, in milliseconds
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    pub heartbeat_ms: u64,
    /// Session timeout in milliseconds; the default is the shortest that brokers accept
    #[arg(long, default_value_t = 6000)]
    pub session_timeout_ms: i32,
    /// Stop after this many seconds, even if standard input stays open
    #[arg(long, default_value_t = 120.0)]
    pub seconds: f64,
}

/// The times of all heartbeats.
#[derive(Debug, Clone, Serialize)]
pub struct HeartbeatsReport {
    pub settings: HeartbeatsSettings,
    /// Start of the run in seconds since 1970. Other times are relative to it.
    pub started_unix_s: f64,
    pub members: Vec<MemberReport>,
}

/// The result of one member.
#[derive(Debug, Clone, Serialize)]
pub struct MemberReport {
    /// Times at which successful heartbeats were sent and answered, in µs.
    pub kept_us: Vec<(u64, u64)>,
    /// Failed heartbeats by error.
    pub missed: Reasons,
    /// The group's generation when it was complete, and at the end.
    pub generations: (i32, i32),
    /// How often it joined again after the group was complete.
    pub joined_again: u64,
}

/// Runs the workload until standard input ends. Writes `going` to standard error when the group is
/// complete and every member had a successful heartbeat.
pub fn run(cluster: &Cluster, settings: &HeartbeatsSettings) -> Result<HeartbeatsReport> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(run_here(cluster, settings))
}

async fn run_here(cluster: &Cluster, settings: &HeartbeatsSettings) -> Result<HeartbeatsReport> {
    let longest = Duration::try_from_secs_f64(settings.seconds).context("--seconds")?;
    let every = Duration::from_millis(settings.heartbeat_ms);
    let crew_settings = CrewSettings {
        bootstrap: cluster.bootstrap.clone(),
        groups: vec![settings.group.clone()],
        members: settings.members.into(),
        every,
        session_timeout_ms: settings.session_timeout_ms,
        records_times: true,
    };
    let ended = at_end_of_input()?;
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).context("the clock is set")?;
    let began = Instant::now();
    let mut crew = Crew::start(&crew_settings, began);
    crew.settle().await?;
    sleep(2 * every).await;
    let at_first = crew.counts();
    print_started()?;
    while !ended.load(Ordering::Acquire) && began.elapsed() < longest {
        sleep(Duration::from_millis(10)).await;
    }
    crew.check()?;
    let members =
        at_first.iter().zip(crew.counts()).map(|(first, last)| member_report(first, last));
    Ok(HeartbeatsReport {
        settings: settings.clone(),
        started_unix_s: since_epoch.as_secs_f64(),
        members: members.collect(),
    })
}

fn member_report(first: &MemberCounts, last: MemberCounts) -> MemberReport {
    MemberReport {
        generations: (first.generation, last.generation),
        joined_again: last.joined - first.joined,
        kept_us: last.kept_us,
        missed: last.missed,
    }
}
