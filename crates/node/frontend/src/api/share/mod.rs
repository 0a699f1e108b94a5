//! The queues of share groups. `requests.rs` has ShareFetch and ShareAcknowledge, `gather.rs` reads and
//! acquires, and `task.rs` keeps a queue in step with its coordinator. Members are in `groups/share.rs`.

mod gather;
mod letters;
pub(super) mod offsets;
mod peers;
mod requests;
mod serve;
mod task;
mod tools;

pub(super) use self::requests::{acknowledge, fetch};
pub use self::{
    serve::answer,
    tools::{redeliver, statuses},
};
