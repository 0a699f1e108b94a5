//! A client of a schema registry: that of a cluster through its admin port, or any other by its URL.
//!
//! `registry.rs` sends requests, `read.rs` reads one schema, and `export.rs` reads all of them.
//! [`Decoder`] shows records with the schemas that they name.

mod decoder;
mod export;
mod read;
mod registry;

pub use decoder::{Decoded, Decoder, Label, unquoted};
pub use registry::{Error, Registry};
pub use walrus_schema::{Format, Parsed, pretty, wire::Part};
