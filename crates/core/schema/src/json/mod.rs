//! JSON Schema, drafts 4 to 2020-12.
//!
//! `resolve.rs` finds the targets of references, and `compile.rs` then builds the model, which has
//! no annotations and no differences between drafts. In these files a `Schema` is the whole with its
//! imports, and a *node* is any schema inside it. `unchecked.rs` lists what validation cannot check.

mod compare;
mod compile;
mod constraints;
mod fit;
mod keywords;
mod model;
mod number;
mod parse;
mod pattern;
mod payload;
mod resolve;
mod sameness;
mod types;
mod unchecked;
mod validate;
mod value;

pub(crate) use self::{
    compare::reads,
    model::Schema,
    parse::{parse, read_file},
    payload::decode,
    validate::validate,
};
