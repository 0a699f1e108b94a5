//! JSON Schema, drafts 4 to 2020-12. `format` is not checked, and dynamic references are static.
//!
//! A schema stays the JSON that it is. `parse.rs` only replaces its references by pointers. In
//! these files a `Schema` is the whole with its imports, and a *node* is any schema inside it.

mod compare;
mod constraints;
mod model;
mod parse;
mod pattern;
mod payload;
mod validate;

pub(crate) use self::{
    compare::reads,
    model::Schema,
    parse::parse,
    payload::{decode, read},
    validate::validate,
};
