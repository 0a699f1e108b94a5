//! Links as operators see and change them: their status, and requests with their plans. The crate
//! `walrus-links` runs them.

mod comparison;
mod demotion;
pub(crate) mod groups;
mod mismatches;
mod partition;
mod plans;
mod promotion;
mod release;
pub mod requests;
pub(crate) mod review;
mod rewind;
pub mod status;
mod uncopied_schemas;
