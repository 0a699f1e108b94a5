//! Links as operators see and change them: their status, and requests with their plans. The crate
//! `walrus-links` runs them.

mod mismatches;
mod partition;
mod plans;
pub mod requests;
pub mod status;
