//! The content of the schema registry. Nothing here parses a schema: two versions of a parser could
//! disagree. `walrus-registry` does that on the node that gets a request.
//!
//! A *subject* is a named series of *versions*, and each version has the *id* of a schema. Versions
//! of many subjects can share one id. A *context* is a prefix of subjects with ids of its own.
//!
//! Read next: `state.rs` for what is stored, then `change.rs` for the rules.

mod change;
mod check;
mod copy;
mod image;
mod ranges;
mod schema;
mod state;

pub(crate) use self::image::Image;
pub use self::{
    change::{ID_JUMP, SchemaChange, SchemaRefusal},
    ranges::RANGED_ID_MIN,
    schema::{
        DIVERGED, Digest, Reference, Schema, SchemaId, SubjectVersion, context_of, qualified,
    },
    state::{Schemas, Settings, Version},
};
