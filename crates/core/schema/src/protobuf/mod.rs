//! Protobuf, as text or as a descriptor in base64.

mod compare;
mod known;
mod parse;
mod payload;
mod print;

pub(crate) use self::{compare::reads, parse::parse, payload::Schema};
