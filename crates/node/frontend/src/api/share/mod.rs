//! Kafka's requests for the queues of share groups. `requests.rs` has ShareFetch and ShareAcknowledge,
//! and `gather.rs` reads and acquires. The queues are in `src/share`, members in `groups/share.rs`.

mod gather;
pub(super) mod offsets;
mod requests;

pub(super) use self::requests::{acknowledge, fetch};
