//! What goes wrong with processes, clocks, links, drives and the bucket.
//!
//! Each fault heals itself, and does the cleanup that the manual expects of an operator. Faults
//! overlap, so the end of one must not end another: see `crate::layers`, and the guards of a
//! node.
//! Those of `damage.rs`, `replica.rs`, `wal.rs` and `loss.rs` destroy data, and
//! `redundancy.rs` says when they may.

mod clock;
mod damage;
mod files;
mod loss;
mod minority;
mod network;
mod process;
mod redundancy;
mod replica;
mod storage;
mod unreachable;
mod wal;

use std::{rc::Rc, time::Duration};

use tokio::time::{Instant, sleep_until};
use walrus_types::chance::Chance;

pub(crate) use self::{
    files::Victim,
    network::{cut_between, isolation},
    redundancy::{check_intact, replicas_have_their_files, segment_file},
};
use self::{
    network::{
        Outage::{self, Bridge},
        disturb,
    },
    process::{Blow, Starving, starve},
    storage::{
        BucketTrouble::{Fails, Silent, Slow},
        DriveTrouble::{self, Hangs},
        bucket, drive,
    },
};
use crate::{
    operator::act::Act,
    outcome::Failure,
    run::Run,
    scenario::{Action, Event, faults::Fault},
};

impl Fault {
    pub(crate) async fn play(&self, run: &Rc<Run>) -> Result<(), Failure> {
        let all_are_due = Instant::now() + self.until_last_event(run);
        {
            let _stage = run.stage.read().await;
            Box::pin(self.inject(&Act::new(run, self))).await?;
        }
        if matches!(self, Self::ClockJump { .. }) {
            // A node may pause retention only at its next start, which any later event can cause.
            sleep_until(all_are_due).await;
            let _stage = run.stage.write().await;
            Box::pin(clock::resume_retention(run)).await?;
        }
        Ok(())
    }

    /// The time from this fault until just after the last event of the scenario is due.
    fn until_last_event(&self, run: &Run) -> Duration {
        let events = &run.scenario.events;
        let is_this =
            |event: &&Event| matches!(&event.action, Action::Fault(fault) if fault == self);
        let own_ms = events.iter().filter(is_this).map(|event| event.at_ms).min().unwrap_or(0);
        let last_ms = events.iter().map(Event::latest_ms).max().unwrap_or(0);
        Duration::from_millis(last_ms - own_ms + 1)
    }

    async fn inject(&self, act: &Act<'_>) -> Result<(), Failure> {
        match *self {
            Self::Kill { ref target, for_ms, ref again_after_ms } => {
                process::strike(act, target, Blow::Kill, for_ms, again_after_ms).await;
            }
            Self::PowerCut { ref target, for_ms, ref again_after_ms } => {
                process::strike(act, target, Blow::PowerCut, for_ms, again_after_ms).await;
            }
            Self::Stop { ref target, for_ms } => process::stop(act, target, for_ms).await?,
            Self::Pause { ref target, for_ms } => process::pause(act, target, for_ms).await,
            Self::StarveThread { ref target, thread, stall_ms, for_ms, down_ms, rolls } => {
                starve(act, target, Starving { thread, stall_ms, for_ms, down_ms, rolls }).await?;
            }
            Self::ClockJump { ref target, ahead_ms, for_ms } => {
                clock::jump(act, target, ahead_ms, for_ms).await;
            }
            Self::Isolate { ref target, direction, for_ms } => {
                disturb(act, target, Outage::Nodes(direction), for_ms).await;
            }
            Self::IsolateMinority { for_ms } => minority::isolate(act, for_ms).await?,
            Self::CutLink { ref target, other, direction, for_ms } => {
                disturb(act, target, Outage::Link { other, direction }, for_ms).await;
            }
            Self::Bridge { ref target, for_ms } => disturb(act, target, Bridge, for_ms).await,
            Self::CutClients { ref target, direction, for_ms } => {
                disturb(act, target, Outage::Clients(direction), for_ms).await;
            }
            Self::Unreachable { ref target, for_ms, refuses, judged } => {
                network::shut(act, target, for_ms, refuses, judged).await?;
            }
            Self::SlowLinks { ref target, delay_ms, for_ms } => {
                disturb(act, target, Outage::Slow { delay_ms }, for_ms).await;
            }
            Self::ResetConnections { ref target } => network::reset(act, target).await,
            Self::Flap { ref target, every_ms, for_ms } => {
                network::flap(act, target, Duration::from_millis(every_ms), for_ms).await;
            }
            Self::SlowDrive { ref target, delay_ms, for_ms } => {
                drive(act, target, DriveTrouble::Slow { delay_ms }, for_ms).await?;
            }
            Self::HangingDrive { ref target, for_ms } => drive(act, target, Hangs, for_ms).await?,
            Self::FullDrive { ref target, free_mib, for_ms } => {
                drive(act, target, DriveTrouble::Full { free_mib }, for_ms).await?;
            }
            Self::FailingWrites { ref target, percent, for_ms } => {
                drive(act, target, DriveTrouble::Writes { percent }, for_ms).await?;
            }
            Self::FailingFlushes { ref target, percent, for_ms } => {
                drive(act, target, DriveTrouble::Flushes { percent }, for_ms).await?;
            }
            Self::SlowBucket { delay_ms, for_ms } => bucket(act, Slow { delay_ms }, for_ms).await,
            Self::FailingBucket { percent, for_ms } => bucket(act, Fails { percent }, for_ms).await,
            Self::SilentBucket { percent, for_ms } => bucket(act, Silent { percent }, for_ms).await,
            Self::FlipBit { ref target, file, seed, for_ms } => {
                damage::flip_bit(act, target, file, Chance::seeded(seed), for_ms).await?;
            }
            Self::FlipWalBit { ref target, seed, for_ms, failover_ms, heads } => {
                wal::flip(act, target, Chance::seeded(seed), for_ms, failover_ms, heads).await?;
            }
            Self::DamageReplica { ref target, damage, for_ms, down_ms } => {
                replica::harm(act, target, damage, for_ms, down_ms).await?;
            }
            Self::LoseDrive { ref target, after_ms, afterwards } => {
                loss::drive(act, target, after_ms, afterwards).await?;
            }
            Self::LoseMachine { ref target, for_ms } => loss::machine(act, target, for_ms).await?,
            Self::EmptyDrive { ref target, for_ms } => loss::data(act, target, for_ms).await?,
        }
        Ok(())
    }
}
