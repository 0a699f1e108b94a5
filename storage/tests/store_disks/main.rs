//! The store and its disk: direct writes, failing operations, damage.

#![expect(clippy::unwrap_used, reason = "what fails in a test's helper fails the test")]

mod direct;
mod failing;
mod failures;
mod healing;
mod lagging;
#[expect(dead_code, reason = "shared with other tests")]
#[path = "../store_support/mod.rs"]
mod store_support;
