//! Many runs, each in a process of its own: to find a failure, and to make its scenario small.
//!
//! `many.rs` searches and `shrinking.rs` shrinks, as `shrinker.rs` decides. Both hand their runs to
//! `workers.rs`, whose threads start the processes of `child.rs`. `planted.rs` searches for each
//! planted bug.

pub(crate) mod child;
mod fields;
pub(crate) mod file;
pub(crate) mod interrupt;
mod many;
pub(crate) mod planted;
pub(crate) mod report;
mod shrinker;
mod shrinking;
mod source;
mod totals;
mod workers;

pub(crate) use many::{Search, Work};
pub(crate) use report::note;
pub(crate) use shrinking::Shrinking;
pub(crate) use source::Source;
pub(crate) use workers::Workers;
