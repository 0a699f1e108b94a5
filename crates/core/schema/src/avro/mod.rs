//! Avro.

mod compare;
mod decode;
mod encode;
mod logical;
mod model;
mod parse;

pub(crate) use self::{
    compare::reads, decode::decode, encode::encode, model::Schema, parse::parse,
};
