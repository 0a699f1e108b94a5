//! What the tests of several crates share.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on ends here")]

pub mod cluster;
pub mod docs;
pub mod http;
pub mod metadata;
pub mod planted;
pub mod process;
pub mod seeds;
pub mod wait;
