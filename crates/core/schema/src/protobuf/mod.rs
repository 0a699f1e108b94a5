//! Protobuf. A schema is one file, given as text or as a descriptor in base64. The library `protox`
//! compiles it, and `prost_reflect` describes its messages.

mod compare;
mod descriptor;
mod known;
mod limits;
mod model;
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
    payload::{check, decode, encode, message_name},
};
