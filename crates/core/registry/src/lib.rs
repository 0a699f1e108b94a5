//! The REST API of the schema registry, as Confluent's clients use it. A request and the state go
//! in; a response or changes of the metadata come out.
//!
//! Read next: `routes.rs`, then `register.rs`. `walrus-schema` knows the formats.

mod compile;
mod delete;
mod error;
mod read;
mod register;
mod request;
mod routes;
pub mod settings;
mod view;

pub use compile::{imported, parsed};
pub use error::{Code, Error};
pub use request::{Request, check_subject};
pub use view::{Everything, Outcome, Registry, Rights};
