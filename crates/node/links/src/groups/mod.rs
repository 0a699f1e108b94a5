//! Copies the committed offsets of the groups that this node coordinates, and lets a group join
//! when it has left the source.
//!
//! ```text
//!  round ────── copies the offsets of all groups, in both directions
//!  admission ── copies the last offsets of a group before its first member joins
//!  group ────── one group as its coordinator here has it
//!  ends ─────── how far both clusters have the same records
//! ```

mod admission;
mod ends;
mod group;
mod round;

pub(crate) use admission::admit;
pub(crate) use ends::{GetLinkEnds, all_ends, ends_here};
pub(crate) use round::copy_all;
