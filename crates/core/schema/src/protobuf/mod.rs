//! Protobuf. A schema is one file, given as text or as a descriptor in base64. The library `protox`
//! compiles it, and `prost_reflect` describes its messages.
//!
//! Records are converted by `decode.rs` and `encode.rs`, because the JSON of `prost_reflect` rounds
//! numbers, drops values, and fails on an `Any` of an unknown type.

mod compare;
mod decode;
mod descriptor;
mod encode;
mod form;
mod indexes;
mod known;
mod limits;
mod member;
mod model;
mod number;
mod options;
mod parse;
mod payload;
mod print;
mod public;
mod raw;
mod source;
mod twins;
mod validate;

pub(crate) use self::{
    compare::reads,
    descriptor::serialize,
    model::Schema,
    parse::parse,
    payload::{check, decode, encode, message_name, other_message},
};
