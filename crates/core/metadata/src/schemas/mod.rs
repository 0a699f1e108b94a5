//! The content of the schema registry. Nothing here parses a schema: two versions of a parser could
//! disagree. `walrus-registry` does that on the node that gets a request.

mod change;
mod schema;
mod state;

pub(crate) use self::state::Image;
pub use self::{
    change::{ID_JUMP, SchemaChange, SchemaRefusal},
    schema::{Digest, Place, Reference, Schema, SchemaId, context_of, qualified},
    state::{Schemas, Settings, Version},
};
