//! The two tests that every simulation with planted bugs has.

/// Declares the tests `every_planted_bug_is_caught` and `one_planted_bug_is_caught`, if the crate is
/// built with its feature `planted`. The first one starts the second one in a new process for each
/// bug, because a process can have only one.
///
/// The first argument plays a seed, and panics when a rule is broken. The second one lists each bug
/// with the number of seeds within which it must be caught.
///
/// ```ignore
/// walrus_testing::planted_bugs!(run, [("ack-before-flush", 100), ("tail-not-cut", 5_000)]);
/// ```
///
/// A simulation that tries the seeds by itself passes `search = function`. That function gets the
/// name of the bug and the number of seeds. It prints a line with `caught by`, or panics.
#[macro_export]
macro_rules! planted_bugs {
    (search = $search:expr, $bugs:expr $(,)?) => {
        #[cfg(feature = "planted")]
        #[test]
        fn every_planted_bug_is_caught() {
            let name = $crate::planted::test_name(module_path!(), "one_planted_bug_is_caught");
            walrus_types::planted::assert_each_is_caught(&$bugs, &name);
        }

        #[cfg(feature = "planted")]
        #[test]
        #[ignore = "run by every_planted_bug_is_caught, with a bug"]
        fn one_planted_bug_is_caught() {
            let search: fn(String, u64) = $search;
            let (bug, seeds_max) = walrus_types::planted::bug_and_seeds();
            search(bug, seeds_max);
        }
    };
    ($simulate:expr, $bugs:expr $(,)?) => {
        $crate::planted_bugs!(
            search = |bug, seeds_max| $crate::seeds::catch((bug, seeds_max), $simulate),
            $bugs
        );
    };
}

/// The name by which a test program selects a test of `module`. It lacks the name of the crate, with
/// which `module_path!` begins.
pub fn test_name(module: &str, test: &str) -> String {
    match module.split_once("::") {
        Some((_crate, path)) => format!("{path}::{test}"),
        None => test.to_owned(),
    }
}
