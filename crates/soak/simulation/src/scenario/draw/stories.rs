//! Plans of the scene `damage-files` that need too many coincidences for a free draw.
//!
//! A story fixes only what its danger needs. The seed still draws the rest, and the same model judges it.

use walrus_types::chance::Chance;

use super::{damage::SEEDS, dice::pick};
use crate::scenario::{
    damage::{Absence, Absent, DamagePlan, FileDamage, FileHarm, Files, Meanwhile, Strike},
    scenes::{Keeping, Script},
};

/// Checkpoints have passed, and the nodes know each other's marks.
const RESTED_MS: u64 = 8000;
/// The nodes no longer have the batches in memory.
const COLD_MS: u64 = 12_000;
/// The other nodes have the time for a failover.
const OUTAGE_MS: u64 = 12_000;
/// The nodes find the damage, but the operator runs no command yet.
const SHORT_ABSENCE_MS: u64 = 15_000;
/// The operator runs the commands that the findings name.
const LONG_ABSENCE_MS: u64 = 60_000;

#[derive(Debug, Clone, Copy)]
pub(super) enum Story {
    /// A follower loses the end of its open segment, and the leader returns last from an outage.
    ShortFollower,
    /// The same with a follower whose whole drive is set back.
    RestoredFollower,
    /// Only the directory with the records of a node is set back.
    RestoredRecords,
    /// A segment of a running leader is harmed, and nothing else happens.
    RunningLeader,
    /// A bit flips in a transaction marker of an only replica.
    LostMarker,
    /// A bit flips in an internal topic of a single node.
    LostCoordinatorState,
    /// Two replicas of the internal topics get the same damage while the third one is down.
    SameDamageTwice,
    /// Records are given up while the node with their intact copy is down.
    GivenUpTooEarly,
    /// Only its digest shows that a sealed segment of a running leader is damaged.
    WrongDigest,
    /// A single node with a compacted topic is recovered from older metadata.
    OlderMetadata,
}

const STORIES: [Story; 10] = [
    Story::ShortFollower,
    Story::RestoredFollower,
    Story::RestoredRecords,
    Story::RunningLeader,
    Story::LostMarker,
    Story::LostCoordinatorState,
    Story::SameDamageTwice,
    Story::GivenUpTooEarly,
    Story::WrongDigest,
    Story::OlderMetadata,
];

impl Story {
    /// Every third seed tells one. They take turns, so that a short search has them all.
    pub(super) fn of_seed(seed: u64) -> Option<Self> {
        let turn = usize::try_from(seed / 3 % STORIES.len() as u64).expect("it is an index");
        (seed % 3 == 2).then_some(STORIES[turn])
    }

    pub(super) fn tell(self, random: &mut Chance, script: &mut Script, plan: &mut DamagePlan) {
        plan.nodes = match self {
            Self::LostMarker | Self::LostCoordinatorState | Self::OlderMetadata => 1,
            Self::RestoredRecords | Self::RunningLeader | Self::WrongDigest => {
                pick(random, &[1, 3])
            }
            // With five nodes, the others can prove the metadata of a node without the leader.
            Self::RestoredFollower => pick(random, &[3, 3, 5]),
            Self::ShortFollower | Self::SameDamageTwice | Self::GivenUpTooEarly => 3,
        };
        plan.rest_ms = match self {
            Self::RunningLeader if plan.nodes == 1 => 1500,
            Self::RunningLeader | Self::SameDamageTwice | Self::WrongDigest => COLD_MS,
            _ => RESTED_MS,
        };
        plan.busy_steps = 0;
        plan.removal = None;
        plan.absence = self.absence(random, plan.nodes);
        plan.power_cuts = matches!(self, Self::GivenUpTooEarly) || random.one_in(2);
        plan.strikes = self.strikes(random, plan.nodes);
        script.partitions = 1;
        script.replicas = plan.nodes.min(2);
        if matches!(self, Self::ShortFollower) && plan.absence.is_some() {
            script.replicas = 3;
        }
        if matches!(self, Self::WrongDigest) {
            // A compaction before the next scrub would give the foreign batch a new digest.
            script.keeping = Keeping::Plain;
        }
        if matches!(self, Self::OlderMetadata) {
            // In one of several partitions a transaction is likely to be open at the cut.
            script.keeping = Keeping::Compacted;
            script.partitions = 3;
        }
    }

    fn absence(self, random: &mut Chance, nodes: u8) -> Option<Absence> {
        match self {
            Self::ShortFollower | Self::RestoredFollower if nodes == 3 && random.one_in(2) => {
                Some(Absence { who: Absent::Laggard, until_ms: 100 })
            }
            Self::SameDamageTwice => {
                Some(Absence { who: Absent::Leader, until_ms: SHORT_ABSENCE_MS })
            }
            Self::GivenUpTooEarly => {
                Some(Absence { who: Absent::Leader, until_ms: LONG_ABSENCE_MS })
            }
            _ => None,
        }
    }

    fn strikes(self, random: &mut Chance, nodes: u8) -> Vec<Strike> {
        let strike = Strike {
            after_ms: 0,
            node: 1,
            damage: self.damage(random),
            meanwhile: pick(random, &[Meanwhile::Killed, Meanwhile::PowerCut]),
            down_ms: 100,
            outage_ms: None,
        };
        match self {
            Self::ShortFollower | Self::RestoredFollower | Self::RestoredRecords => {
                vec![Strike { outage_ms: (nodes > 1).then_some(OUTAGE_MS), ..strike }]
            }
            Self::RunningLeader | Self::WrongDigest => {
                vec![Strike { node: 0, meanwhile: Meanwhile::Watched, ..strike }]
            }
            Self::SameDamageTwice => vec![Strike { node: 2, ..strike.clone() }, strike],
            Self::LostMarker
            | Self::LostCoordinatorState
            | Self::GivenUpTooEarly
            | Self::OlderMetadata => vec![strike],
        }
    }

    fn damage(self, random: &mut Chance) -> FileDamage {
        use FileHarm::{FlippedBit, FlippedMarker, Missing, Older, Shorter, UnreadableSector};
        use Files::{InternalSegment, OpenSegment, SealedSegment};

        let choices: &[(Files, FileHarm)] = match self {
            Self::ShortFollower => &[(OpenSegment, Missing), (OpenSegment, Shorter)],
            Self::RestoredFollower => &[(Files::Drive, Older)],
            Self::RestoredRecords => &[(Files::UserData, Older)],
            Self::OlderMetadata => &[(Files::Metadata, Older)],
            Self::RunningLeader => &[
                (OpenSegment, FlippedBit),
                (OpenSegment, FlippedBit),
                (OpenSegment, UnreadableSector),
                (OpenSegment, Missing),
                (OpenSegment, Shorter),
                (SealedSegment, FlippedBit),
            ],
            Self::LostMarker => &[(SealedSegment, FlippedMarker), (OpenSegment, FlippedMarker)],
            Self::LostCoordinatorState | Self::SameDamageTwice => &[(InternalSegment, FlippedBit)],
            Self::WrongDigest => &[(SealedSegment, FileHarm::ForeignBatch)],
            Self::GivenUpTooEarly => &[(OpenSegment, Shorter), (SealedSegment, FlippedBit)],
        };
        let (files, harm) = pick(random, choices);
        // Few sealed segments have a marker, so all of them are tried.
        let all = harm == Older || harm == FlippedMarker;
        FileDamage { files, all, harm, seed: random.below(SEEDS) }
    }
}
