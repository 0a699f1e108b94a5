//! What operators see of the schema registry. `registry.rs` answers its clients, and
//! `walrus_frontend::schema_edits` plans its edits.

pub(crate) mod usage;
