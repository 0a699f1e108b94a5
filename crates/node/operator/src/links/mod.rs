//! Links as operators see and change them: their status, and requests with their plans. The crate
//! `walrus-links` runs them.

pub(crate) mod groups;
mod mismatches;
mod partition;
mod plans;
mod release;
pub mod requests;
pub mod status;
