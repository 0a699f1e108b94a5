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
const ONCE_REAL: [(&str, &str); 13] = [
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

/// Bugs of kept files whose damage stays on the drive until any later power cut shows it.
const OF_KEPT_FILES: [(&str, &str); 2] = [
    ("kept-records-unflushed", "the write-ahead log is released before extents are flushed"),
    ("kept-copy-unflushed", "a kept file is deleted before the copies of its batches are flushed"),
];

/// The planted bugs that `walrus-simulation planted` must find, in groups, each with its effect.
pub const OF_SIMULATION: [&[(&str, &str)]; 4] =
    [&ONCE_REAL, &OF_NODES, &OF_COMPONENTS, &OF_KEPT_FILES];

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
