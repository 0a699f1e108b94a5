//! Kafka's requests for the queues of share groups.
//!
//! `requests.rs` handles ShareFetch and ShareAcknowledge: `gather.rs` reads and acquires records
//! for it, and `response.rs` builds its responses. `offsets.rs` handles the requests of admin tools.
//! `queue/` keeps each queue in step with its coordinator. The queues themselves are in `src/share`,
//! and the requests about members in `groups/share.rs`.

mod gather;
pub(super) mod offsets;
mod queue;
mod requests;
mod response;

pub use self::queue::{
    serve::answer,
    tools::{redeliver, statuses},
};
pub(super) use self::requests::{acknowledge, fetch};
