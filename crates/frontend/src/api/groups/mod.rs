//! Requests about consumer groups. The coordinator itself is in `groups/`.

mod commit;
mod consumer_describe;
mod consumer_heartbeat;
mod convert;
mod delete;
mod describe;
mod fetch;
mod heartbeat;
mod join;
mod leave;
mod list;
mod sync;
mod transactional;

pub use self::{
    commit::commit,
    consumer_describe::consumer_describe,
    consumer_heartbeat::consumer_heartbeat,
    delete::{delete, delete_offsets},
    describe::describe,
    fetch::fetch,
    heartbeat::heartbeat,
    join::join,
    leave::leave,
    list::list,
    sync::sync,
};
pub use transactional::commit_in_transaction;
