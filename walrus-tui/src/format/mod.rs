//! Formats values and records as text.

pub mod payload;
pub(crate) mod record;
pub mod text;
