//! A client of a schema registry: that of a cluster through its admin port, or any other by its URL.
//!
//! `registry.rs` sends requests, `read.rs` reads one schema, and `export.rs` reads all of them.
//! [`Decoder`] shows records with the schemas that they name, which `lookup.rs` finds.

mod decoder;
mod export;
mod label;
mod lookup;
mod read;
mod registry;

pub use decoder::{Decoded, Decoder, Undecoded, unquoted};
pub use export::Readable;
pub use label::Label;
pub use lookup::context_prefix;
pub use read::Located;
pub use registry::{Credentials, Error, Registry, Relay};
pub use walrus_schema::{Format, Parsed, compact, pretty, wire::Part};
