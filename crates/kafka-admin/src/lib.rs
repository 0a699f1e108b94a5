//! Serves the requests of Kafka's Admin client, which tools and consoles send.
//!
//! The frontend reads each request and checks its lengths; [`begin`] decodes and answers it.
//! Producers and consumers send none of these, and `cargo build --release` does not optimise this
//! crate.

mod api;

pub use api::begin;
