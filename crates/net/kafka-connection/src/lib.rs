//! The client's side of a Kafka connection.
//!
//! ```text
//!  request:   length | API key, version, correlation id, client id | body
//!  response:  length | correlation id                              | body
//! ```
//!
//! [`request`] and [`response`] have these formats and their checks, without I/O. [`read_frame`]
//! reads one response from a stream. [`PlainConnection`] joins them for a caller that has a stream
//! to itself.
//!
//! Nothing here connects, logs in, chooses a version, limits the time or repeats a request, because
//! each client has its own habits in these. `walrus-kafka-client` is the complete client.

mod plain;
mod read;
pub mod request;
pub mod response;

pub use plain::{ExchangeError, PlainConnection};
pub use read::{ReadError, read_frame};
