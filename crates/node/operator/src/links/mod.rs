//! Links as operators see and change them: their status, and requests with their plans. The crate
//! `walrus-links` runs them.

pub(crate) mod access;
mod comparison;
mod demotion;
pub(crate) mod groups;
mod inventories;
mod mismatches;
mod partition;
mod plans;
mod promotion;
mod release;
pub mod requests;
pub(crate) mod review;
mod rewind;
pub mod status;
pub(crate) mod uncopied_schemas;
