//! Planted bugs: deliberate faults that prove that the simulations and playbooks find such faults.
//!
//! They exist only with the cargo feature `planted`. The environment variable `WALRUS_PLANTED`
//! enables one of them by name. The fault itself is in the code that it breaks, behind a call of
//! [`is`].

/// Whether this process has the planted bug of this name.
#[cfg(feature = "planted")]
#[must_use]
pub fn is(name: &str) -> bool {
    static PLANTED: std::sync::OnceLock<Option<String>> = std::sync::OnceLock::new();
    PLANTED.get_or_init(|| std::env::var("WALRUS_PLANTED").ok()).as_deref() == Some(name)
}

/// Planted bugs that real nodes can have, each with its effect. The playbooks and
/// `tests/interop/bucket/planted` must catch them; simulations catch all others.
pub const OF_NODES: [(&str, &str); 11] = [
    ("ack-before-flush", "a node acknowledges records before they are written and flushed"),
    ("fence-one-too-few", "a segment is sealed with one vote less than its write quorum needs"),
    ("table-forgotten", "a new leader does not know the sequence numbers of producers"),
    ("uncommitted-served", "consumers receive records past the high watermark"),
    ("old-offset-committed", "a commit keeps the offset of the first commit in its place"),
    ("handed-out-twice", "GET of the text protocol returns some entries twice"),
    ("recorded-before-upload", "the metadata records an upload that has not happened"),
    ("deleted-without-claim", "a cluster deletes in a bucket that another one has taken over"),
    ("written-without-claim", "a cluster uploads to a bucket that another one has taken over"),
    ("commit-not-lowered", "a restored commit stays beyond the end of its partition"),
    ("store-error-is-no-data", "a Fetch returns no records and no error when the store fails"),
];

/// Faults that Walrus once had. Each name undoes the fix, and all later guards against that fault.
const ONCE_REAL: [(&str, &str); 14] = [
    ("state-without-aborts-used", "an empty segment hides the aborts of the segment before it"),
    ("carried-batches-lost", "a roll after a lost write quorum closes the partition"),
    ("seal-at-start-missed", "a replica stays incomplete if it is sealed while its node starts"),
    ("raft-ring-overfilled", "a node that catches up fills its metadata log and is never ready"),
    ("empty-state-invented", "a node that has given up a disk serves aborted records"),
    ("returned-copy-ignored", "the copy of a node that was absent at a seal does not count"),
    ("lost-segment-blocks", "a lost sealed segment closes its partition, and no command helps"),
    ("fork-joins-transactions", "a commit in a fork includes a transaction from before the fork"),
    ("seal-loses-abort", "a commit after an unsafe seal includes an aborted transaction"),
    ("newest-revision-restored", "a restore takes compacted segments after uncompacted ones"),
    ("footer-read-from-manifest", "a restore fails if a tail follows a manifest"),
    ("state-from-compacted-batches", "a damaged state file reopens a committed transaction"),
    ("damaged-log-votes", "a node whose log has lost entries votes on the end of a segment"),
    ("deposed-leader-answers", "a deposed leader names an old end of its log"),
];

/// Bugs of `walrus-sim` that show in whole nodes too. `docs/internals/simulation.md` says why the
/// others do not.
const OF_COMPONENTS: [(&str, &str); 5] = [
    ("first-end", "a segment is sealed at the first end that a replica reports"),
    ("shortest-end", "a segment is sealed at the end of its shortest replica"),
    ("tail-sequences-kept", "the sequence numbers of truncated batches stay known"),
    ("gap-accepted", "a replica accepts a batch that does not follow its last one"),
    ("released-before-flush", "the write-ahead log is released before segment files are flushed"),
];

/// Bugs that only damaged, missing or older files show. They are searched with `--damage`.
pub const OF_DAMAGED_FILES: [(&str, &str); 28] = [
    ("ends-not-saved", "a checkpoint does not record how far open segments have reached"),
    ("short-replica-votes", "a replica that has lost records votes on the end of its segment"),
    ("replay-cuts-later-batches", "a start cuts intact batches off a file if its log lacks them"),
    ("memory-heals-nothing", "a damaged batch is not healed although its node has it in memory"),
    ("open-damage-not-rolled", "damage in an open segment waits for an ordinary roll"),
    ("open-damage-stops-readers", "damage in an open segment is not read from another replica"),
    (
        "short-file-reuses-offsets",
        "an only replica seals a shortened segment at the end of its file",
    ),
    ("unknown-end-sealed-as-whole", "an only replica that may lack records records no cut"),
    ("lost-without-bucket", "records are given up although the bucket has them"),
    ("damaged-marker-ignored", "a transaction whose marker is damaged gets no new one"),
    ("damaged-commit-closes-groups", "damage in an internal topic is not given up"),
    ("intact-range-given-up", "a damaged range is given up although another replica has it"),
    ("rewritten-without-copy", "a damaged file is replaced without a copy in the quarantine"),
    ("surplus-deleted", "records beyond the end of a sealed segment are deleted"),
    ("given-up-copy-deleted", "a returning node deletes records that were given up without it"),
    ("gap-forgotten", "the metadata forgets given-up offsets when their segment is compacted"),
    ("lost-commit-compacted", "compaction deletes a transaction whose commit a cut has taken"),
    ("unknown-topic-deleted", "a topic that the metadata merely lacks is deleted"),
    ("newer-segment-ignored", "a segment that the metadata lacks is not quarantined"),
    ("quarantine-unflushed", "a file is truncated before its copy in the quarantine is flushed"),
    ("quarantine-outlives-topic", "the quarantine keeps the records of a deleted topic"),
    ("older-metadata-trusted", "a node trusts a metadata log that is shorter than it once was"),
    ("own-disks-no-witnesses", "a node does not notice that one of its directories is older"),
    ("set-back-within-epoch", "a drive that goes back within one broker epoch is not noticed"),
    ("set-back-replica-votes", "a node whose drive went back votes on the end of a segment"),
    ("unproven-member-votes", "a node whose drive went back votes in the metadata quorum"),
    ("proven-by-one-voter", "one voter is enough to prove the metadata of a node"),
    ("witness-forgets", "a node does not save what it knows of the drives of the others"),
];

/// Bugs in what saves work with many partitions, and time on slow disks.
const OF_SCALE: [(&str, &str); 3] = [
    ("wake-up-lost", "a partition with new records does not wake its fetch session"),
    ("ack-out-of-order", "a group of the write-ahead log counts as durable before earlier ones"),
    ("receipt-shared", "all batches of a request get the outcome of one of them"),
];

/// Bugs that only slow or overloaded machines show.
const OF_OVERLOAD: [(&str, &str); 6] = [
    ("late-answers-dropped", "the answer to a heartbeat of Raft counts only within 100 ms"),
    ("late-votes-dropped", "a vote counts only within 225 ms"),
    ("all-partitions-probed", "a node without a controller probes every partition all the time"),
    ("stalled-clients-kept", "a client that reads nothing keeps the memory of its responses"),
    ("no-turns", "other clients wait behind every connection of a costly one"),
    ("memory-budget-ignored", "a node accepts any number of groups"),
];

/// Bugs that only an application which moves between two sites shows.
pub const OF_SECOND_SITE: [(&str, &str); 7] = [
    ("schema-ids-shared", "two linked clusters give out the same schema ids"),
    ("replaced-id-lost", "a failback forgets the id of a version that it replaces"),
    ("demotion-takes-retention", "a demoted topic takes the shorter retention of its standby"),
    ("old-deletions-followed", "a demoted topic deletes the records that its standby never had"),
    ("switch-reverts-config", "a demoted topic takes the older configs of its standby"),
    ("mirror-compacts-early", "a mirror compacts records that its source keeps"),
    ("revocation-not-copied", "a standby keeps an ACL that its source has removed"),
];

/// The planted bugs that `walrus-simulation planted` must find, in groups, each with its effect.
pub const OF_SIMULATION: [&[(&str, &str)]; 7] = [
    &ONCE_REAL,
    &OF_NODES,
    &OF_COMPONENTS,
    &OF_DAMAGED_FILES,
    &OF_SCALE,
    &OF_OVERLOAD,
    &OF_SECOND_SITE,
];

/// `WALRUS_PLANTED` names a bug that nodes cannot have.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "WALRUS_PLANTED={name} is not a planted bug of nodes; use one of: {}",
    OF_NODES.map(|(known, _)| known).join(", ")
)]
pub struct UnknownBug {
    name: String,
}

/// The bug of [`OF_NODES`] that `WALRUS_PLANTED` enables.
///
/// # Errors
/// When `WALRUS_PLANTED` has an unknown name: the test would prove nothing.
#[cfg(feature = "planted")]
pub fn of_node() -> Result<Option<(&'static str, &'static str)>, UnknownBug> {
    let Ok(name) = std::env::var("WALRUS_PLANTED") else { return Ok(None) };
    let known = OF_NODES.iter().find(|(known, _)| *known == name);
    known.copied().map(Some).ok_or(UnknownBug { name })
}

/// This build has no planted bugs.
///
/// # Errors
/// Never.
#[cfg(not(feature = "planted"))]
#[inline]
pub const fn of_node() -> Result<Option<(&'static str, &'static str)>, UnknownBug> {
    Ok(None)
}

/// This build has no planted bugs.
#[cfg(not(feature = "planted"))]
#[inline]
#[must_use]
pub const fn is(_name: &str) -> bool {
    false
}

/// Runs the ignored test `caught` of this test program once per planted bug, each with its largest
/// number of seeds. Every run has a process of its own, because a process can have only one bug.
/// `caught` is the full name of the test, with its modules. That test reads [`bug_and_seeds`] and
/// prints `… caught by …`.
///
/// # Panics
/// When a bug is not caught, or the program has no test of that name.
#[cfg(feature = "planted")]
#[expect(clippy::print_stdout, reason = "the test run reports which seed caught the bug")]
pub fn assert_each_is_caught(planted: &[(&str, u64)], caught: &str) {
    let program = std::env::current_exe().expect("a test program has a path");
    for (bug, seeds_max) in planted {
        let ran = std::process::Command::new(&program)
            .args(["--exact", caught, "--ignored", "--nocapture"])
            .env("WALRUS_PLANTED", bug)
            .env("WALRUS_SIM_SEEDS_MAX", seeds_max.to_string())
            .env("RUST_BACKTRACE", "0")
            .output()
            .expect("a test program can be started");
        let output = String::from_utf8_lossy(&ran.stdout);
        assert!(ran.status.success(), "{bug} is not caught within {seeds_max} seeds: {output}");
        // A test program also succeeds when no test has the given name.
        let Some(report) = output.lines().find(|line| line.contains("caught by")) else {
            panic!("the test {caught} has not run with {bug}: {output}");
        };
        println!("{report}");
    }
}

/// The planted bug of this process, and the largest number of seeds to try.
///
/// # Panics
/// When [`assert_each_is_caught`] did not start this process.
#[cfg(feature = "planted")]
#[must_use]
pub fn bug_and_seeds() -> (String, u64) {
    let variable = |name| std::env::var(name).expect("assert_each_is_caught sets it");
    let seeds_max = variable("WALRUS_SIM_SEEDS_MAX").parse().expect("a number of seeds");
    (variable("WALRUS_PLANTED"), seeds_max)
}
