//! A client of a schema registry: that of a cluster through its admin port, or any other by its URL.
//! [`Decoder`] shows records with its schemas.

mod decoder;
mod read;
mod registry;

pub use decoder::{Decoded, Decoder, Label, unquoted};
pub use registry::{Error, Registry};
pub use walrus_schema::{Format, Parsed, pretty, wire::Part};
