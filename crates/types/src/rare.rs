//! Branches that run only after rare faults, and how often this process has reached each.
//!
//! The report of the simulation names those that no seed has reached, because it proves nothing
//! about them. To add one, give it a line below and call [`Branch::reached`] in the branch. Every
//! build counts, and no decision may depend on a count.

use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! branches {
    ($($name:ident: $description:literal,)*) => {
        /// A place in the code that is rarely reached.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Branch {
            $(#[doc = $description] $name,)*
        }

        impl Branch {
            /// Every branch, in the order of the list.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// The name by which a search of the code finds it.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)*
                }
            }

            /// What happens there.
            #[must_use]
            pub const fn description(self) -> &'static str {
                match self {
                    $(Self::$name => $description,)*
                }
            }
        }
    };
}

branches! {
    // Recovery of the write-ahead log and the segment files.
    WalHeaderRepaired: "the damaged header of a WAL file is written again",
    WalFileMissing: "a missing WAL file is created again",
    WalGroupDamaged: "recovery salvages entries from a damaged part of the WAL",
    WalFlushesOverlap: "the flushes of a slow disk begin to overlap",
    WalFailed: "a write or a flush of the WAL fails",
    ReplayDamagedBatch: "the replay finds a batch whose WAL entry is damaged",
    ReplayDirectBatch: "the replay finds a batch that was written straight to its file",
    ReplayTruncationLost: "the replay finds that the entry of a truncation is lost",
    ReplayEntriesMissing: "the replay finds that entries of a segment are missing",
    ReplayFileTooShort: "a segment file is shorter than its flushed part",
    IndexWrong: "an index names a batch that its segment does not have",
    SegmentEndDamaged: "a segment is used whose last bytes are damaged",
    StartWithoutDisk: "a node continues without a disk that it cannot open",
    StartRemovesTopic: "a node finds files of a topic that was deleted",
    StartRemovesSegment: "a node finds a segment that it should not store",

    // Sealing.
    FenceOnLostDisk: "a replica whose disk was replaced is asked where a segment ends",
    FenceBeforeFlush: "a replica is asked where a segment ends before it has flushed",
    FenceUnreadable: "a replica cannot read a segment, and does not vote on its end",
    SealCopyFailed: "a copy between replicas fails during a seal",
    SealBlocked: "too few replicas respond to seal a segment",
    SealRefused: "the metadata rejects a seal of the controller",
    SealTruncates: "a replica truncates records that were never committed",
    SealPullFailed: "a replica cannot get the end of a sealed segment from the others",
    SealOnNewDisk: "a seal reaches a replica whose disk was replaced",
    UnsafeSeal: "an operator seals a segment without its quorum",
    UnsafeSealLoses: "an unsafe seal takes committed records from a replica",
    GapFilled: "a replica fills offsets that an operator has given up",

    // Rolls.
    RollWithoutQuorum: "a leader rolls because its segment has lost the write quorum",
    RollCarriesRecords: "a roll carries uncommitted records into the next segment",
    RollCarryFailed: "a leader cannot carry uncommitted records into the next segment",
    RollUnplaced: "no broker can store the next segment",
    RollRepeated: "a roll is proposed again because the quorum gave no result",
    RollRefused: "the metadata rejects a leader's roll",
    LeaderBecomesFollower: "a fenced leader turns its segment into a replica",
    FollowerDiskReplaced: "a leader finds that a follower has a different disk",

    // Repair.
    RepairCopyFailed: "the copy of a sealed segment fails",
    RepairKeepsCopy: "a copy that was to be removed is needed again",
    RepairWithoutState: "a segment is copied without its producer state",
    CopiesConfirmed: "copies from before a forced seal count again",
    ScrubHealsRecords: "the scrubber heals damaged records",
    ScrubHealsIndex: "the scrubber writes a damaged index again",
    ScrubHealsState: "the scrubber heals a producer state file",
    FetchFindsDamage: "a read for a client finds damaged records",

    // Producer state.
    DuplicateBatch: "a producer repeats a batch that the log has",
    DuplicateForgotten: "a producer repeats a batch that is too old to be remembered",
    SequenceUndone: "a truncation removes a batch of an idempotent producer",
    MarkerUndone: "a truncation removes a transaction marker",
    MarkerOfOldCoordinator: "a marker arrives from a coordinator that was replaced",
    StateRebuiltForFetch: "aborted transactions are rebuilt from the batches of a segment",
    SealWithoutState: "a replica seals a segment without its producer state",
    StateFileMismatch: "a producer state file does not match its segment",

    // Snapshots of the metadata.
    RaftSnapshotBuilt: "a node writes a snapshot of the metadata",
    RaftSnapshotLoaded: "a node starts from its own snapshot of the metadata",
    RaftSnapshotReceived: "a node installs a snapshot of the metadata from the leader",

    // The bucket.
    BucketClaimLost: "a node finds that the bucket has lost its claim",
    BucketSwept: "the sweeper deletes segments from the bucket",
    UploadFindsDamage: "an upload finds that its replica is damaged",
    UploadRepeated: "the upload of one segment fails and is repeated",
    BucketReadFindsDamage: "a read from the bucket finds damaged records",
}

static COUNTS: [AtomicU64; Branch::ALL.len()] = [const { AtomicU64::new(0) }; Branch::ALL.len()];

impl Branch {
    /// Counts one pass through this branch.
    #[inline]
    pub fn reached(self) {
        COUNTS[self as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// How often this process has reached the branch.
    #[must_use]
    pub fn count(self) -> u64 {
        COUNTS[self as usize].load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_branch_has_a_count_of_its_own() {
        for branch in Branch::ALL {
            assert_eq!(branch.count(), 0, "{branch:?}");
            branch.reached();
            assert_eq!(branch.count(), 1, "{branch:?}");
        }
    }
}
