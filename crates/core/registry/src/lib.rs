//! The REST API of the schema registry, as Confluent's clients use it. A request and the state go
//! in; a response or changes of the metadata come out.
//!
//! A *subject* is a named series of *versions*, and each version has the *id* of a schema. A
//! *context* is a prefix of subjects with ids of its own. A *scope* is whatever can have settings:
//! a subject, a context, or with the empty name the whole registry.
//!
//! Read next: `routes.rs`, then `register.rs`. `walrus-schema` knows the formats.

mod attachments;
mod candidate;
mod compatibility;
mod compile;
mod config;
mod delete;
mod error;
mod names;
mod read;
mod recognise;
mod register;
mod request;
mod routes;
pub mod settings;
mod view;

pub use compile::{imported, parsed};
pub use error::{Code, Error};
pub use names::{Meaning, SubjectName};
pub use request::{Request, check_subject};
pub use view::{Everything, Outcome, Registry, Rights};
