//! Kafka's wire protocol and the text protocol: from bytes to requests and back. The bytes may be
//! malicious.
//!
//! ```text
//!  socket -> text::sniff -> frame::measure -> request::decode ( header, guard, kafka-protocol )
//!  socket <- response::encode | fetch::FetchReply
//! ```
//!
//! This crate has formats only: no sockets, tasks, clocks or state. The crate `frontend` carries
//! out the requests. Where to read next: [`versions`] for the APIs and versions that are supported,
//! [`guard`] for the checks that come before the decoder.

pub mod fetch;
pub mod flexible;
pub mod frame;
pub mod guard;
mod legacy;
pub mod produce;
pub mod records;
pub mod request;
pub mod response;
pub mod share;
pub mod streams;
pub mod subscription;
pub mod text;
pub mod versions;

pub use kafka_protocol;
pub use request::{Body, Request, RequestError, decode};
pub use versions::Api;
