//! The decisions of a link, which copies topics of another cluster at the same offsets.
//!
//! ```text
//!  settings ─ what an operator has asked for
//!  topics ─── which topics of the source are mirrored, and where the clusters do not match
//!  copy ───── the batches that a response of the source adds to a mirror
//!  bounds ─── what the offsets and epochs of the source mean for a mirror
//!  forward ── whether a forwarded batch may be acknowledged
//!  groups ─── the committed offsets that are copied, and how the two clusters differ
//!  compare ── the first offset at which two logs differ
//!  back ───── the requests that give records the same offsets at a plain Kafka
//!  report ─── what a cluster tells the links of other clusters about its own links
//!  roles ──── which of two sites changes schemas and access, and what a demotion keeps
//!  schemas ── the subjects in which two registries differ
//!  access ─── the changes that make ACLs, quotas and users equal to those of the source
//! ```
//!
//! All bytes are input from outside. `docs/internals/links.md` has the rules.

pub mod access;
pub mod back;
pub mod bounds;
pub mod compare;
pub mod copy;
pub mod forward;
pub mod groups;
mod records;
pub mod report;
pub mod roles;
pub mod schemas;
pub mod settings;
pub mod topics;

pub use records::whole_batches;
