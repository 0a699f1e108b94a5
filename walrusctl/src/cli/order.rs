//! Flags that commands share which change something.

use std::time::Duration;

use walrus_types::PlanId;

use crate::pace::duration;

/// Flags of changes that have a plan.
#[derive(Debug, Clone, clap::Args)]
pub struct Order {
    /// Show the plan without changing anything; --plan can carry it out later
    #[arg(short = 'n', long)]
    pub dry_run: bool,
    /// Carry out a plan of --dry-run; refused if its result would be different now
    #[arg(long, value_name = "PLAN", conflicts_with = "dry_run")]
    pub plan: Option<PlanId>,
    /// Reason, kept with the operation
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
}

/// Flags of changes that have a plan and are confirmed with yes.
#[derive(Debug, Clone, clap::Args)]
pub struct Planned {
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Dry run, plan and reason.
    #[command(flatten)]
    pub order: Order,
    /// Whether to wait for the end.
    #[command(flatten)]
    pub follow: Follow,
}

/// Flags of changes that have no plan.
#[derive(Debug, Clone, Copy, clap::Args)]
pub struct Consent {
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Show what would happen, without changing anything
    #[arg(short = 'n', long)]
    pub dry_run: bool,
}

/// Flags of commands that can wait.
#[derive(Debug, Clone, Copy, clap::Args)]
pub struct Follow {
    /// Wait until it is finished
    #[arg(short, long)]
    pub wait: bool,
    /// Wait no longer than this; then the exit status is 8
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = duration)]
    pub timeout: Duration,
}
