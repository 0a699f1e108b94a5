//! Requests of the members of consumer groups. The coordinator itself is in `groups/`.

mod commit;
mod consumer_heartbeat;
pub mod convert;
mod fetch;
mod heartbeat;
mod join;
mod leave;
mod sync;
mod transactional;

pub use self::{
    commit::commit, consumer_heartbeat::consumer_heartbeat, fetch::fetch, heartbeat::heartbeat,
    join::join, leave::leave, sync::sync,
};
pub use transactional::commit_in_transaction;
