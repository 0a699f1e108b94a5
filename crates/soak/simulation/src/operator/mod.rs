//! What an operator does to a cluster, through the admin API and Kafka's admin requests.
//!
//! Faults go on meanwhile. So a request is repeated after a refusal or a lost response, and an
//! operation may take until the faults have ended. Each event takes its own change back.
//!
//! Events that change which nodes, voters or drives there are hold `Run::redundancy`. Otherwise
//! two of them could together take away more than the cluster can spare.

pub(crate) mod act;
pub(crate) mod admin;
pub(crate) mod configs;
pub(crate) mod drives;
pub(crate) mod nodes;
pub(crate) mod partitions;
pub(crate) mod quarantine;
mod quorum;
pub(crate) mod target;
mod trigger;

use std::rc::Rc;

use self::act::Act;
use crate::{outcome::Failure, run::Run, scenario::operations::Operation};

impl Operation {
    pub(crate) async fn play(&self, run: &Rc<Run>) -> Result<(), Failure> {
        let _stage = run.stage.read().await;
        Box::pin(self.perform(&Act::new(run, self))).await
    }

    async fn perform(&self, act: &Act<'_>) -> Result<(), Failure> {
        match self {
            Self::Drain { target, for_ms } => nodes::drain(act, target, *for_ms).await,
            Self::DrainLeaders { target, for_ms } => {
                nodes::drain_leaders(act, target, *for_ms).await
            }
            Self::CancelDrain { target, after_ms } => {
                nodes::cancel_drain(act, target, *after_ms).await
            }
            Self::MoveLeader { topic, partition, position } => {
                partitions::move_leader(act, topic, *partition, *position).await
            }
            Self::ElectLeaders { topic } => partitions::elect_leaders(act, topic).await,
            Self::Reassign { topic, partition, position } => {
                partitions::reassign(act, topic, *partition, *position).await
            }
            Self::Rollover => partitions::rollover(act, 0).await,
            Self::RolloverStorm { for_ms } => partitions::rollover(act, *for_ms).await,
            Self::CancelRollover { after_ms } => partitions::cancel_rollover(act, *after_ms).await,
            Self::TransferRaft { position } => quorum::transfer(act, *position).await,
            Self::SetVoters { position, voters, for_ms } => {
                quorum::set_voters(act, *position, *voters, *for_ms).await
            }
            Self::Join => nodes::join(act).await,
            Self::Remove { target } => nodes::shrink(act, target).await,
            Self::RollingRestart => nodes::rolling_restart(act).await,
            Self::FurtherDrive { target, for_ms } => drives::use_for(act, target, *for_ms).await,
            Self::Setting { key, value, for_ms } => {
                configs::setting(act, &configs::Change { key, value, for_ms: *for_ms }).await
            }
            Self::TopicConfig { topic, key, value, for_ms } => {
                let change = configs::Change { key, value, for_ms: *for_ms };
                configs::topic_config(act, topic, &change).await
            }
            Self::OtherTopic { name, partitions, for_ms } => {
                configs::other_topic(act, name, *partitions, *for_ms).await
            }
        }
    }
}
