//! Whom a fault hits and when, by a seed that is told.

use anyhow::{Context as _, Result};
use rand::{SeedableRng as _, rngs::StdRng};
use walrus_testing::wait::eventually;

use crate::Cluster;

/// Whom a fault hits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Victim {
    /// Who leads partition 0.
    Leader,
    /// Who leads the metadata.
    Controller,
    /// Neither of them, where there is one.
    Follower,
}

impl Victim {
    /// The node that it is now.
    ///
    /// # Errors
    /// When no leader and no controller is known in time.
    pub fn choose(self, cluster: &Cluster, topic: &str) -> Result<i32> {
        let leader = eventually("a leader", || cluster.leader(1, topic, 0))?;
        let controller = eventually("a controller", || cluster.controller())?;
        let mut others = cluster.ids().into_iter().filter(|id| *id != leader);
        Ok(match self {
            Self::Leader => leader,
            Self::Controller => controller,
            Self::Follower => others.find(|id| *id != controller).context("three nodes")?,
        })
    }
}

/// The choices of a run.
pub fn seeded() -> StdRng {
    StdRng::seed_from_u64(walrus_testing::seeds::one())
}
