//! Avro. `parse.rs` makes the types of `model.rs`, and the other files walk over them.

mod branch;
mod compare;
mod decode;
mod encode;
mod inline;
mod logical;
mod model;
mod numbers;
mod parse;

pub(crate) use self::{
    compare::reads,
    decode::{check, decode},
    encode::encode,
    model::Schema,
    parse::parse,
};
