//! Copies the offsets and configs of the groups that this node coordinates, and lets a group join
//! when it has left the source.
//!
//! ```text
//!  round ────── compares all groups at intervals
//!  admission ── compares a group once more before its first member joins
//!  promotion ── compares all groups before and after a promotion
//!  compare ──── reads one group in both clusters, and commits what the rule decides
//!  report ───── turns the decisions into the status of the group
//!  configs ──── copies group configs
//!  group ────── one group as its coordinator here has it
//!  ends ─────── how far both clusters have the same records
//! ```

mod admission;
mod compare;
mod configs;
mod ends;
mod group;
mod promotion;
mod report;
mod round;

pub(crate) use admission::admit;
pub use admission::{ReleaseGroups, release};
pub use configs::copy_last_configs;
pub(crate) use ends::{GetLinkEnds, all_ends, ends_here};
pub(crate) use promotion::compare_here;
pub use promotion::{CompareGroups, compare_everywhere};
pub(crate) use round::copy_all;
