//! Kafka's requests for the queues of share groups.
//!
//! `requests.rs` handles ShareFetch and ShareAcknowledge: `gather.rs` reads and acquires records
//! for it, and `response.rs` builds its responses. `offsets.rs` handles the requests of admin tools.
//! The queues are in `src/share`, and the requests about members in `groups/share.rs`.

mod gather;
pub(super) mod offsets;
mod requests;
mod response;

pub(super) use self::requests::{acknowledge, fetch};
