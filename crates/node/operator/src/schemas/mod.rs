//! What operators see and edit of the schema registry. `registry.rs` answers its clients.

pub(crate) mod definition;
pub(crate) mod usage;
