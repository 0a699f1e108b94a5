//! The cluster as a file: reads and writes it, and finds the edits that make a cluster equal to it.

pub(crate) mod diff;
pub(crate) mod files;
pub(crate) mod kafka;
pub(crate) mod read;
pub(crate) mod write;
